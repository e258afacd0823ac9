/** The shards, owners and members of a set, in memory. One watch keeps them current. */

import type { Cache, Keyspace, KeyValue } from '../../client/index.js'
import { ShardKeys } from './keys.js'

/** The instance that has a shard. */
export interface Owner {
  readonly instance: string
  readonly lease: bigint
  readonly fencingToken: number
}

/** Upper bound on the delay before a refused read is repeated, in milliseconds. */
const REOPEN_MS_MAX = 5_000

/** A copy of one set. It outlasts outages, and is empty until its cache is ready. */
export class ShardView {
  readonly keys: ShardKeys
  /** For `ready`, `waitFor`, `close` and the events of failures. */
  readonly cache: Cache
  readonly shards = new Set<string>()
  /** By shard. A removed shard keeps its owner until the callback has ended. */
  readonly owners = new Map<string, Owner>()
  /** The create revision of each member, by its lease. A closing instance is no member. */
  readonly members = new Map<bigint, number>()
  /** The shards without an owner. */
  readonly free = new Set<string>()
  /** How many of the {@link shards} each lease has. */
  readonly counts = new Map<bigint, number>()

  /**
   * @param onChange called for each changed key, with its shard if it has one. The other changes of
   *   the same revision follow before the next microtask.
   */
  constructor(client: Keyspace, path: string, onChange?: (shard: string | undefined) => void) {
    this.keys = new ShardKeys(path)
    this.cache = client.cache(this.keys.prefix).reopenAfterFailures(REOPEN_MS_MAX)
    const apply = (kv: KeyValue, exists: boolean) => {
      const shard = this.#apply(kv, exists)
      onChange?.(shard)
    }
    this.cache.on('synced', () => {
      for (const kv of this.cache.getAll()) apply(kv, true)
    })
    this.cache.on('change', ({ before, after }) => apply((after ?? before)!, after !== undefined))
  }

  #apply(kv: KeyValue, exists: boolean): string | undefined {
    const [folder, name] = this.keys.parse(kv.keyString)
    const { lease, createRevision } = kv
    if (folder === 'members' && exists) this.members.set(lease, createRevision)
    else if (folder === 'members') this.members.delete(lease)
    if (folder !== 'shards' && folder !== 'owners') return undefined
    this.#count(name, -1)
    if (!exists) this[folder].delete(name)
    else if (folder === 'shards') this.shards.add(name)
    else this.owners.set(name, { instance: kv.text(), lease, fencingToken: createRevision })
    this.#count(name, 1)
    return name
  }

  /** Adds a shard to {@link free} or {@link counts}, or takes it out. */
  #count(shard: string, change: 1 | -1): void {
    if (!this.shards.has(shard)) return
    const lease = this.owners.get(shard)?.lease
    if (lease === undefined) this.free[change > 0 ? 'add' : 'delete'](shard)
    else if (this.counts.get(lease) === -change) this.counts.delete(lease)
    else this.counts.set(lease, (this.counts.get(lease) ?? 0) + change)
  }
}
