/**
 * The reads of one attempt at a transaction, and the conditions under which they are still valid.
 *
 * Reads that are requested in the same turn of the event loop share a request. At isolation levels
 * that read at one revision, the first response determines the revision of all later reads. These
 * reads are linearizable, because a member that lags behind would reject a revision that it has not
 * reached (etcd issue 11963).
 *
 * The commit checks the mod revision of every key that was read. For a range, this detects changed
 * and deleted keys. Another condition, that nothing in the range is newer than the reads, detects
 * added keys.
 */

import {
  type Bytes,
  type Compare,
  ConclaveError,
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  type OpResult,
  op,
  type Range,
  type RequestOptions,
} from '../../client/index.js'
import type { IsolationLevel } from './isolation.js'
import { keyRange, keyToText } from './key-range.js'
import {
  isComparable,
  type KeyState,
  type PendingCommit,
  type PendingCommits,
} from './pending-commits.js'

/** A key or a range to read. */
export interface ReadTarget {
  /** Identifies the key or the range. */
  readonly id: string
  readonly keys: Bytes | Range
  readonly isRange: boolean
}

/**
 * Results of a failed commit, which has read all targets again at one revision. The next attempt
 * starts with them.
 */
export interface Prefetch {
  readonly revision: number
  /** Position of the failed commit; see {@link PendingCommits.position}. */
  readonly position: number
  readonly found: ReadonlyMap<string, readonly KeyValue[]>
}

interface PendingRead {
  readonly target: ReadTarget
  readonly resolve: (kvs: readonly KeyValue[]) => void
  readonly reject: (error: unknown) => void
}

/** What the reads of an attempt start from. */
export interface ReadBase {
  readonly prefetch?: Prefetch | undefined
  /** Commits on whose result the reads may build. */
  readonly pending?: PendingCommits | undefined
}

interface Guard {
  readonly key: Bytes
  readonly kv: KeyValue | undefined
}

/** Upper bound on the number of reads per request. */
const BATCH_MAX = 100

/** The reads of one attempt. */
export class ReadSet {
  readonly #client: Keyspace
  readonly #level: IsolationLevel
  readonly #request: RequestOptions
  readonly #prefetch: Prefetch | undefined
  readonly #pending: PendingCommits | undefined
  /** The commit whose result is read instead of the store. */
  #assumed: PendingCommit | undefined
  /** The reads include all commits of the client up to this position. */
  #position: number | undefined
  /** Results by target id, at levels that read each target once. */
  readonly #cache = new Map<string, Promise<readonly KeyValue[]>>()
  readonly #ranges = new Map<string, Bytes | Range>()
  readonly #targets: ReadTarget[] = []
  /** Each key that was read, with its state. */
  readonly #guards = new Map<string, Guard>()
  #queue: PendingRead[] = []
  #isSending = false
  #hasFailed = false
  #revision: number | undefined
  /** Number of requests sent. */
  batchCount = 0
  /** Whether the reads are out of date, which means that the body must run again. */
  isStale = false

  constructor(
    client: Keyspace,
    level: IsolationLevel,
    request: RequestOptions,
    { prefetch, pending }: ReadBase = {},
  ) {
    this.#client = client
    this.#level = level
    this.#request = request
    this.#prefetch = prefetch
    this.#pending = pending
    this.#position = prefetch?.position
    if (level.pinsRevision) this.#revision = prefetch?.revision
  }

  /**
   * Revision of the store at the first read. Undefined before that read, and at isolation levels
   * that always read the latest revision. For reads from a pending commit, it is a lower bound.
   */
  get revision(): number | undefined {
    return this.#revision ?? this.#assumed?.baseRevision
  }

  /**
   * Whether the reads are based on a commit that may still fail. What the body has read is then
   * certain only once its own commit has succeeded.
   */
  get isAssumed(): boolean {
    return this.#assumed !== undefined
  }

  /** Whether a later commit of the same client writes a key that was read. */
  get isOvertaken(): boolean {
    if (this.#position === undefined || this.#ranges.size > 0) return false
    const last = this.#pending?.findLast(this.#guards.keys())
    return last !== undefined && last.position > this.#position
  }

  /** Whether a read is waiting for the store, or has failed. */
  get isIncomplete(): boolean {
    return this.#isSending || this.#hasFailed
  }

  /** Number of conditions that {@link conditions} returns. */
  get conditionCount(): number {
    return this.#guards.size + this.#ranges.size
  }

  /** Reads one key. */
  async readKey(key: Bytes): Promise<KeyValue | undefined> {
    const [kv] = await this.#read({ id: `k${keyToText(key)}`, keys: key, isRange: false })
    return kv
  }

  /** Returns the mod revision of a key; 0 if it does not exist. */
  async readRevision(key: Bytes): Promise<number> {
    const kv = await this.readKey(key)
    // A pending commit has no revision yet.
    if (kv?.modRevision === 0) throw this.#markStale()
    return kv?.modRevision ?? 0
  }

  /** Reads the keys of a range. */
  readRange(range: Bytes | Range): Promise<readonly KeyValue[]> {
    const { from, to } = keyRange(range)
    const isPrefix = typeof range === 'string' || range instanceof Uint8Array
    const keys = isPrefix ? { prefix: range } : range
    return this.#read({ id: `r${from}\n${to ?? ''}`, keys, isRange: true })
  }

  /** Whether the key was read, by itself or in a range. */
  hasGuard(key: string): boolean {
    return this.#guards.has(key)
  }

  /**
   * Treats the keys that the assumed commit determines as read. That commit's own writes are newer
   * than {@link revision}, but are no conflict.
   */
  guardAssumed(keys: Iterable<string>): void {
    for (const key of keys) {
      const state = this.#assumed?.find(key)
      if (state?.kv !== undefined && isComparable(state)) this.#guard(state.kv.key, state.kv)
    }
  }

  /** Returns conditions that hold as long as nothing that was read has changed. */
  conditions(): Compare[] {
    const conditions: Compare[] = []
    for (const { key, kv } of this.#guards.values())
      conditions.push(
        kv?.modRevision === 0
          ? compare(key).value('=', kv.value)
          : compare(key).modRevision('=', kv?.modRevision ?? 0),
      )
    for (const range of this.#ranges.values())
      conditions.push(compare(range).modRevision('<', this.#revision! + 1))
    return conditions
  }

  /** Returns the state of a key that was read; undefined if it was not read. */
  getState(key: string): KeyState | undefined {
    return this.#guards.get(key)
  }

  /** Returns operations that read all targets again. */
  createRereadOps(): Op[] {
    return this.#targets.map(({ keys }) => op.get(keys))
  }

  /** Converts the results of {@link createRereadOps}. */
  createPrefetch(responses: readonly OpResult[], revision: number, position: number): Prefetch {
    const found = new Map(this.#targets.map(({ id }, i) => [id, getKeyValues(responses[i])]))
    return { revision, position, found }
  }

  /** Returns the first key that differs in a prefetch; undefined if none does. */
  findChanged({ found }: Prefetch): string | undefined {
    for (const { id, keys, isRange } of this.#targets) {
      const kvs = found.get(id) ?? []
      if (!isRange && this.#isChanged(keys as Bytes, kvs[0])) return keyToText(keys as Bytes)
      const kv = isRange && kvs.find((one) => this.#isChanged(one.key, one))
      if (kv) return keyToText(kv.key)
    }
    return undefined
  }

  #isChanged(key: Bytes, kv: KeyValue | undefined): boolean {
    return this.#guards.get(keyToText(key))?.kv?.modRevision !== kv?.modRevision
  }

  async #read(target: ReadTarget): Promise<readonly KeyValue[]> {
    if (!this.#level.guardsReads) return this.#queueRead(target)
    let found = this.#cache.get(target.id)
    if (found === undefined) {
      found = this.#readFirst(target)
      this.#cache.set(target.id, found)
      // Prevents an unhandled rejection. The caller gets the error from the promise itself.
      found.catch(() => {})
    }
    return found
  }

  async #readFirst(target: ReadTarget): Promise<readonly KeyValue[]> {
    const kvs = this.#prefetch?.found.get(target.id) ?? (await this.#queueRead(target))
    this.#targets.push(target)
    if (target.isRange && this.#level.guardsRanges)
      this.#ranges.set(target.id, target.keys as Range)
    if (!target.isRange && kvs.length === 0) this.#guard(target.keys as Bytes, undefined)
    for (const kv of kvs) this.#guard(kv.key, kv)
    return kvs
  }

  /** @throws {ConclaveError} `conflict`: the key was read before, at another revision. */
  #guard(key: Bytes, kv: KeyValue | undefined): void {
    const text = keyToText(key)
    const before = this.#guards.get(text)
    if (before === undefined) this.#guards.set(text, { key, kv })
    else if (before.kv?.modRevision !== kv?.modRevision) throw this.#markStale()
  }

  /** Makes the body run again. Returns the error for the current read. */
  #markStale(): ConclaveError {
    this.isStale = true
    return new ConclaveError('conflict', 'A key changed between two reads in the transaction.')
  }

  #queueRead(target: ReadTarget): Promise<readonly KeyValue[]> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ target, resolve, reject })
      if (this.#isSending) return
      this.#isSending = true
      void Promise.resolve().then(() => this.#send())
    })
  }

  async #send(): Promise<void> {
    while (this.#queue.length > 0) {
      const batch = this.#queue.splice(0, BATCH_MAX)
      try {
        const targets = batch.map(({ target }) => target)
        const all = this.#readAssumed(targets) ?? (await this.#fetch(targets))
        for (const [i, { resolve }] of batch.entries()) resolve(all[i]!)
      } catch (error) {
        this.#hasFailed = true
        for (const { reject } of batch) reject(error)
      }
    }
    this.#isSending = false
  }

  /**
   * Reads the result of a pending commit. Returns undefined if the store must be read.
   *
   * @throws {ConclaveError} `conflict`: earlier reads were based on a commit that does not determine
   *   these keys.
   */
  #readAssumed(targets: readonly ReadTarget[]): (readonly KeyValue[])[] | undefined {
    if (this.#position === undefined && targets.every(({ isRange }) => !isRange)) {
      this.#assumed = this.#pending?.findLast(targets.map(({ keys }) => keyToText(keys as Bytes)))
      this.#position = this.#assumed?.position
    }
    const commit = this.#assumed
    if (commit === undefined) return undefined
    return targets.map(({ keys, isRange }) => {
      const state = isRange ? undefined : commit.find(keyToText(keys as Bytes))
      if (state === undefined) throw this.#markStale()
      return state.kv === undefined ? [] : [state.kv]
    })
  }

  async #fetch(targets: readonly ReadTarget[]): Promise<(readonly KeyValue[])[]> {
    const at = this.#revision === undefined ? {} : { revision: this.#revision }
    this.#position ??= this.#pending?.position
    this.batchCount++
    try {
      const { responses, revision } = await this.#client
        .txn()
        .then(...targets.map(({ keys }) => op.get(keys, at)))
        .commit(this.#request)
      if (this.#level.pinsRevision) this.#revision ??= revision
      return responses.map(getKeyValues)
    } catch (error) {
      // The revision of the first read was compacted, or the store was restored from a backup
      // without it. The next attempt reads at a current revision.
      const { code } = ConclaveError.from(error)
      if (code === 'compacted' || code === 'future-revision') this.isStale = true
      throw error
    }
  }
}

function getKeyValues(result: OpResult | undefined): readonly KeyValue[] {
  return result?.type === 'get' ? result.kvs : []
}
