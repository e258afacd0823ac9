/** Observes an election without taking part in it. */

import type {
  Keyspace,
  KeyValue,
  Range,
  RequestOptions,
  Watcher,
  WatchOptions,
} from '../../client/index.js'
import {
  type AnyOptionTable,
  checkOptions,
  checkSignal,
  leavable,
  withToJson,
} from '../../client/internal.js'
import { checkClient, checkInternalCall } from '../core/checks/values.js'
import { commitUntil } from '../core/commits/commit.js'
import { isTransient } from '../core/errors.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { readAndWatch } from '../core/retry/read-and-watch.js'
import { LockQueue } from '../locks/lock-queue.js'

/** The leader of an election, or a waiting candidate. */
export class Candidate {
  /** Whether this candidate was the leader when it was read. */
  readonly leads: boolean
  /** Fencing token that this candidate leads with, or will lead with once it is elected. */
  readonly fencingToken: number
  readonly leaseId: bigint
  readonly key: string
  /** Last value that this candidate published. */
  readonly value: Uint8Array
  readonly #kv: KeyValue

  /** @internal */
  constructor(kv: KeyValue, leads: boolean) {
    checkInternalCall(typeof kv?.keyString === 'string', 'Candidate', 'observer.leader()')
    this.#kv = kv
    this.leads = leads
    this.fencingToken = kv.createRevision
    this.leaseId = kv.lease
    this.key = kv.keyString
    this.value = kv.value
    withToJson(this)
  }

  /** Returns the value as UTF-8 text. */
  text(): string {
    return this.#kv.text()
  }

  /** Returns the value parsed as JSON. @throws {ConclaveError} `invalid-value` if it is not JSON. */
  json<T = unknown>(): T {
    return this.#kv.json<T>()
  }
}

const OBSERVE_OPTIONS: AnyOptionTable = { signal: checkSignal }

/** Reads the leader of an election, and watches for changes. Needs no session. */
export class ElectionObserver {
  readonly name: string
  /** @internal */
  readonly queue: LockQueue
  readonly #client: Keyspace

  /**
   * Creates the observer without sending anything.
   *
   * @param name name of the election. Must not be empty or end in `/`.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(client: Keyspace, name: string) {
    checkClient(client)
    this.#client = client
    this.queue = new LockQueue(client, name)
    this.name = name
  }

  /** Returns the current leader. Null if there is none. 1 round trip. */
  async leader(options: RequestOptions = {}): Promise<Candidate | null> {
    return toCandidate((await this.queue.readFirst(options)).kv)
  }

  /** Returns the leader and the waiting candidates, in queue order. 1 round trip. */
  async participants(options: RequestOptions = {}): Promise<Candidate[]> {
    return (await this.queue.readAll(options)).map((kv, i) => new Candidate(kv, i === 0))
  }

  /**
   * Yields the current leader, and again after every change of leader or of the leader's value.
   * Yields null when there is no leader. Calling `return()` on the generator ends it immediately,
   * even while a `next()` is pending.
   *
   * The observer watches the leader's key. When that key is deleted, it reads the oldest key at the
   * revision of the deletion, so no leader is skipped. If that revision has been compacted, it
   * continues with the current leader, and may have missed others. Each change of leader takes 1
   * round trip and a watch.
   *
   * @throws {ConclaveError} `cancelled`: the signal aborted; `closed`, `permission-denied`, ….
   */
  observe(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncGenerator<Candidate | null, void, undefined> {
    checkOptions(options, OBSERVE_OPTIONS)
    return leavable(options.signal, (signal) => this.#changes(signal))
  }

  async *#changes(signal: AbortSignal): AsyncGenerator<Candidate | null, void, undefined> {
    let lastReported: string | undefined
    const pass = () => this.#states(signal)
    for await (const kv of readAndWatch(this.#client, signal, pass, isTransient)) {
      // The revision alone is not enough: a store that has been reset can reach the same one again.
      const current = kv === undefined ? '' : `${kv.modRevision} ${kv.keyString}`
      const changed = lastReported !== current
      lastReported = current
      if (changed) yield toCandidate(kv)
    }
  }

  async *#states(signal: AbortSignal): AsyncGenerator<KeyValue | undefined, void, undefined> {
    for (let asOf: number | undefined; ;) {
      const read = () => this.queue.readFirst({ signal, revision: asOf })
      const first = await commitUntil(this.#client, () => signal.aborted, read, signal)
      // After an abort, the read fails with the client's error for that.
      const { kv, revision } = first ?? (await read())
      yield kv
      const from = (asOf ?? revision) + 1
      if (kv === undefined) asOf = await this.#waitForFirstPut(from, signal)
      else asOf = yield* this.#watchLeader(kv, from, signal)
    }
  }

  /**
   * Yields each new value that the leader publishes. Returns the revision at which its key is
   * deleted.
   */
  async *#watchLeader(
    leader: KeyValue,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncGenerator<KeyValue, number | undefined, undefined> {
    for await (const { type, kv } of this.#watch(leader.key, { startRevision, signal })) {
      if (type === 'delete') return kv.modRevision
      yield kv
    }
    return undefined
  }

  /** Waits for the first put in an empty queue, and returns its revision. */
  async #waitForFirstPut(startRevision: number, signal: AbortSignal) {
    const options: WatchOptions = { startRevision, signal, filters: ['no-delete'] }
    for await (const { kv } of this.#watch(this.queue.range, options)) return kv.modRevision
    return undefined
  }

  /** Starts a watch whose outages are logged, since the observer has no events. */
  #watch(range: Uint8Array | Range, options: WatchOptions): Watcher {
    const reporter = new FailureReporter(this.#client, `Observing the election '${this.name}'`)
    return this.#client
      .watch(range, options)
      .on('disconnected', (error) => reporter.reportDisconnect(error))
      .on('reconnected', () => reporter.reportRecovery())
      .on('end', () => reporter.close())
  }
}

function toCandidate(kv: KeyValue | undefined): Candidate | null {
  return kv === undefined ? null : new Candidate(kv, true)
}
