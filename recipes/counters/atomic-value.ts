/** A key that many clients change with compare-and-set transactions. */

import {
  ConclaveError,
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  type OpResult,
  op,
  type RequestOptions,
} from '../../client/index.js'
import { computeBackoffMs, sleep } from '../../client/internal.js'
import {
  awaitCommit,
  type CommitResult,
  ConfirmedCommits,
  commitWithoutMarker,
} from '../core/commits/confirmed-commits.js'
import { MergedWrites } from '../core/merging/merged-writes.js'
import { WaitContext } from '../core/waiting/wait-context.js'
import { ConflictError } from '../stm/stm.js'

/** State of the key at some point in time. */
export interface AtomicValueState {
  /**
   * Undefined if the key does not exist, or if the state is known from this object's own write.
   */
  readonly kv: KeyValue | undefined
  /** Mod revision of the key; 0 if it does not exist. */
  readonly modRevision: number
  /** Value of the key. Undefined if it does not exist. */
  readonly text: string | undefined
  /**
   * When the response arrived, on the client's monotonic clock. The value had been written by then.
   */
  readonly receivedAtMs: number
}

/** The states before and after a change. */
export interface AtomicValueChange {
  readonly before: AtomicValueState
  readonly after: AtomicValueState
}

/** A new value. As a string, it has no lease. */
export type NextValue = string | { readonly text: string; readonly lease: bigint }

const ATTEMPTS_MAX = 100
const BACKOFF = { minMs: 2, maxMs: 200 }

const updates = new MergedWrites()

/**
 * Reads and changes one key.
 *
 * The last known state is cached, so a change without conflicts takes 1 round trip. After a
 * conflict, the response contains the current state for the next attempt. After every second
 * conflict, the next attempt waits for a random time, whose limit doubles, and then reads the key
 * again.
 */
export class AtomicValue {
  readonly client: Keyspace
  readonly key: string
  readonly #label: string
  readonly #markerPrefix: string | undefined
  #lastState: AtomicValueState | undefined

  /**
   * @param label subject of error messages, such as "The counter 'a'".
   * @param markerPrefix prefix of the marker keys, which show whether a write was applied if its
   *   response was lost. Without markers, the outcome of such a write is unknown.
   */
  constructor(client: Keyspace, key: string, label: string, markerPrefix?: string) {
    this.client = client
    this.key = key
    this.#label = label
    this.#markerPrefix = markerPrefix
  }

  /** Reads the key. */
  async read(options: RequestOptions = {}): Promise<AtomicValueState> {
    const previousState = this.#lastState
    const { responses } = await this.client.txn().then(op.get(this.key)).commit(options)
    return this.#recordResponse(responses, previousState)
  }

  /**
   * Changes the value.
   *
   * @param next returns the new value, or undefined to leave it unchanged. May be called several
   *   times.
   * @param waiting ends the attempts. Default: they end with the client's errors.
   * @throws {ConflictError} after too many conflicts.
   * @throws {ConclaveError} with `outcomeUnknown`, `unavailable`, ….
   */
  async update(
    next: (state: AtomicValueState) => NextValue | undefined,
    waiting?: WaitContext,
  ): Promise<AtomicValueChange> {
    const read = () => this.read({ signal: waiting?.signal })
    let isFresh = this.#lastState === undefined
    let before = this.#lastState ?? (await read())
    for (let attempt = 1; ; ) {
      waiting?.throwIfEnded()
      const value = this.#computeNext(next, before, isFresh)
      if (value === undefined) {
        if (isFresh) return { before, after: before }
        before = await read()
      } else {
        const previousState = this.#lastState
        const { text, lease } = typeof value === 'string' ? { text: value, lease: 0n } : value
        const result = await this.#commit(before, op.put(this.key, text, { lease }), waiting)
        if (result.succeeded) return { before, after: this.#recordWrite(text, result.revision) }
        if (attempt >= ATTEMPTS_MAX) throw new ConflictError(this.#label, attempt)
        before = this.#recordResponse(result.responses, previousState)
        if (attempt++ % 2 === 0) {
          await this.#backOff(attempt, waiting)
          // The state may be outdated after the delay.
          before = await read()
        }
      }
      isFresh = true
    }
  }

  /**
   * Calls `next`. If it throws when given a cached state, returns undefined. The state is then read
   * again.
   */
  #computeNext(
    next: (state: AtomicValueState) => NextValue | undefined,
    before: AtomicValueState,
    isFresh: boolean,
  ): NextValue | undefined {
    try {
      return next(before)
    } catch (error) {
      this.#lastState = undefined
      if (isFresh) throw error
      return undefined
    }
  }

  async #commit(before: AtomicValueState, put: Op, waiting?: WaitContext): Promise<CommitResult> {
    const { client, key } = this
    const markerPrefix = this.#markerPrefix
    const condition = compare(key).modRevision('=', before.modRevision)
    try {
      if (markerPrefix === undefined) {
        const merged = updates.tryCommit(client, { prefix: key, condition, write: put })
        const revision = merged && (await (waiting ? awaitCommit(merged, waiting) : merged))
        if (revision !== undefined) return { succeeded: true, responses: [], revision }
        waiting?.throwIfEnded()
      }
      waiting ??= new WaitContext(client, {}, this.#label)
      const transaction = { conditions: [condition], writes: [put], reads: [op.get(key)] }
      if (markerPrefix === undefined) return await commitWithoutMarker(client, transaction, waiting)
      return await ConfirmedCommits.forClient(client, markerPrefix).commit(transaction, waiting)
    } catch (error) {
      this.#lastState = undefined
      throw error
    }
  }

  /** @param previousState the cached state when the request was sent. */
  #recordResponse(
    responses: readonly OpResult[],
    previousState: AtomicValueState | undefined,
  ): AtomicValueState {
    const [result] = responses
    const kv = result?.type === 'get' ? result.kvs[0] : undefined
    const receivedAtMs = this.client.clock.now()
    const state = { kv, modRevision: kv?.modRevision ?? 0, text: kv?.text(), receivedAtMs }
    // If the cached state is still the one from before the request, the response is newer. Its
    // revision can nevertheless be lower, if the store has been restored from a backup.
    const isNewer =
      previousState === this.#lastState && previousState?.modRevision !== state.modRevision
    if (isNewer) this.#lastState = undefined
    return this.#updateLastState(state)
  }

  #recordWrite(text: string, modRevision: number): AtomicValueState {
    return this.#updateLastState({
      kv: undefined,
      modRevision,
      text,
      receivedAtMs: this.client.clock.now(),
    })
  }

  /**
   * Caches the state, unless it is older than the cached one: responses can arrive out of order.
   */
  #updateLastState(state: AtomicValueState): AtomicValueState {
    if (state.modRevision === 0 || state.modRevision > (this.#lastState?.modRevision ?? 0))
      this.#lastState = state
    return this.#lastState ?? state
  }

  async #backOff(attempt: number, waiting?: WaitContext): Promise<void> {
    const { clock, random } = this.client
    await sleep(clock, computeBackoffMs(BACKOFF, attempt, 'full', random), waiting?.signal)
    waiting?.throwIfEnded()
  }
}

/**
 * Decodes a stored integer.
 *
 * @throws {ConclaveError} `invalid-value`: another program has written to the key.
 */
export function parseStoredNumber(text: string, label: string): number {
  const value = Number(text)
  if (/^-?\d+$/.test(text) && Number.isSafeInteger(value)) return value
  throw new ConclaveError(
    'invalid-value',
    `${label} must contain an integer, not '${text.slice(0, 40)}'. Another program has written to its key.`,
  )
}
