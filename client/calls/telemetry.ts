/**
 * A client's metrics, and notices on Node's diagnostics channels. A notice is created only if its
 * channel has subscribers.
 *
 * | channel | messages |
 * | --- | --- |
 * | `tracing:conclave:call:*` | {@link CallTrace} |
 * | `conclave:watch` | {@link WatchNotice} |
 * | `conclave:keepalive` | {@link KeepAliveNotice} |
 * | `conclave:connection` | {@link ConnectionNotice} |
 */

import { ConclaveError, type ErrorCode } from '../errors.js'
import { noticeChannel } from '../host/runtime/channels.js'

/** Published on `conclave:watch`. */
export type WatchNotice =
  | {
      /** `resumed`: after a broken stream, or when a slow reader has caught up. */
      readonly type: 'opened' | 'resumed'
      /**
       * First revision whose events are reported; 0 if the watch reports only changes made after it
       * was opened.
       */
      readonly startRevision: number
    }
  | { readonly type: 'events'; readonly count: number; readonly revision: number }
  | { readonly type: 'failed'; readonly code: ErrorCode }

/** Published on `conclave:keepalive`. */
export type KeepAliveNotice =
  | { readonly type: 'renewed'; readonly lease: bigint; readonly ttlSeconds: number }
  | { readonly type: 'lost'; readonly lease: bigint; readonly code: ErrorCode }

/** Published on `conclave:connection`. */
export type ConnectionNotice =
  | {
      /** An endpoint has failed. */
      readonly type: 'failed'
      readonly endpoint: string
      readonly reason: string
    }
  | {
      /** The client has switched to another endpoint. */
      readonly type: 'failed-over'
      readonly from: string
      readonly endpoint: string
    }
  | { readonly type: 'stream-broke'; readonly endpoint: string; readonly reason: string }
  | { readonly type: 'pipeline-opened'; readonly endpoint: string }

/** Metrics for one method. */
export interface MethodMetrics {
  /** Calls in progress. */
  readonly open: number
  readonly succeeded: number
  /** Failed calls by error code. */
  readonly failed: Readonly<Partial<Record<ErrorCode, number>>>
}

/** Metrics collected since a client was created. All of them are counters, except `open`. */
export interface ClientMetrics {
  /** Keyed by method, such as `KV/Put`. Methods that were never called are absent. */
  readonly calls: Readonly<Record<string, MethodMetrics>>
  /** Attempts beyond the first. */
  readonly retries: number
  /** Endpoint failures. Calls that fail at the same time count as one failure. */
  readonly endpointFailures: number
  /** Switches to another endpoint. */
  readonly failovers: number
  readonly watch: {
    /** Watches that a server has confirmed for the first time. */
    readonly opened: number
    /** How often a watch was resumed after a broken stream, or when a slow reader had caught up. */
    readonly resumed: number
    readonly events: number
    /** Watches that a server has cancelled or that have failed permanently. */
    readonly failed: number
  }
  readonly leases: {
    /** Acknowledged renewals. */
    readonly renewed: number
    readonly lost: number
  }
  readonly pipeline: {
    /**
     * Pipeline streams that a member has accepted: the first one, one for each new session, and one
     * after each broken stream.
     */
    readonly opened: number
    /** Messages sent that contained calls. */
    readonly batches: number
    /** Calls in these messages, including calls that were sent again. */
    readonly calls: number
    /** Calls that were sent again because their stream broke. */
    readonly resent: number
  }
}

const watchChannel = noticeChannel<WatchNotice>('conclave:watch')
const keepAliveChannel = noticeChannel<KeepAliveNotice>('conclave:keepalive')
const connectionChannel = noticeChannel<ConnectionNotice>('conclave:connection')

/** Collects a client's metrics, and publishes its notices. */
export class Telemetry {
  readonly #methods = new Map<string, MethodCounter>()
  #retries = 0
  #endpointFailures = 0
  #failovers = 0
  readonly #watch = { opened: 0, resumed: 0, events: 0, failed: 0 }
  readonly #leases = { renewed: 0, lost: 0 }
  readonly #pipeline = { opened: 0, batches: 0, calls: 0, resent: 0 }

  /** Returns a copy of all metrics. */
  metrics(): ClientMetrics {
    const calls = [...this.#methods.values()].map((one) => [one.name, one.metrics()] as const)
    return {
      calls: Object.fromEntries(calls),
      retries: this.#retries,
      endpointFailures: this.#endpointFailures,
      failovers: this.#failovers,
      watch: { ...this.#watch },
      leases: { ...this.#leases },
      pipeline: { ...this.#pipeline },
    }
  }

  /** Returns the counter for a method, given its gRPC path. */
  counterFor(path: string): MethodCounter {
    let counter = this.#methods.get(path)
    if (counter === undefined) {
      counter = new MethodCounter(path)
      this.#methods.set(path, counter)
    }
    return counter
  }

  /** Records that a call is being retried. */
  recordRetry(): void {
    this.#retries++
  }

  recordEndpointFailure(endpoint: string, reason: string): void {
    this.#endpointFailures++
    if (connectionChannel.hasSubscribers)
      connectionChannel.publish({ type: 'failed', endpoint, reason })
  }

  recordFailover(from: string, endpoint: string): void {
    this.#failovers++
    if (connectionChannel.hasSubscribers)
      connectionChannel.publish({ type: 'failed-over', from, endpoint })
  }

  /** Records that a shared stream broke. */
  recordStreamBreak(endpoint: string, reason: string): void {
    if (connectionChannel.hasSubscribers)
      connectionChannel.publish({ type: 'stream-broke', endpoint, reason })
  }

  recordWatchStart(type: 'opened' | 'resumed', startRevision: number): void {
    this.#watch[type]++
    if (watchChannel.hasSubscribers) watchChannel.publish({ type, startRevision })
  }

  recordWatchEvents(count: number, revision: number): void {
    this.#watch.events += count
    if (watchChannel.hasSubscribers) watchChannel.publish({ type: 'events', count, revision })
  }

  /** Records a failed watch. Ignores `closed`, since closing the client ends every watch. */
  recordWatchFailure(code: ErrorCode): void {
    if (code === 'closed') return
    this.#watch.failed++
    if (watchChannel.hasSubscribers) watchChannel.publish({ type: 'failed', code })
  }

  recordLeaseRenewal(lease: bigint, ttlSeconds: number): void {
    this.#leases.renewed++
    if (keepAliveChannel.hasSubscribers)
      keepAliveChannel.publish({ type: 'renewed', lease, ttlSeconds })
  }

  /** Records a lost lease. Ignores `closed`, since closing the client ends every renewal. */
  recordLeaseLoss(lease: bigint, code: ErrorCode): void {
    if (code === 'closed') return
    this.#leases.lost++
    if (keepAliveChannel.hasSubscribers) keepAliveChannel.publish({ type: 'lost', lease, code })
  }

  /** Records that a member has accepted a pipeline stream. */
  recordPipelineOpen(endpoint: string): void {
    this.#pipeline.opened++
    if (connectionChannel.hasSubscribers)
      connectionChannel.publish({ type: 'pipeline-opened', endpoint })
  }

  /**
   * Records a message with calls on the pipeline.
   *
   * @param resent how many of the calls had been sent before.
   */
  recordPipelineBatch(calls: number, resent: number): void {
    this.#pipeline.batches++
    this.#pipeline.calls += calls
    this.#pipeline.resent += resent
  }
}

/** Counts the calls to a method. */
export class MethodCounter {
  /** Service and method, such as `KV/Put`. */
  readonly name: string
  /** Calls in progress. */
  open = 0
  #succeeded = 0
  readonly #failed = new Map<ErrorCode, number>()

  constructor(path: string) {
    this.name = path.slice(path.lastIndexOf('.') + 1)
  }

  /**
   * Counts a success, and returns the result. An arrow function, so that it can be passed to `then`
   * directly.
   */
  readonly recordSuccess = <Result>(result: Result): Result => {
    this.recordEnd(undefined)
    return result
  }

  /** Counts a failure, and throws it. */
  readonly recordFailure = (error: unknown): never => {
    this.recordEnd(ConclaveError.from(error).code)
    throw error
  }

  /** Records that a call has succeeded, or failed with `code`. */
  recordEnd(code: ErrorCode | undefined): void {
    this.open--
    if (code === undefined) this.#succeeded++
    else this.#failed.set(code, (this.#failed.get(code) ?? 0) + 1)
  }

  metrics(): MethodMetrics {
    return {
      open: this.open,
      succeeded: this.#succeeded,
      failed: Object.fromEntries(this.#failed),
    }
  }
}
