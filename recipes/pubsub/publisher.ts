/**
 * Publishes messages to a topic, and drops the oldest ones.
 *
 * Each message has its own key, so publishers do not contend. A message is put on the condition
 * that its key is missing and that the floor, the revision up to which messages have been dropped,
 * is unchanged. This makes it safe to retry a request: if the first one was applied, the second one
 * finds either the key or a different floor.
 *
 * After every `count / 20` messages, a publisher deletes the messages that exceed the retention,
 * and moves the floor in the same transaction. A topic may therefore exceed `count` by a twentieth
 * per publishing process.
 */

import { ConclaveError, compare, op } from '../../client/index.js'
import type { Known } from '../../client/internal.js'
import { applyJitter, sleep } from '../../client/internal.js'
import { isOutcomeUnknown, isTransient } from '../core/errors.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { CallMerger } from '../core/merging/call-merger.js'
import { explainNoRoom, isNoRoom, markBacklog } from '../core/no-room.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import {
  type Floor,
  formatRevision,
  parseFloor,
  parsePublishedMs,
  type TopicStore,
} from './topic-store.js'

/** Which messages a topic keeps. */
export interface Retention {
  /** How many of the newest messages to keep, from 1 to 100,000. Default: 1000. */
  readonly count?: number | undefined
  /**
   * How long to keep a message, in milliseconds, at least 1000. Default: no limit. Publishers apply
   * it using their wall clocks; a topic without publishers drops nothing.
   */
  readonly ageMs?: number | undefined
}

export const RETENTION_NAMES: Known<keyof Retention> = { count: true, ageMs: true }

const RETRY_MS = 50
/** Upper bound on deletions per transaction. etcd allows 128 operations. */
const DROP_BATCH_MAX = 100
/** Upper bound on transactions per cleanup. */
const ROUNDS_MAX = 50

/** Publishes the messages of one {@link Topic} object. */
export class Publisher {
  /** Runs one cleanup for all publishers of a client that have the same topic and retention. */
  static readonly #cleanups = new CallMerger<Publisher, Floor | undefined>(([first]) =>
    first!.#drop(),
  )
  readonly #store: TopicStore
  readonly #countMax: number
  readonly #ageMsMax: number
  #floor: Floor | undefined
  /** Highest revision of the store in any response so far. */
  #revision = 0
  /** Number of messages to publish before the next cleanup. */
  #publishesUntilDrop = 0
  #lastDropMs = Number.NEGATIVE_INFINITY
  #failureReporter: FailureReporter | undefined

  constructor(
    store: TopicStore,
    { count, ageMs }: { readonly count: number; readonly ageMs: number },
  ) {
    this.#store = store
    this.#countMax = count
    this.#ageMsMax = ageMs
  }

  /**
   * Publishes a message and returns its revision.
   *
   * @throws {ConclaveError} with `outcomeUnknown` if the message may have been published.
   */
  async publish(value: Uint8Array | string, waiting: WaitContext): Promise<number> {
    for (let isRetry = false; ; isRetry = true) {
      try {
        return await this.#publishOnce(value, waiting)
      } catch (error) {
        if (!isRetry && isNoRoom(error) && (await this.#dropForRoom(waiting))) continue
        const what = `more messages in the topic '${this.#store.name}'`
        throw explainNoRoom(error, what, 'Lower its retention.count or retention.ageMs.')
      }
    }
  }

  /** A topic without room must still drop old messages. Returns whether it may have. */
  async #dropForRoom(waiting: WaitContext): Promise<boolean> {
    const before = this.#floor?.revision
    this.#publishesUntilDrop = 0
    await this.#dropIfDue(0, waiting)
    return this.#floor?.revision !== before
  }

  async #publishOnce(value: Uint8Array | string, waiting: WaitContext): Promise<number> {
    const key = this.#store.createMessageKey()
    const { client } = this.#store
    // Revision of the store before the first request whose outcome is unknown.
    let doubtRevision: number | undefined
    // Retries use the floor of that request, so that at most one of them can be applied.
    let floor: Floor | undefined
    for (;;) {
      try {
        waiting.throwIfEnded()
        if (doubtRevision === undefined) floor = this.#floor
        floor ??= await this.#readFloor(waiting)
        const revisionBefore = this.#revision
        const result = await this.#tryPublish(key, value, floor, waiting).catch(
          (error: unknown) => {
            if (isOutcomeUnknown(error)) doubtRevision ??= revisionBefore
            waiting.throwIfEnded()
            throw error
          },
        )
        if (result.revision !== undefined) return await this.#dropIfDue(result.revision, waiting)
        // The condition on the floor failed, so earlier requests with the same floor can no longer
        // be applied. If messages from around that time were dropped, this one may have been among
        // them.
        if (doubtRevision !== undefined && result.floor.revision > doubtRevision)
          throw new MessageDroppedError()
        doubtRevision = undefined
      } catch (error) {
        const isFinal = waiting.hasEnded || client.closed || error instanceof MessageDroppedError
        if (isFinal || !isTransient(error)) throw toPublishError(error, doubtRevision !== undefined)
        await sleep(client.clock, applyJitter(RETRY_MS, 'centered', client.random), waiting.signal)
      }
    }
  }

  /** Returns the revision of the message if it was published, and the current floor. */
  async #tryPublish(
    key: string,
    value: Uint8Array | string,
    floor: Floor,
    waiting: WaitContext,
  ): Promise<{ readonly revision: number | undefined; readonly floor: Floor }> {
    const { client, floorKey } = this.#store
    const result = await markBacklog(client.txn(), this.#store.messages.prefix)
      .if(compare(floorKey).modRevision('=', floor.modRevision), compare(key).missing())
      .then(op.put(key, value))
      .else(op.get(key), op.get(floorKey))
      .commit({ signal: waiting.signal })
    this.#revision = Math.max(this.#revision, result.revision)
    if (result.succeeded) return { revision: result.revision, floor }
    const [message, floorKv] = result.responses
    this.#floor = parseFloor(floorKv.kvs[0])
    return { revision: message.kvs[0]?.createRevision, floor: this.#floor }
  }

  async #readFloor(waiting: WaitContext): Promise<Floor> {
    const { floor, revision } = await this.#store.list(1, 0, { signal: waiting.signal })
    this.#revision = Math.max(this.#revision, revision)
    this.#floor = floor
    return floor
  }

  /** Waits for the cleanup, if one is due, so that publishers cannot outrun it. */
  async #dropIfDue(revision: number, waiting: WaitContext): Promise<number> {
    const { client, name } = this.#store
    const nowMs = client.clock.now()
    const isAgeDue = nowMs - this.#lastDropMs >= this.#ageMsMax / 10
    if (--this.#publishesUntilDrop >= 0 && !isAgeDue) return revision
    this.#publishesUntilDrop = Math.floor(this.#countMax / 20)
    this.#lastDropMs = nowMs
    const key = `${this.#countMax} ${this.#ageMsMax} ${name}`
    const cleanup = Publisher.#cleanups.add(client, key, this).then(
      (floor) => {
        this.#floor = floor
      },
      (error) => this.#reportFailedCleanup(error),
    )
    // The message is published, so the call succeeds even if its time is up.
    await waiting.race(cleanup, 0).catch(() => {})
    return revision
  }

  /** Drops the messages that exceed the retention. Returns the floor, if it is known. */
  async #drop(): Promise<Floor | undefined> {
    for (let round = 0; round < ROUNDS_MAX; round++) if (!(await this.#dropBatch())) break
    return this.#floor
  }

  /** Makes the next `publish` retry the cleanup. Logs the error, unless it is transient. */
  #reportFailedCleanup(error: unknown): void {
    const { client, name } = this.#store
    this.#publishesUntilDrop = 0
    this.#floor = undefined
    if (isTransient(error)) return
    this.#failureReporter ??= new FailureReporter(client, `Dropping old messages of '${name}'`)
    this.#failureReporter.reportSingleFailure(error)
  }

  /** Drops one batch. Returns whether there may be more to drop. */
  async #dropBatch(): Promise<boolean> {
    const { client, floorKey } = this.#store
    const { kvs, count, floor } = await this.#store.list(DROP_BATCH_MAX, 0, {})
    const oldestMs = client.clock.wall() - this.#ageMsMax
    const kept = kvs.findIndex(
      ({ keyString }, i) => i >= count - this.#countMax && parsePublishedMs(keyString) >= oldestMs,
    )
    const dropped = kept < 0 ? kvs : kvs.slice(0, kept)
    const last = dropped.at(-1)
    this.#floor = floor
    if (last === undefined) return false
    const { succeeded, revision } = await client
      .txn()
      .if(compare(floorKey).modRevision('=', floor.modRevision))
      .then(
        ...dropped.map(({ key }) => op.delete(key)),
        op.put(floorKey, formatRevision(last.createRevision)),
      )
      .commit()
    this.#floor = succeeded ? { revision: last.createRevision, modRevision: revision } : undefined
    return kept < 0 || !succeeded
  }
}

/** The message may have been published, and then dropped before this could be checked. */
class MessageDroppedError extends ConclaveError {
  constructor() {
    super('compacted', 'the topic has already dropped the messages from around that time.')
  }
}

/** Marks the error as `outcome-unknown` if an earlier request may have been applied. */
function toPublishError(error: unknown, inDoubt: boolean): unknown {
  if (!inDoubt) return error
  const { message } = error as Error
  return new ConclaveError('outcome-unknown', `The message may have been published: ${message}`, {
    cause: error,
    outcomeUnknown: true,
  })
}
