/** Runs a handler for each message of a subscription, one at a time. */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import { checkNotNegative, checkOptionNames, runInCleanContext } from '../../client/internal.js'
import { Callback, type Outcome } from '../core/callbacks/callback.js'
import { FailureReporter } from '../core/failure-reporter.js'
import type { Owner } from '../core/owner.js'
import { RetainedKeys, type RetainingSession } from '../core/session/retained-keys.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import type { TopicSubscription } from './ready-subscription.js'
import type { OnRefusal, TopicMessage } from './subscription.js'
import { MISSED_MS } from './watch-subscriber.js'

/** Handles a message. The signal aborts when closing can no longer wait for it. */
export type TopicHandler<T> = (message: TopicMessage<T>, signal: AbortSignal) => unknown

/** A handler that receives the messages of a topic, from `Topic.listen`. */
export interface TopicListener extends AsyncDisposable {
  /**
   * Takes no more messages, and waits for a running handler, so do not await it there. Idempotent.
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

/** See {@link TopicListener}. */
export class Listener<T> implements TopicListener {
  readonly #client: Keyspace
  readonly #name: string
  readonly #owner: Owner | undefined
  readonly #messages: TopicSubscription<T>
  readonly #refusals: FailureReporter
  readonly #failures: FailureReporter
  /** A message needs no lease, so nothing can take it away from its handler. */
  readonly #session: RetainingSession
  #callback: Callback | undefined
  /** Undefined until the subscription is ready. */
  #running: Promise<void> | undefined
  #leaveOwner: (() => void) | undefined
  #isClosed = false

  constructor(
    { client, name }: { readonly client: Keyspace; readonly name: string },
    owner: Owner | undefined,
    subscribe: (onRefusal: OnRefusal) => TopicSubscription<T>,
  ) {
    this.#client = client
    this.#name = name
    this.#owner = owner
    this.#refusals = new FailureReporter(client, `Listening to '${name}'`)
    this.#refusals.share(owner?.problems, 'subscription', name, () => this.#isClosed)
    this.#failures = new FailureReporter(client, `A handler of the topic '${name}'`)
    const [retained, renewalEnded] = [new RetainedKeys(), new AbortController().signal]
    this.#session = { client, owner: '', alive: true, retained, renewalEnded }
    this.#messages = subscribe((error) => {
      if (this.#running === undefined) return false
      this.#refusals.reportRetry(error, RETRY_MS)
      return RETRY_MS
    })
  }

  /** Resolves when the subscription is ready, or at once if a signal closes the coordinator. */
  async start(handler: TopicHandler<T>, signal: AbortSignal | undefined): Promise<void> {
    const owner = this.#owner
    if (owner?.mayStart() === false) return
    this.#leaveOwner = owner?.add({
      listProblems: () => [this.#refusals.problem],
      drain: (drainMs) => this.close({ drainMs }),
    })
    try {
      await runInCleanContext(() => this.#messages.ready())
      this.#running = runInCleanContext(() => this.#run(handler, signal))
    } catch (error) {
      await this.close()
      if (!owner?.isClosingOnSignal) throw error
    }
  }

  async close(options: { readonly drainMs?: number | undefined } = {}): Promise<void> {
    checkOptionNames(options, { drainMs: true })
    const { drainMs = DRAIN_MS } = options
    checkNotNegative(drainMs, 'drainMs')
    this.#isClosed = true
    void this.#messages.return()
    if (this.#callback) await waitAtMost(this.#client, this.#running!, drainMs)
    const text = `The listener of '${this.#name}' is closing. Return from its handler.`
    this.#callback?.abort('closing', new ConclaveError('closed', text))
    await this.#running
    this.#leaveOwner?.()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #run(handler: TopicHandler<T>, signal: AbortSignal | undefined): Promise<void> {
    try {
      for await (const message of this.#messages)
        if (this.#isClosed || signal?.aborted) break
        else await this.#handle(message, handler)
    } catch {
      // The signal has aborted, or the client is closed. The subscription retries all other failures.
    }
    this.#isClosed = true
    this.#leaveOwner?.()
  }

  async #handle(message: TopicMessage<T>, handler: TopicHandler<T>): Promise<void> {
    const [name, { clock }, owner] = [this.#name, this.#client, this.#owner]
    const callback = new Callback(this.#session, name, { kind: 'message', name }, { owner })
    this.#callback = callback
    const { thrown } = await new Promise<Outcome>((onEnd) => {
      callback.start(() => handler(message, callback.signal), onEnd)
    })
    callback.end()
    this.#callback = undefined
    if (thrown === undefined || callback.stop !== undefined) return
    const untilMs = clock.now() + MISSED_MS
    const lasts = () => !this.#isClosed && clock.now() < untilMs
    this.#failures.reportSingleFailure(thrown.error)
    owner?.problems.add('subscription', name, thrown.error, lasts)
  }
}
