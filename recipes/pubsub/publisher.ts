/**
 * Publishes messages to a topic.
 *
 * Each message has its own key, so publishers do not contend. A message is put on the condition
 * that its key is missing and that the floor, the revision up to which messages have been dropped,
 * has not passed a revision from before the request. This makes it safe to retry a request: if the
 * first one was applied, the second one finds either the key or a higher floor.
 *
 * The calls of a client go in rounds (write-line.ts). Within a round, the first request for a message
 * also requires that the previous message exists, and a retry waits for all earlier calls. So no
 * message overtakes another, whichever request fails or is delayed.
 */

import { type Compare, ConclaveError, compare, op } from '../../client/index.js'
import { applyJitter, ClientMap, sleep } from '../../client/internal.js'
import { DifferingOptions } from '../core/checks/differing-options.js'
import { hasCode, isOutcomeUnknown, isTransient } from '../core/errors.js'
import { explainNoRoom, isBacklogTooLarge, markBacklog } from '../core/no-room.js'
import { findTurn } from '../core/outage/write-line.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import type { Cleaner } from './cleaner.js'
import { findPendingStarts } from './ready-subscription.js'
import type { RetentionRule } from './retention.js'
import { type Floor, parseFloor, type TopicStore } from './topic-store.js'

const RETRY_MS = 50
/**
 * If the floor passes a publisher this often in one call, the topic drops its messages within a
 * round trip. The next request then has no condition on the floor, and cannot be retried.
 */
const PASSES_MAX = 2
/** Upper bound on the pending calls of one client for one topic. */
const PENDING_CALLS_MAX = 100_000

/** The pending calls of one client for one topic. */
interface PendingCalls {
  count: number
  /** How many of them are in a round. */
  sentCount: number
  /** The newest key among those. */
  lastKey: string
  /** Serves all calls with its retention, so that they share the floor and the cleanups. */
  readonly publisher: Publisher
}

const pendingCalls = new ClientMap<PendingCalls>()

const retentions = new DifferingOptions(
  'topic',
  'The shorter one drops the messages of both. Pass the same retention everywhere.',
)

interface Message {
  readonly key: string
  readonly value: Uint8Array | string
  /** The message that must exist first. Undefined once all earlier calls have ended. */
  previousKey: string | undefined
}

/** Publishes the messages of one {@link Topic} object. */
export class Publisher {
  readonly #store: TopicStore
  readonly #cleaner: Cleaner
  /** Describes the retention, if there is one. */
  readonly #retention: string | undefined
  #floor: Floor | undefined
  /** Revision of the store in the last response. */
  #revision = 0

  constructor(store: TopicStore, rule: RetentionRule | undefined, cleaner: Cleaner) {
    this.#store = store
    this.#cleaner = cleaner
    this.#retention = rule && `the retention { count: ${rule.count}, ageMs: ${rule.ageMs} }`
  }

  /**
   * Publishes a message and returns its revision.
   *
   * @param turn resolves when the call's round starts.
   * @throws {ConclaveError} with `outcomeUnknown` if the message may have been published.
   */
  async publish(
    value: Uint8Array | string,
    waiting: WaitContext,
    turn: Promise<void>,
  ): Promise<number> {
    const { client, name } = this.#store
    const calls =
      pendingCalls.get(client, name) ??
      pendingCalls.set(client, name, { count: 0, sentCount: 0, lastKey: '', publisher: this })
    if (calls.count >= PENDING_CALLS_MAX) {
      const text = `${PENDING_CALLS_MAX} messages for the topic '${name}' have not been published yet. Await publish() before you add more.`
      throw new ConclaveError('too-many-requests', text)
    }
    if (this.#retention !== undefined) retentions.record(client, name, this.#retention)
    calls.count++
    const starts = findPendingStarts(this.#store)
    let message: Message | undefined
    try {
      await turn
      waiting.throwIfEnded()
      const previousKey = calls.sentCount++ > 0 ? calls.lastKey : undefined
      calls.lastKey = this.#store.createMessageKey(Buffer.byteLength(value))
      message = { key: calls.lastKey, value, previousKey }
      if (starts !== undefined) await waiting.race(starts, 0)
      const publisher = calls.publisher.#retention === this.#retention ? calls.publisher : this
      return await publisher.#publishWithRoom(message, waiting)
    } finally {
      if (message !== undefined) calls.sentCount--
      if (--calls.count === 0) pendingCalls.delete(client, name)
    }
  }

  async #publishWithRoom(message: Message, waiting: WaitContext): Promise<number> {
    for (let isRetry = false; ; isRetry = true) {
      try {
        return await this.#publishOnce(message, waiting)
      } catch (error) {
        // Only new messages cause cleanups, so a topic without room would otherwise never shrink.
        if (hasCode(error, 'no-space') && !isRetry) {
          const freeing = this.#cleaner.makeRoom(isBacklogTooLarge(error))
          if (await waiting.race(freeing, 0).catch(() => false)) continue
        }
        const what = `more messages in the topic '${this.#store.name}'`
        const remedy = "Lower its retention, or forget the cursors that 'conclave doctor' names."
        throw explainNoRoom(error, what, remedy)
      }
    }
  }

  async #publishOnce(message: Message, waiting: WaitContext): Promise<number> {
    const { client } = this.#store
    // Whether a request has an unknown outcome. Retries then use the same condition, so that at
    // most one of them can be applied.
    let isInDoubt = false
    let conditions: Compare[] = []
    let revisionBefore = 0
    let passes = 0
    for (;;) {
      try {
        waiting.throwIfEnded()
        if (!isInDoubt) {
          const floor = this.#floor ?? (await this.#readFloor(waiting))
          revisionBefore = this.#revision
          conditions = passes < PASSES_MAX ? [this.#store.isFloorAtMost(revisionBefore, floor)] : []
        } else if (conditions.length === 0) throw new MessageDroppedError()
        const result = await this.#tryPublish(message, conditions, waiting).catch(
          (error: unknown) => {
            if (isOutcomeUnknown(error)) isInDoubt = true
            waiting.throwIfEnded()
            throw error
          },
        )
        if (typeof result === 'number') {
          if (this.#cleaner.recordMessage(result, Buffer.byteLength(message.value)))
            await this.#clean(waiting)
          return result
        }
        // A retry fails only for its condition on the floor, so earlier requests can no longer be
        // applied. If messages from around that time were dropped, this one may have been among
        // them.
        if (result.revision > revisionBefore) {
          if (isInDoubt) throw new MessageDroppedError()
          passes++
        }
        isInDoubt = false
      } catch (error) {
        const isFinal = waiting.hasEnded || client.closed || error instanceof MessageDroppedError
        if (isFinal || !isTransient(error)) throw toPublishError(error, isInDoubt)
        await sleep(client.clock, applyJitter(RETRY_MS, 'centered', client.random), waiting.signal)
      }
      await findTurn(waiting)?.waitUntilFirst()
      message.previousKey = undefined
    }
  }

  /** Returns the revision of the message if it was published, or else the current floor. */
  async #tryPublish(
    { key, value, previousKey }: Message,
    conditions: readonly Compare[],
    waiting: WaitContext,
  ): Promise<number | Floor> {
    const { client, floorKey } = this.#store
    const order = previousKey === undefined ? [] : [compare(previousKey).exists()]
    const result = await markBacklog(client.txn(), this.#store.messages.prefix)
      .if(...conditions, ...order, compare(key).missing())
      .then(op.put(key, value))
      .else(op.get(key), op.get(floorKey))
      .commit({ signal: waiting.signal })
    this.#revision = result.revision
    if (result.succeeded) return result.revision
    const [message, floorKv] = result.responses
    this.#floor = parseFloor(floorKv.kvs[0])
    return message.kvs[0]?.createRevision ?? this.#floor
  }

  async #readFloor(waiting: WaitContext): Promise<Floor> {
    const { floor, revision } = await this.#store.list(1, 0, { signal: waiting.signal })
    this.#revision = revision
    this.#floor = floor
    return floor
  }

  /** Waits for this publisher's own cleanup, so that it cannot outrun it. */
  async #clean(waiting: WaitContext): Promise<void> {
    const cleanup = this.#cleaner.clean().then((floor) => {
      this.#floor = floor ?? this.#floor
    })
    // The message is published, so the call succeeds even if its time is up.
    await waiting.race(cleanup, 0).catch(() => {})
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
