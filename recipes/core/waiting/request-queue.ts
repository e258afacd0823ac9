/**
 * Queues calls that wait for the same thing, such as permits, so that one request to the cluster
 * can serve many of them, in order.
 *
 * A busy process therefore sends one request at a time, and its requests do not conflict with each
 * other. A caller that stops waiting leaves the queue; if its request was already sent, its outcome
 * is unknown.
 */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import { createOutcomeUnknownError } from '../errors.js'
import type { Limits } from './limits.js'
import { runWait, type WaitSubject } from './wait-context.js'

/** One queued request. */
export interface PendingRequest<Request, Grant> {
  readonly request: Request
  /** Whether the caller has its result or its error. */
  isSettled: boolean
  /** Marks the request as sent. If the caller stops waiting after that, the outcome is unknown. */
  markSent(): void
  /** Records that the sent request has changed nothing. It does not return to the queue. */
  markUnapplied(): void
  grant(grant: Grant): void
  reject(error: unknown): void
}

/** How a {@link RequestQueue} behaves. */
export interface RequestQueueOptions extends Partial<WaitSubject> {
  /** Upper bound on queued requests. Default: 100,000. */
  readonly sizeMax?: number
}

const SIZE_MAX = 100_000

/** Queue of the calls that wait for one object, such as a rate limiter. */
export class RequestQueue<Request, Grant> {
  readonly #client: Keyspace
  readonly #label: string
  readonly #sizeMax: number
  readonly #info: WaitSubject
  readonly #pendingRequests = new Set<PendingRequest<Request, Grant>>()

  /** @param label subject of error messages, such as "The counter 'a'". */
  constructor(client: Keyspace, label: string, options: RequestQueueOptions = {}) {
    const { sizeMax = SIZE_MAX, ...info } = options
    this.#client = client
    this.#label = label
    this.#sizeMax = sizeMax
    this.#info = { label, ...info }
  }

  /** Number of queued requests. */
  get size(): number {
    return this.#pendingRequests.size
  }

  /** The oldest request. */
  get first(): PendingRequest<Request, Grant> | undefined {
    return this.#pendingRequests.values().next().value
  }

  /** All queued requests, oldest first. */
  list(): PendingRequest<Request, Grant>[] {
    return [...this.#pendingRequests]
  }

  /** Iterates over the queued requests, oldest first. */
  [Symbol.iterator](): Iterator<PendingRequest<Request, Grant>> {
    return this.#pendingRequests.values()
  }

  /** Rejects all queued requests. */
  rejectAll(error: unknown): void {
    for (const pending of this.list()) pending.reject(error)
  }

  /**
   * Queues a request and waits until it is granted.
   *
   * @throws {ConclaveError} `too-many-requests`: the queue is full; `cancelled`,
   *   `deadline-exceeded`; or the error passed to `reject`.
   */
  enqueue(request: Request, limits: Limits, confirm?: WaitSubject['confirm']): Promise<Grant> {
    return runWait(
      this.#client,
      confirm ? { ...this.#info, confirm } : this.#info,
      limits,
      async (waiting) => {
        waiting.throwIfEnded()
        if (this.size >= this.#sizeMax)
          throw new ConclaveError(
            'too-many-requests',
            `${this.#label} already has ${this.#sizeMax} calls waiting in this process, which is the limit.`,
          )
        return this.#waitForGrant(request, waiting.signal)
      },
    )
  }

  #waitForGrant(request: Request, signal: AbortSignal): Promise<Grant> {
    return new Promise((resolve, reject) => {
      let isSent = false
      const onAbort = () =>
        pending.reject(isSent ? createOutcomeUnknownError(signal.reason) : signal.reason)
      const leave = () => {
        pending.isSettled = true
        this.#pendingRequests.delete(pending)
        signal.removeEventListener('abort', onAbort)
      }
      const pending: PendingRequest<Request, Grant> = {
        request,
        isSettled: false,
        markSent: () => {
          isSent = true
          this.#pendingRequests.delete(pending)
        },
        markUnapplied: () => {
          isSent = false
        },
        grant: (grant) => {
          leave()
          resolve(grant)
        },
        reject: (error) => {
          leave()
          reject(error)
        },
      }
      this.#pendingRequests.add(pending)
      signal.addEventListener('abort', onAbort, { once: true })
    })
  }
}
