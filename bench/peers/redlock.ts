/** The package `redlock`, whose `exports` hide its types from TypeScript. */

import { createRequire } from 'node:module'
import type { Redis } from 'ioredis'

/** The part of the package that the benchmarks use. */
export interface Redlock {
  acquire(names: string[], ttlMs: number): Promise<{ release(): Promise<unknown> }>
  using(names: string[], ttlMs: number, work: () => Promise<void>): Promise<unknown>
}

/** Creates a redlock that retries forever, and has its default settings otherwise. */
export function createRedlock(clients: readonly Redis[]): Redlock {
  const { default: Class } = createRequire(import.meta.url)('redlock')
  return new Class(clients, { retryCount: -1 })
}
