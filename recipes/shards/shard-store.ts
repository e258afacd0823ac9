/**
 * Adds, removes and lists the shards of a set.
 *
 * Each write requires that no shard was added since its read. That keeps concurrent calls within the
 * limit, and keeps a late request from undoing a later call.
 */

import { compare, type Keyspace, op } from '../../client/index.js'
import { describeValue, invalidArgument, withKeyedLock } from '../../client/internal.js'
import { commit } from '../core/commits/commit.js'
import { withOutcomeUnknown } from '../core/errors.js'
import { limitCall, type WaitOptions } from '../core/waiting/limits.js'
import { noteResponse } from '../core/waiting/responses.js'
import { runWait, type WaitContext } from '../core/waiting/wait-context.js'
import { checkShardName, SHARDS_MAX, ShardKeys } from './keys.js'

/** A shard in the result of `Shards.list`. */
export interface ShardInfo {
  readonly shard: string
  /** The `instance` of its owner. Undefined while it has none. */
  readonly owner: string | undefined
  /** The token of the owner's term. Undefined while it has no owner. */
  readonly fencingToken: number | undefined
}

/** etcd allows 128 operations in a transaction. */
const BATCH_SIZE = 120

/** See `Shards.list`. */
export async function listShards(
  client: Keyspace,
  path: string,
  options: WaitOptions,
): Promise<ShardInfo[]> {
  const keys = new ShardKeys(path)
  const { kvs } = await runWait(client, toSubject(path), limitCall(client, options), (waiting) =>
    commit(waiting, () => client.kv.getAll({ prefix: keys.prefix }, { signal: waiting.signal })),
  )
  const byKey = new Map(kvs.map((kv) => [kv.keyString, kv]))
  return kvs.flatMap(({ keyString }) => {
    const [folder, shard] = keys.parse(keyString)
    if (folder !== 'shards') return []
    const owner = byKey.get(keys.toKey('owners', shard))
    return { shard, owner: owner?.text(), fencingToken: owner?.createRevision }
  })
}

/** See `Shards.add` and `Shards.remove`. The calls of one client take effect in their order. */
export async function changeShards(
  client: Keyspace,
  path: string,
  change: 'add' | 'remove',
  names: readonly string[],
  options: WaitOptions,
): Promise<void> {
  if (!Array.isArray(names))
    throw invalidArgument(
      `${change}() takes a list of names, like ['acme'], not ${describeValue(names)}.`,
    )
  const unique = [...new Set(names)]
  for (const name of unique) checkShardName(name)
  let hasWritten = false
  const writeAll = async (batches: Batches) => {
    if (change === 'add' && unique.length > BATCH_SIZE) await batches.checkRoom(unique)
    for (let from = 0; from < unique.length; from += BATCH_SIZE)
      if (await batches.write(change, unique.slice(from, from + BATCH_SIZE))) hasWritten = true
  }
  try {
    await runWait(client, toSubject(path), limitCall(client, options), (waiting) =>
      withKeyedLock(waiting, path, () => writeAll(new Batches(waiting, path))),
    )
  } catch (error) {
    throw hasWritten ? withOutcomeUnknown(error) : error
  }
}

/** The requests of one call. */
class Batches {
  readonly #waiting: WaitContext
  readonly #path: string
  readonly #keys: ShardKeys

  constructor(waiting: WaitContext, path: string) {
    this.#waiting = waiting
    this.#path = path
    this.#keys = new ShardKeys(path)
  }

  /** Refuses a long list before its first batch is written. */
  async checkRoom(names: readonly string[]): Promise<void> {
    if (names.length > SHARDS_MAX) this.#checkSize(names.length)
    let { size } = await this.#read([])
    if (size + names.length <= SHARDS_MAX) return
    for (let from = 0; from < names.length; from += BATCH_SIZE)
      size += (await this.#read(names.slice(from, from + BATCH_SIZE))).missing.length
    this.#checkSize(size)
  }

  /** Returns whether it may have changed the set. */
  async write(change: 'add' | 'remove', names: readonly string[]): Promise<boolean> {
    const [{ client, signal }, { added }] = [this.#waiting, this.#keys]
    for (let hasSent = false; ; hasSent = true) {
      const { addedAt, size, missing, present } = await this.#read(names).catch((error) => {
        throw hasSent ? withOutcomeUnknown(error) : error
      })
      if ((change === 'add' ? missing : present).length === 0) return hasSent
      if (change === 'add') this.#checkSize(size + missing.length)
      const writes =
        change === 'add'
          ? [...missing, added].map((key) => op.put(key, String(client.clock.wall())))
          : present.map((key) => op.delete(key))
      const txn = client
        .txn()
        .if(compare(added).modRevision('=', addedAt))
        .then(...writes)
      if ((await commit(this.#waiting, () => txn.commit({ signal }))).succeeded) return true
    }
  }

  async #read(names: readonly string[]) {
    const { client, signal } = this.#waiting
    const keys = names.map((name) => this.#keys.toKey('shards', name))
    const count = op.get(this.#keys.toRange('shards'), { countOnly: true })
    const txn = client
      .txn()
      .then(op.get(this.#keys.added), count, ...keys.map((key) => op.get(key)))
    const [added, all, ...found] = (await commit(this.#waiting, () => txn.commit({ signal })))
      .responses
    noteResponse(client)
    return {
      addedAt: added!.kvs[0]?.modRevision ?? 0,
      size: all!.count,
      missing: keys.filter((_, i) => found[i]!.count === 0),
      present: keys.filter((_, i) => found[i]!.count > 0),
    }
  }

  #checkSize(size: number): void {
    if (size > SHARDS_MAX)
      throw invalidArgument(
        `The set '${this.#path}' can have ${SHARDS_MAX} shards, and this call would bring it to at least ${size}. Remove shards, or let each shard stand for several tenants.`,
      )
  }
}

function toSubject(path: string) {
  return { label: `the shards of '${path}'` }
}
