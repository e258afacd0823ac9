/**
 * Reports failures of background work to a recipe's listeners, or to the client's log if there are
 * none.
 *
 * An outage is logged once per client, however many recipes it affects.
 */

import { ConclaveError, type Keyspace, type Reconnected, type Timer } from '../../client/index.js'
import {
  getRunningClock,
  measureBlockedMs,
  messageOf,
  readProperty,
  type TypedEvents,
  toError,
} from '../../client/internal.js'
import { isTransient } from './errors.js'
import { formatFailure, recordFailure } from './failure-record.js'
import { LimitedLog } from './limited-log.js'

/**
 * How long a transient failure must last before it is logged, in milliseconds. Longer than the
 * cluster takes to elect a leader.
 */
const LOG_DELAY_MS = 4_000
/** A retry that has not failed within this time counts as a success, in milliseconds. */
const RETRY_PROVEN_MS = 1_000

/** Receives failures and recoveries. */
export interface FailureListener {
  /** Returns whether the program listens for failures. If not, they are logged. */
  onFailure(error: Error): boolean
  onRecovered?(event: Reconnected): void
}

/** Events of a recipe whose background work is retried. */
export interface RecoveryEvents {
  /** The cluster has responded again after an `error`, and the failed work has succeeded. */
  readonly reconnected: Reconnected
}

/** Names of `error` and of the {@link RecoveryEvents}. */
export const FAILURE_EVENTS = { error: true, reconnected: true } as const

/** Returns a listener that emits `error` and the {@link RecoveryEvents}. */
export function createEmittingListener(
  events: Pick<TypedEvents<RecoveryEvents & { readonly error: Error }>, 'emit' | 'has'>,
): FailureListener {
  return {
    onFailure: (error) => {
      events.emit('error', error)
      return events.has('error')
    },
    onRecovered: (event) => events.emit('reconnected', event),
  }
}

/** Tracks the failures of one piece of background work. */
export class FailureReporter {
  /** Called with each failure that is no outage. */
  onRefusal: ((error: Error) => void) | undefined
  readonly #client: Keyspace
  readonly #label: string
  readonly #listeners = new Set<FailureListener>()
  /** The last failure, until the work recovers. */
  #error: Error | undefined
  #failedSinceMs = 0
  #limitedLog: LimitedLog | undefined
  /** Whether the current failure has been logged. */
  #isLogged = false
  #timer: Timer | undefined
  /** The last refusal, and until when it counts as a problem, on the monotonic clock. */
  #refusal: { readonly error: Error; readonly untilMs: number } | undefined

  /** @param label subject of the log lines, such as "The leader selector 'a'". */
  constructor(client: Keyspace, label: string, listener?: FailureListener) {
    this.#client = client
    this.#label = label
    if (listener !== undefined) this.#listeners.add(listener)
  }

  /** The last failure, if the work has not recovered from it yet. */
  get currentError(): Error | undefined {
    return this.#error
  }

  /** Why the work is not being done although the cluster responds. Undefined if it is. */
  get problem(): string | undefined {
    const refusal = this.#refusal
    const error =
      refusal && refusal.untilMs > this.#client.clock.now() ? refusal.error : this.#error
    if (error === undefined || isTransient(error)) return undefined
    return `${this.#label} failed: ${describeReason(error)}`
  }

  /** Adds a listener, and reports the current failure to it. Returns a function that removes it. */
  addListener(listener: FailureListener): () => void {
    this.#listeners.add(listener)
    if (this.#error !== undefined) listener.onFailure(this.#error)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Reports that the work failed and will be retried. Call {@link reportRecovery} when it succeeds.
   *
   * @param sinceMs start of the failed attempt, on the client's monotonic clock. Default: now.
   */
  reportFailure(error: Error, sinceMs = this.#client.clock.now()): void {
    if (this.#error === undefined) this.#failedSinceMs = sinceMs
    this.#error = error
    if (this.#notifyListeners(error)) return
    const connection = getConnectionReporter(this.#client)
    if (!isTransient(error)) this.#isLogged = this.#log(error) || this.#isLogged
    else if (connection !== this) connection.reportFailure(error, this.#failedSinceMs)
    else if (this.#failingMs >= LOG_DELAY_MS) this.#isLogged = this.#log(error) || this.#isLogged
  }

  /** For how long the work has failed while the event loop ran, in milliseconds. */
  get #failingMs(): number {
    const { clock } = this.#client
    return clock.now() - this.#failedSinceMs - measureBlockedMs(clock, this.#failedSinceMs)
  }

  /**
   * Reports a lost connection, which the client restores by itself. It counts as a failure if the
   * work has not recovered after 4 s.
   */
  reportDisconnect(error: Error): void {
    const { clock } = this.#client
    const sinceMs = clock.now()
    this.#timer ??= getRunningClock(clock).after(LOG_DELAY_MS, () =>
      this.reportFailure(error, sinceMs),
    )
  }

  /** Reports that the work succeeded. Does nothing if it had not failed. */
  reportRecovery(): void {
    this.close()
    if (this.#error === undefined) return
    const isOutage = isTransient(this.#error)
    const afterMs = this.#client.clock.now() - this.#failedSinceMs
    this.#error = undefined
    for (const listener of this.#listeners) listener.onRecovered?.({ afterMs })
    const connection = getConnectionReporter(this.#client)
    if (isOutage && connection !== this) connection.reportRecovery()
    if (this.#isLogged)
      this.#client.log?.warn(`${this.#label} recovered after ${Math.round(afterMs / 1000)} s.`)
    this.#isLogged = false
  }

  /** Reports a failure that does not stop the work, such as one failed callback. */
  reportSingleFailure(thrown: unknown): void {
    if (!this.#notifyListeners(thrown)) this.#log(toError(thrown))
  }

  /**
   * Reports a failure of work that has no moment of success, since it waits: for an item, an election
   * or a change. It is a {@link problem} until the retry has run for a second.
   *
   * @param delayMs time until the retry; infinite if the work has stopped.
   */
  reportRetry(thrown: unknown, delayMs: number): void {
    const untilMs = this.#client.clock.now() + delayMs + RETRY_PROVEN_MS
    if (!isTransient(thrown) && untilMs > (this.#refusal?.untilMs ?? 0))
      this.#refusal = { error: toError(thrown), untilMs }
    this.reportSingleFailure(thrown)
  }

  /** Cancels a pending {@link reportDisconnect}. Idempotent. */
  close(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #notifyListeners(thrown: unknown): boolean {
    if (!isTransient(thrown)) this.onRefusal?.(thrown as Error)
    return [...this.#listeners]
      .map((listener) => listener.onFailure(thrown as Error))
      .includes(true)
  }

  /**
   * Logs a failure. Returns false if the same problem was logged recently, or the client is closed.
   */
  #log(error: Error): boolean {
    const code = messageOf(readProperty(error, 'code') ?? readProperty(error, 'name'))
    // One outage causes errors with several codes.
    const problem = isTransient(error) ? 'outage' : code
    this.#limitedLog ??= new LimitedLog(this.#client)
    return this.#limitedLog.warn(
      code,
      '',
      `${this.#label} failed: ${describeReason(error)}`,
      problem,
    )
  }
}

/**
 * Creates a reporter for a caller that emits its failures as events itself. They are logged if
 * `hasListener` returns false.
 */
export function createFailureReporter(
  client: Keyspace,
  label: string,
  hasListener: () => boolean,
): FailureReporter {
  return new FailureReporter(client, label, { onFailure: hasListener })
}

/**
 * Returns a function that logs what the event listeners of a recipe throw or reject with.
 *
 * @param label completes "A listener of …", such as "the group 'a'".
 */
export function logListenerErrors(client: Keyspace, label: string): (thrown: unknown) => void {
  let reporter: FailureReporter | undefined
  return (thrown) => {
    reporter ??= new FailureReporter(client, `A listener of ${label}`)
    reporter.reportSingleFailure(thrown)
  }
}

const connectionReporters = new WeakMap<Keyspace, FailureReporter>()

/** Returns the reporter for outages, which all recipes on a client share. */
export function getConnectionReporter(client: Keyspace): FailureReporter {
  return connectionReporters.getOrInsertComputed(client, createConnectionReporter)
}

function createConnectionReporter(client: Keyspace): FailureReporter {
  return new FailureReporter(client, 'The connection to the cluster')
}

/**
 * Describes a failure of background work. If the outcome of a write is unknown, the log gives the
 * cause, and not the usual advice to read the value before retrying: recipes retry safely.
 */
function describeReason(error: Error): string {
  if (!(error instanceof ConclaveError)) return formatFailure({ ...recordFailure(error), name: '' })
  const isUnknown = error.code === 'outcome-unknown'
  return isUnknown && error.cause ? ConclaveError.from(error.cause).message : messageOf(error)
}
