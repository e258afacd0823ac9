/** The keys that form the queue for a mutex or an election, and the wait at its front. */

import {
  type Compare,
  ConclaveError,
  compare,
  type Holder,
  type Keyspace,
  type KeyValue,
  type Op,
  type OpResult,
  op,
  type Range,
  type RequestOptions,
  type Watcher,
} from '../../client/index.js'
import { checkOptions, withToJson } from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'
import { REQUEST_OPTIONS } from '../core/session/options.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import { pauseAfterWatchError } from '../core/waiting/wait-for-change.js'
import type { Blockers, GrantPolicy, QueueListing, ResumableQueue } from './grant-policy.js'
import { describeKeyInFront, toHolder } from './key-descriptions.js'

const FIRST_OPTIONS = { ...REQUEST_OPTIONS, revision: true } as const

/**
 * The keys `<name>/<lease id in hex>`. etcd's own clients use the same format, so `etcdctl lock`,
 * `etcdctl elect` and Go's `concurrency` package can join the same queues.
 *
 * The key with the lowest create revision is granted. As with etcd, every key under `<name>/`
 * counts, so the names `a` and `a/b` are not independent.
 */
export class LockQueue implements GrantPolicy, ResumableQueue {
  readonly client: Keyspace
  readonly name: string
  /** Range of all keys in the queue. */
  readonly range: { readonly prefix: string }

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or ends in `/`. */
  constructor(client: Keyspace, name: string) {
    checkName(name)
    this.client = client
    this.name = name
    this.range = { prefix: `${name}/` }
  }

  get queuePrefix(): string {
    return this.range.prefix
  }

  get keyNames(): string[] {
    return [this.name]
  }

  /** Reads the granted key. */
  async readFirst(options: RequestOptions & { readonly revision?: number } = {}) {
    checkOptions(options, FIRST_OPTIONS)
    const oldest = { sort: 'createRevision', order: 'ascending', limit: 1 } as const
    const { kvs, revision } = await this.client.kv.getAll(this.range, { ...options, ...oldest })
    return { kv: kvs[0], revision }
  }

  async readHolder(options: RequestOptions): Promise<Holder | undefined> {
    const { kv } = await this.readFirst(options)
    return kv && withToJson(toHolder(kv))
  }

  /** Reads all keys, oldest first. */
  async readAll(options: RequestOptions = {}): Promise<KeyValue[]> {
    return (await this.readKeys(options)).keys.map(({ kv }) => kv)
  }

  async readKeys(options: RequestOptions): Promise<QueueListing> {
    checkOptions(options, REQUEST_OPTIONS)
    const oldest = { sort: 'createRevision', order: 'ascending' } as const
    const { kvs, revision } = await this.client.kv.getAll(this.range, { ...options, ...oldest })
    return { keys: kvs.map((kv, i) => ({ kv, holds: i === 0 })), revision }
  }

  /** Condition that the queue is empty. */
  freeConditions(): Compare[] {
    return [compare(this.range).missing()]
  }

  /** The read comes first, so that the response does not repeat the new key. */
  createJoinOps(put: Op): Op[] {
    return [...this.createReadOps(), put]
  }

  /** Reads the two keys in front of the one with the create revision `token`, or the last two. */
  createReadOps(token?: number): Op[] {
    return [createNewestKeysOp(this.range, 2, token)]
  }

  findBlockers([read]: readonly OpResult[], token: number): Blockers | undefined {
    const older = read?.type === 'get' ? read.kvs : []
    if (older.some(({ createRevision }) => createRevision >= token))
      throw new ConclaveError(
        'internal',
        'The server returned a key that is not older than the one it created.',
      )
    // Watching the second key in front lets a waiter read while the first one holds the lock.
    const before = older.at(-1)
    if (before === undefined) return undefined
    return {
      watched: [{ keyOrRange: before.key, filters: ['no-put'] }],
      onlyKey: older.length === 1 ? before.key : undefined,
      reason: describeKeyInFront(before),
    }
  }
}

/** The wait of the second key in a queue. One watch reports all deletions, in order and without gaps. */
export class HandOver {
  readonly #waiting: WaitContext
  readonly #prefix: string | undefined
  #watcher: Watcher | undefined

  constructor(waiting: WaitContext, queuePrefix: string | undefined) {
    this.#waiting = waiting
    this.#prefix = queuePrefix
  }

  /** Starts the watch ahead of a read: etcd delays one that starts in the past by up to 100 ms. */
  prepare(): void {
    if (this.#prefix !== undefined) this.#watch({})
  }

  /**
   * Waits for the deletion of `blocker`, the only key in front of `ownKey` at `revision`. Returns
   * whether the events prove that `ownKey` still existed after that.
   */
  async wait(blocker: Uint8Array, ownKey: string, revision: number): Promise<boolean> {
    try {
      const startedAt = await this.#watcher?.created
      if (!startedAt || startedAt > revision) this.#watch({ startRevision: revision + 1 })
      let isQueued = true
      // A batch has whole revisions, so it shows both keys if one request has deleted them.
      for await (const { events } of this.#watcher!.batches()) {
        const isDeleted = (key: Buffer) =>
          events.some(({ kv }) => kv.modRevision > revision && key.equals(kv.key))
        if (isDeleted(Buffer.from(ownKey))) isQueued = false
        if (isDeleted(Buffer.from(blocker))) return isQueued
      }
    } catch (error) {
      await pauseAfterWatchError(this.#waiting, error)
    } finally {
      this.close()
    }
    return false
  }

  close(): void {
    this.#watcher?.close()
    this.#watcher = undefined
  }

  #watch(start: { readonly startRevision?: number }): void {
    this.close()
    const { client, signal } = this.#waiting
    const options = { ...start, filters: ['no-put'], signal } as const
    this.#watcher = client.watch({ prefix: this.#prefix! }, options)
  }
}

/**
 * Returns an operation that reads the newest keys in a range, newest first. With `before`, it reads
 * only keys that were created before that revision. It reads the values too, because etcd 3.7
 * otherwise leaves out the leases.
 */
export function createNewestKeysOp(range: Range, limit: number, before?: number): Op {
  return op.get(range, {
    sort: 'createRevision',
    order: 'descending',
    limit,
    maxCreateRevision: before === undefined ? 0 : before - 1,
  })
}
