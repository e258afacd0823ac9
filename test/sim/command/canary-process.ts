/** Process options for runs with a canary. */

import type { SeedProcessOptions } from './seed-process.js'

const REGISTER = new URL('../canaries/register.js', import.meta.url)

/** Returns the options for a worker process with this canary. */
export function canaryOptions(name: string): SeedProcessOptions {
  return { env: { CONCLAVE_CANARY: name }, execArgv: ['--import', REGISTER.href] }
}
