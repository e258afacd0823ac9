/** Runs a handler for each message of a subscription, one at a time, and moves its cursor. */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import {
  checkNotNegative,
  checkOptions,
  computeBackoffMs,
  getDelayClock,
  messageOf,
  runInCleanContext,
  sleep,
} from '../../client/internal.js'
import { Callback, type Outcome, STOP_TIMEOUT_MS } from '../core/callbacks/callback.js'
import { isTransient } from '../core/errors.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { LimitedLog } from '../core/limited-log.js'
import { onAbort } from '../core/retry/abort.js'
import type { Scope } from '../core/scope/scope.js'
import { RetainedKeys, type RetainingSession } from '../core/session/retained-keys.js'
import type { WaitOptions } from '../core/waiting/limits.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import { isUnrecoverable } from '../queue/errors.js'
import type { TopicSubscription } from './ready-subscription.js'
import type { MissedMessages, OnRefusal, TopicMessage } from './subscription.js'
import { MISSED_MS } from './watch-subscriber.js'

/** Handles a message. The signal aborts when closing can no longer wait for it. */
export type TopicHandler<T> = (message: TopicMessage<T>, signal: AbortSignal) => unknown

/** A handler that receives the messages of a topic, from `Topic.listen`. */
export interface TopicListener extends AsyncDisposable {
  /**
   * Takes no more messages, and waits for a running handler and its acknowledgement, so do not await
   * it there. Idempotent.
   *
   * @param options.drainMs how long the handler may go on, in milliseconds. Its signal then aborts,
   *   and it has 5 s to return. Default: 10,000.
   * @throws {ConclaveError} `invalid-argument`.
   */
  close(options?: { readonly drainMs?: number | undefined }): Promise<void>
}

/** Delay before a subscription that the cluster has refused tries again, in milliseconds. */
const RETRY_MS = 1_000
const DRAIN_MS = 10_000
/** Delays before a message is handled again. */
const BACKOFF = { minMs: 100, maxMs: 5_000 }

/** The part of a `TopicCursor` that a listener needs. */
interface Cursor {
  readonly isForgotten: boolean
  ack(message: { readonly revision: number }, options: WaitOptions): Promise<void>
}

/** See {@link TopicListener}. */
export class Listener<T> implements TopicListener {
  readonly #client: Keyspace
  readonly #name: string
  readonly #scope: Scope
  readonly #cursor: Cursor | undefined
  readonly #refusals: FailureReporter
  readonly #failures: FailureReporter
  readonly #skips: LimitedLog
  /** A message needs no lease, so nothing can take it away from its handler. */
  readonly #session: RetainingSession
  /** Aborts when the listener takes no more messages. */
  readonly #closing = new AbortController()
  #messages: TopicSubscription<T> | undefined
  /** The gap before a message that was skipped. */
  #missed: MissedMessages | undefined
  #callback: Callback | undefined
  /** Undefined until the subscription is ready. */
  #running: Promise<void> | undefined
  #leaveParent: (() => void) | undefined

  constructor(scope: Scope, cursor: Cursor | undefined) {
    const { client, name } = scope
    this.#client = client
    this.#name = name
    this.#scope = scope
    this.#cursor = cursor
    const isClosed = () => this.#isClosed
    this.#refusals = scope.createReporter('subscription', `Listening to '${name}'`, isClosed)
    this.#failures = new FailureReporter(client, `A handler of the topic '${name}'`)
    this.#skips = new LimitedLog(client)
    const [retained, renewalEnded] = [new RetainedKeys(), new AbortController().signal]
    this.#session = { client, owner: '', alive: true, retained, renewalEnded }
  }

  /** Resolves when the subscription is ready, or at once if a signal closes the coordinator. */
  async start(
    subscribe: (onRefusal: OnRefusal) => TopicSubscription<T>,
    handler: TopicHandler<T>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    if (!this.#scope.mayStart()) return
    this.#leaveParent = this.#scope.join({
      listProblems: () => [this.#refusals.problem],
      drain: (drainMs) => this.close({ drainMs }),
    })
    const onRefusal: OnRefusal = (error) => {
      if (this.#running === undefined) return false
      this.#refusals.reportRetry(error, RETRY_MS)
      return RETRY_MS
    }
    try {
      const messages = runInCleanContext(() => subscribe(onRefusal))
      this.#messages = messages
      await messages.ready()
      this.#running = runInCleanContext(() => this.#run(messages, handler, signal))
    } catch (error) {
      await this.close()
      if (!this.#scope.parent?.isClosingOnSignal) throw error
    }
  }

  async close(options: { readonly drainMs?: number | undefined } = {}): Promise<void> {
    checkOptions(options, { drainMs: true })
    const { drainMs = DRAIN_MS } = options
    checkNotNegative(drainMs, 'drainMs')
    this.#closing.abort()
    void this.#messages?.return()
    if (this.#callback) await waitAtMost(this.#client, this.#running!, drainMs)
    const text = `The listener of '${this.#name}' is closing. Return from its handler.`
    this.#callback?.abort('closing', new ConclaveError('closed', text))
    await this.#running
    this.#leaveParent?.()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted || this.#client.closed
  }

  async #run(
    messages: TopicSubscription<T>,
    handler: TopicHandler<T>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const leaveSignal = signal && onAbort(signal, () => this.#closing.abort())
    try {
      for await (const message of messages)
        if (this.#isClosed) break
        else if (this.#cursor === undefined) await this.#handle(message, handler)
        else if (await this.#finish(message, handler)) await this.#ack(this.#cursor, message)
    } catch {
      // The signal has aborted, or the client is closed. The subscription retries all other failures.
    }
    this.#closing.abort()
    leaveSignal?.()
    this.#leaveParent?.()
  }

  /** Repeats a message until it is handled or skipped. Returns false if the listener closes before. */
  async #finish(received: TopicMessage<T>, handler: TopicHandler<T>): Promise<boolean> {
    const { clock, random } = this.#client
    const message = this.#missed ? received.afterGap(this.#missed) : received
    try {
      void message.value
    } catch (error) {
      this.#missed = message.missed
      this.#reportSkip(message, error)
      return true
    }
    this.#missed = undefined
    for (let retries = 0; !this.#isClosed; retries++) {
      const outcome = await this.#handle(message, handler)
      if (outcome === undefined) return false
      if (outcome.thrown === undefined || isUnrecoverable(outcome.thrown.error)) return true
      const delayMs = computeBackoffMs(BACKOFF, retries, 'half', random)
      await sleep(getDelayClock(clock), delayMs, this.#closing.signal)
    }
    return false
  }

  /** Calls the handler once, and reports its error. Returns undefined if its signal has aborted. */
  async #handle(message: TopicMessage<T>, handler: TopicHandler<T>): Promise<Outcome | undefined> {
    const name = this.#name
    const callback = new Callback(this.#scope, this.#session, name, { kind: 'message', name })
    this.#callback = callback
    const outcome = await new Promise<Outcome>((onEnd) => {
      callback.start(() => handler(message, callback.signal), onEnd)
    })
    const isAborted = callback.stop !== undefined || callback.state === 'abandoned'
    callback.end()
    this.#callback = undefined
    if (isAborted) return undefined
    const { thrown } = outcome
    if (thrown && this.#cursor && isUnrecoverable(thrown.error))
      this.#reportSkip(message, thrown.error)
    else if (thrown) this.#report(this.#failures, thrown.error)
    return outcome
  }

  /** Waits through an outage, so that a crash repeats at most one message. */
  async #ack(cursor: Cursor, message: TopicMessage<T>): Promise<void> {
    do {
      if (cursor.isForgotten) return
      try {
        return await cursor.ack(message, { timeoutMs: STOP_TIMEOUT_MS })
      } catch (error) {
        // The next acknowledgement covers this message too.
        if (!isTransient(error)) return this.#report(this.#refusals, error)
      }
    } while (!this.#isClosed)
  }

  /** Each message gets its own line in the log, since nothing else shows that it was not handled. */
  #reportSkip({ revision }: TopicMessage<T>, error: unknown): void {
    const text = `A handler of the topic '${this.#name}' failed, so the message at revision ${revision} is skipped: ${messageOf(error)}`
    this.#skips.warn('message-skipped', `${revision}`, text)
    this.#addProblem(error)
  }

  #report(reporter: FailureReporter, error: unknown): void {
    reporter.reportSingleFailure(error)
    this.#addProblem(error)
  }

  #addProblem(error: unknown): void {
    const { clock } = this.#client
    const untilMs = clock.now() + MISSED_MS
    const lasts = () => !this.#isClosed && clock.now() < untilMs
    this.#scope.report('subscription', error, lasts)
  }
}
