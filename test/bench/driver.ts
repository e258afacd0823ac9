/** The operations that benchmarks run with every client library. */

import type { Workload } from './closed-loop.js'

/** All operations. */
export const OPERATIONS = ['put', 'get', 'txn', 'lock', 'keep-alive', 'watch'] as const

/**
 * `put`, `get`: 8-byte keys, 256-byte values. `txn`: compare-and-swap with one key per caller.
 * `lock`: acquire and release, one name per caller. `keep-alive`: one renewal, one lease per
 * caller. `watch`: one watcher per caller, all on the same key; each delivered event is an
 * operation, and the next put waits until all watchers have received the last one.
 */
export type Operation = (typeof OPERATIONS)[number]

/** Prepares an operation, for example by granting leases. */
type MakeWorkload = (callers: number) => Workload | Promise<Workload>

/** A client library: creates the workload of each operation. */
export interface Driver extends Readonly<Record<Operation, MakeWorkload>> {
  /** The transport in use; undefined if the library has only one. */
  transport(): string | undefined
  close(): Promise<void>
}

/** The client libraries. Ours is measured twice: with unary calls only, and with the pipeline. */
export const DRIVER_NAMES = ['etcd3', 'conclave-unary', 'conclave'] as const

/** See {@link DRIVER_NAMES}. */
export type DriverName = (typeof DRIVER_NAMES)[number]

/** Number of keys for put and get. */
export const KEYS = 1_000
/** Value for put and get. */
export const VALUE = Buffer.alloc(256, 'v')
/** TTL of leases, longer than any measurement. */
export const LEASE_SECONDS = 600

/** Formats an 8-byte key. */
export function formatKey(number: number): string {
  return String(number % KEYS).padStart(8, '0')
}
