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
  checkOptionNames,
  checkSignal,
  type Known,
  leavable,
  sleep,
  toError,
  withToJson,
} from '../../client/internal.js'
import { checkClient, checkInternalCall } from '../core/checks/values.js'
import { hasCode, isTransient } from '../core/errors.js'
import { FailureReporter, getConnectionReporter } from '../core/failure-reporter.js'
import { BackOff } from '../core/retry/back-off.js'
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

  /** Returns the value parsed as JSON. @throws {SyntaxError} if it is not JSON. */
  json<T = unknown>(): T {
    return this.#kv.json<T>()
  }
}

/** The leader's key at some revision. */
interface LeaderSnapshot {
  readonly kv: KeyValue | undefined
  readonly revision: number
}

const OBSERVE_NAMES: Known<'signal'> = { signal: true }
const RETRY_MS = 500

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
    options: { readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<Candidate | null, void, undefined> {
    checkOptionNames(options, OBSERVE_NAMES)
    checkSignal(options.signal)
    return leavable(options.signal, (signal) => this.#changes(signal))
  }

  async *#changes(signal: AbortSignal): AsyncGenerator<Candidate | null, void, undefined> {
    let lastReported: string | undefined
    for await (const { kv } of this.#states(signal)) {
      // The revision alone is not enough: a store that has been reset can reach the same one again.
      const current = kv === undefined ? '' : `${kv.modRevision} ${kv.keyString}`
      const changed = lastReported !== current
      lastReported = current
      if (changed) yield toCandidate(kv)
    }
  }

  async *#states(signal: AbortSignal): AsyncGenerator<LeaderSnapshot, void, undefined> {
    const backOff = new BackOff(this.#client, signal)
    let snapshot = await this.#read(undefined, signal)
    for (;;) {
      yield snapshot
      const from = snapshot.revision + 1
      // Revision for the next read. Undefined to read the current one.
      let readRevision: number | undefined
      try {
        if (snapshot.kv === undefined) readRevision = await this.#waitForFirstPut(from, signal)
        else readRevision = yield* this.#watchLeader(snapshot.kv, from, signal)
      } catch (error) {
        if (isCompacted(error)) await backOff.wait(0)
        else await this.#pauseIfTransient(error, signal)
      }
      snapshot = await this.#read(readRevision, signal)
    }
  }

  /**
   * Reads the oldest key at the given revision, or at the current one if that has been compacted.
   */
  async #read(readRevision: number | undefined, signal: AbortSignal): Promise<LeaderSnapshot> {
    const reporter = getConnectionReporter(this.#client)
    for (let asOf = readRevision; ; ) {
      const startedAtMs = this.#client.clock.now()
      try {
        const options = { signal, ...(asOf !== undefined && { revision: asOf }) }
        const { kv, revision } = await this.queue.readFirst(options)
        reporter.reportRecovery()
        return { kv, revision: asOf ?? revision }
      } catch (error) {
        if (isTransient(error) && !signal.aborted)
          reporter.reportFailure(toError(error), startedAtMs)
        if (asOf !== undefined && isCompacted(error)) asOf = undefined
        else await this.#pauseIfTransient(error, signal)
      }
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
  ): AsyncGenerator<LeaderSnapshot, number | undefined, undefined> {
    for await (const { type, kv } of this.#watch(leader.key, { startRevision, signal })) {
      if (type === 'delete') return kv.modRevision
      yield { kv, revision: kv.modRevision }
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

  /** Waits before a retry. @throws the error, if it is not transient. */
  async #pauseIfTransient(error: unknown, signal: AbortSignal): Promise<void> {
    if (signal.aborted || !isTransient(error)) throw error
    await sleep(this.#client.clock, RETRY_MS, signal)
  }
}

function toCandidate(kv: KeyValue | undefined): Candidate | null {
  return kv === undefined ? null : new Candidate(kv, true)
}

function isCompacted(error: unknown): boolean {
  return hasCode(error, 'compacted')
}
