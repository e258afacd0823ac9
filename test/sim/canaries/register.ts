/**
 * Inserts the canary named by `CONCLAVE_CANARY` into the code that a process loads. What this file
 * imports is loaded before the hook exists, and so cannot be patched.
 *
 * Usage: `node --import ./dist/test/sim/canaries/register.js`.
 */

import { registerHooks } from 'node:module'
import { getCanary } from './canaries.js'
import { applyPatches } from './patch.js'

/** URL of the compiled code. */
const ROOT = new URL('../../../', import.meta.url).href

const name = process.env.CONCLAVE_CANARY
if (name) {
  const canary = getCanary(name)
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      const patch = canary.patches.find(({ file }) => ROOT + file === url)
      if (patch === undefined) return loaded
      return { ...loaded, source: applyPatches(canary, patch.file, String(loaded.source)) }
    },
  })
}
