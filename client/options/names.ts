/**
 * The names of the options that each call accepts. Unknown names are rejected, since a typo such as
 * `leaseId` would otherwise have no effect.
 */

import type { SnapshotOptions } from '../admin/snapshot.js'
import type { CacheOptions, ConsistentRead } from '../cache/options.js'
import type { PagesOptions } from '../kv/range-cursor.js'
import type {
  DeleteOptions,
  PutOptions,
  RangeOptions,
  ReadOptions,
  TtlOptions,
  UpdateOptions,
} from '../kv/requests.js'
import type { KeepAliveListener } from '../lease/keep-alive.js'
import type { Known } from './known-names.js'
import { REQUEST_NAMES, type RequestOptions, WAIT_NAMES } from './request-options.js'

const READ: Known<keyof ReadOptions> = { revision: true, serializable: true }
const RANGE: Known<keyof RangeOptions> = {
  ...READ,
  limit: true,
  sort: true,
  order: true,
  keysOnly: true,
  countOnly: true,
  minModRevision: true,
  maxModRevision: true,
  minCreateRevision: true,
  maxCreateRevision: true,
}
const PUT: Known<keyof PutOptions> = {
  lease: true,
  prevKv: true,
  ignoreValue: true,
  ignoreLease: true,
}
const DELETE: Known<keyof DeleteOptions> = { prevKv: true }
const SNAPSHOT: Known<keyof SnapshotOptions> = {
  endpoint: true,
  signal: true,
  timeoutMs: true,
  silenceMs: true,
}

/** Option names for the operations in a transaction. */
export const OP_NAMES = Object.freeze({
  get: Object.freeze(RANGE),
  put: Object.freeze(PUT),
  delete: Object.freeze(DELETE),
})

/**
 * Option names for the key-value service. `pages` and `stream` do not support all the names listed
 * here; they reject the others themselves, with a more specific message.
 */
export const KV_NAMES = Object.freeze({
  read: withRequestNames<ReadOptions>(READ),
  range: withRequestNames<RangeOptions>(RANGE),
  pages: withRequestNames<PagesOptions>({ ...RANGE, pageSize: true }),
  put: withRequestNames<PutOptions & TtlOptions>({ ...PUT, ttlSeconds: true }),
  create: withRequestNames<{ lease: unknown } & TtlOptions>({ lease: true, ttlSeconds: true }),
  delete: withRequestNames<DeleteOptions>(DELETE),
  guarded: withRequestNames<{ lease: unknown }>({ lease: true }),
  update: withRequestNames<UpdateOptions>({ lease: true, attemptsMax: true }),
  compact: withRequestNames<{ physical: unknown }>({ physical: true }),
})

/** Option names for other services. */
export const SERVICE_NAMES = Object.freeze({
  grant: withRequestNames<{ id: unknown }>({ id: true }),
  timeToLive: withRequestNames<{ keys: unknown }>({ keys: true }),
  memberList: withRequestNames<{ linearizable: unknown }>({ linearizable: true }),
  hashKv: withRequestNames<{ revision: unknown }>({ revision: true }),
  rpc: withRequestNames<{ intent: unknown }>({ intent: true }),
})

/** Names of the callbacks for `lease.keepAlive`. */
export const LISTENER_NAMES: Known<keyof KeepAliveListener & `on${string}`> = Object.freeze({
  onRenewed: true,
  onLost: true,
})

/** Option names for snapshots. */
export const SNAPSHOT_NAMES = Object.freeze({
  snapshot: Object.freeze(SNAPSHOT),
  saveSnapshot: Object.freeze({ ...SNAPSHOT, onProgress: true } as const),
})

/** Option names for a cache and its reads. */
export const CACHE_NAMES = Object.freeze({
  cache: Object.freeze({
    decode: true,
    keysMax: true,
    requireLeader: true,
    signal: true,
  } satisfies Known<keyof CacheOptions>),
  read: Object.freeze({ ...WAIT_NAMES, consistent: true } satisfies Known<keyof ConsistentRead>),
})

/** Adds the names of the options that every request accepts. */
function withRequestNames<Options>(
  own: Known<keyof Options & string>,
): Known<(keyof Options & string) | keyof RequestOptions> {
  return Object.freeze({ ...own, ...REQUEST_NAMES })
}
