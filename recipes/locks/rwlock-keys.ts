/** The keys of a read-write lock, and which of them exclude each other. */

import {
  type Compare,
  compare,
  type Holder,
  type Keyspace,
  type KeyValue,
  type Op,
  type OpResult,
  type RequestOptions,
} from '../../client/index.js'
import { findMarkedKey, type KeyTraits } from '../core/session/own-key.js'
import type { Blockers, GrantPolicy, QueueListing, ResumableQueue } from './grant-policy.js'
import { describeKeyInFront } from './key-descriptions.js'
import { createNewestKeysOp, LockQueue } from './lock-queue.js'

/** Whether a key belongs to a reader or a writer. */
export type RWKind = 'read' | 'write'

/**
 * The keys `<name>/read/…` and `<name>/write/…`, as in etcd's own recipe. As a
 * {@link GrantPolicy}, it tells a waiting reader which keys to read, and which one blocks it.
 *
 * A writer waits for every older key. A reader waits only for the newest of the older writers,
 * which itself waits for all keys in front of it.
 *
 * A writer that downgrades its lock to a read lock puts its key a second time, which sets the key's
 * `version` to 2. Nothing was in front of that writer, so the readers that waited for it get the
 * lock at once. Writers still wait for the key.
 *
 * A resumed writer has a marker beside its key (own-key.ts). To other clients, that is a waiting
 * writer, which leaves with the release or the downgrade.
 */
export class RWLockKeys implements GrantPolicy, ResumableQueue {
  readonly allowsPassing = true
  /** All keys. Tells a waiting writer which key blocks it. */
  readonly queue: LockQueue
  readonly #writerRange: { readonly prefix: string }

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or ends in `/`. */
  constructor(client: Keyspace, name: string) {
    this.queue = new LockQueue(client, name)
    this.#writerRange = { prefix: `${this.queueNameFor('write')}/` }
  }

  get keyNames(): string[] {
    return [this.queueNameFor('read'), this.queueNameFor('write')]
  }

  getTraits(key: string): KeyTraits | undefined {
    return key.startsWith(this.#writerRange.prefix) ? { hasMarkers: true } : undefined
  }

  /** Lists a marker whose key another program has deleted as waiting, so that it is deleted too. */
  async readKeys(options: RequestOptions): Promise<QueueListing> {
    const { keys, revision } = await this.queue.readKeys(options)
    const kvs = keys.map(({ kv }) => kv)
    const isStray = ({ keyString }: KeyValue) => {
      const marked = findMarkedKey(keyString)
      return marked !== undefined && marked !== kvs[0]!.keyString
    }
    const strays = kvs.filter(isStray).map((kv) => ({ kv, holds: false }))
    return { keys: [...this.markHolders(kvs), ...strays], revision }
  }

  /** Returns the common prefix of all keys of this kind, without the trailing `/`. */
  queueNameFor(kind: RWKind): string {
    return `${this.queue.name}/${kind}`
  }

  /**
   * Condition that no writer holds the lock or waits for it. Downgraded writers count as readers.
   */
  freeConditions(): Compare[] {
    return [compare(this.#writerRange).version('!=', 1)]
  }

  createJoinOps(put: Op): Op[] {
    return [put, ...this.createReadOps()]
  }

  createReadOps(token?: number): Op[] {
    return [createNewestKeysOp(this.#writerRange, 1, token)]
  }

  findBlockers([read]: readonly OpResult[], _token: number): Blockers | undefined {
    const writer = read?.type === 'get' ? read.kvs[0] : undefined
    if (writer === undefined || this.kindOf(writer) === 'read') return undefined
    return {
      watched: [{ keyOrRange: writer.key, filters: [] }],
      reason: describeKeyInFront(writer),
    }
  }

  readHolder(options: RequestOptions): Promise<Holder | undefined> {
    return this.queue.readHolder(options)
  }

  /**
   * Returns the current kind of a key. Keys in any other format count as readers, so they block
   * only writers.
   */
  kindOf({ keyString, version }: KeyValue): RWKind {
    return keyString.startsWith(this.#writerRange.prefix) && version === 1 ? 'write' : 'read'
  }

  /** Reads all keys, oldest first, and determines which of them are granted. */
  async readAll(
    options: RequestOptions,
  ): Promise<{ kv: KeyValue; kind: RWKind; holds: boolean }[]> {
    return this.markHolders(await this.queue.readAll(options))
  }

  /** Determines which of the oldest keys, in order, are granted. Leaves out markers. */
  markHolders(kvs: readonly KeyValue[]): { kv: KeyValue; kind: RWKind; holds: boolean }[] {
    let writers = 0
    const contenders = kvs.filter(({ keyString }) => findMarkedKey(keyString) === undefined)
    return contenders.map((kv, i) => {
      const kind = this.kindOf(kv)
      const holds = kind === 'read' ? writers === 0 : i === 0
      if (kind === 'write') writers++
      return { kv, kind, holds }
    })
  }
}
