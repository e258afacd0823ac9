/** Ends a wait when it is aborted or times out, its session is lost, or its client is closed. */

import { type Clock, ConclaveError, type Keyspace, type Timer } from '../../../client/index.js'
import {
  checkOptionNames,
  checkPositive,
  checkSignal,
  getRunningClock,
  type Known,
  LinkedList,
  readProperty,
} from '../../../client/internal.js'
import { withTimeLimit } from './time-limit.js'
import {
  confirmBusy,
  createTimeoutError,
  type HolderReader,
  type Obstacle,
} from './wait-timeout.js'

/** The part of a `Session` that a wait depends on. */
interface Session {
  readonly client: Keyspace
  /** Throws if the session is lost. */
  check(): void
  /** Returns a function that removes the listener. */
  onLost(listener: (error: Error) => void): () => void
}

/** Options for calls that wait. */
export interface WaitOptions {
  /**
   * Aborts the wait with `cancelled`, or with `deadline-exceeded` if the signal comes from
   * `AbortSignal.timeout()`.
   */
  readonly signal?: AbortSignal | undefined
  /**
   * Time limit for the whole call, including its wait behind this process's other calls, in
   * milliseconds. Fails with `unavailable` if no
   * member can be reached, and otherwise with `deadline-exceeded`. Default: the client's `timeoutMs`, or no limit
   * for `stm` and for calls such as `start` that wait for background work. A blocked event loop
   * extends the limit, so that the client can read what has arrived.
   */
  readonly timeoutMs?: number | undefined
}

/** Names of the {@link WaitOptions}. */
export const WAIT_NAMES: Known<keyof WaitOptions> = { signal: true, timeoutMs: true }

/** Checks the options of a wait, before its call changes anything. @throws {ConclaveError} */
export function checkWaitOptions(options: WaitOptions): void {
  checkOptionNames(options, WAIT_NAMES)
  if (options.timeoutMs !== undefined) checkPositive(options.timeoutMs, 'timeoutMs')
  checkSignal(options.signal)
}

export type { Obstacle }

/** Applies the client's time limit to a call that waits only for the cluster, unless it has one. */
export function withClientTimeout<T extends WaitOptions>(client: Keyspace, options: T): T {
  // Invalid options are passed on, so that the check of the caller names them.
  if (typeof options !== 'object' || options === null || Array.isArray(options)) return options
  return options.timeoutMs === undefined ? { ...options, timeoutMs: client.timeoutMs } : options
}

/** A time limit that ends a wait only while others block it; see wait-limit.ts. */
export interface BlockLimit {
  readonly waitMs: number
  /** Returns whether others really block the wait, for recipes whose obstacle does not prove that. */
  readonly confirm?: ((waiting: WaitContext) => boolean | Promise<boolean>) | undefined
}

const BLOCK_LIMIT = Symbol('block limit')
/** Bounds on the interval at which a wait beyond its `waitMs` looks for an obstacle. */
const BLOCK_CHECK_MS_MIN = 5
const BLOCK_CHECK_MS_MAX = 200

/** A request with the same limit as its wait fails at most this much later, in milliseconds. */
const SAME_LIMIT_MS = 10

/** Returns options whose wait also has this limit. */
export function withBlockLimit<T extends WaitOptions>(options: T, limit: BlockLimit): T {
  return { ...options, [BLOCK_LIMIT]: limit }
}

/** Returns the limit that {@link withBlockLimit} has added to the options. */
export function findBlockLimit(options: WaitOptions): BlockLimit | undefined {
  return (options as { readonly [BLOCK_LIMIT]?: BlockLimit })[BLOCK_LIMIT]
}

/** Contexts by their signal, to find the wait that a nested wait is part of. */
const contexts = new WeakMap<AbortSignal, WaitContext>()

/** Receives the error that ended a wait. */
type EndListener = (error: Error) => void

/**
 * One wait. Call {@link close} when it is over.
 *
 * Most waits succeed at once, so the abort signal, which is expensive, is created on first use.
 */
export class WaitContext {
  /** Undefined until {@link signal} is read. */
  #controller: AbortController | undefined
  /** The error that ended the wait. */
  #endError: Error | undefined
  #endListeners: LinkedList<EndListener> | undefined
  readonly #closers: (() => void)[] = []
  readonly client: Keyspace
  /** Undefined if the wait does not depend on a session. */
  readonly #session: Session | undefined
  readonly #clock: Clock
  readonly #label: string
  readonly #startedAtMs: number
  readonly #outer: WaitContext | undefined
  readonly #callerSignal: AbortSignal | undefined
  readonly #timeoutMs: number | undefined
  #getObstacle: () => Obstacle | undefined = () => undefined
  #readHolder: HolderReader | undefined
  #confirmedError: Promise<Error> | undefined
  /** When the time limit passes, including the time in which the event loop is blocked. */
  #dueAtMs = Number.POSITIVE_INFINITY
  #isClosed = false

  /**
   * @param base the wait ends when this session is lost or this client is closed.
   * @param options must contain only {@link WaitOptions}.
   * @param label subject of error messages, such as "The lock 'a'".
   * @param outer the wait that this one is part of, and ends with. Default: the one that
   *   `options.signal` belongs to.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(base: Session | Keyspace, options: WaitOptions, label: string, outer?: WaitContext) {
    checkWaitOptions(options)
    const { signal, timeoutMs } = options
    this.#session = 'onLost' in base ? base : undefined
    this.client = 'onLost' in base ? base.client : base
    this.#clock = getRunningClock(this.client.clock)
    this.#label = label
    this.#checkAlive()
    this.#startedAtMs = this.#clock.now()
    this.#callerSignal = signal
    this.#timeoutMs = timeoutMs
    this.#outer = outer ?? (signal && contexts.get(signal))
    const onAbort = () => this.end(this.#createAbortError(signal?.reason))
    if (signal?.aborted) onAbort()
    else this.#listen(signal, timeoutMs, onAbort)
    if (outer !== undefined) this.#closers.push(outer.onEnd((error) => this.end(error)))
    const limit = findBlockLimit(options)
    if (limit !== undefined && Number.isFinite(limit.waitMs)) this.#timeOutWhenBlocked(limit)
  }

  /** Polls, because most obstacles are functions of a recipe's state, and announce no change. */
  #timeOutWhenBlocked({ waitMs, confirm = () => true }: BlockLimit): void {
    const check = async () => {
      let isBlocked = typeof this.obstacle === 'string' && confirm(this)
      // After a failed request, the limit for the cluster's response still applies.
      if (typeof isBlocked !== 'boolean') isBlocked = await isBlocked.catch(() => false)
      if (this.#isClosed || this.hasEnded) return
      if (isBlocked) return this.timeOut(waitMs)
      const overdueMs = this.#clock.now() - this.#startedAtMs - waitMs
      const delayMs = Math.min(BLOCK_CHECK_MS_MIN + Math.ceil(overdueMs / 4), BLOCK_CHECK_MS_MAX)
      timer = this.#clock.after(delayMs, () => void check())
    }
    let timer = this.#clock.after(waitMs, () => void check())
    this.#closers.push(() => timer.cancel())
  }

  #listen(
    signal: AbortSignal | undefined,
    timeoutMs: number | undefined,
    onAbort: () => void,
  ): void {
    if (signal !== undefined) {
      signal.addEventListener('abort', onAbort, { once: true })
      this.#closers.push(() => signal.removeEventListener('abort', onAbort))
    }
    if (this.#session !== undefined)
      this.#closers.push(this.#session.onLost((error) => this.end(error)))
    if (timeoutMs === undefined || timeoutMs === Number.POSITIVE_INFINITY) return
    this.#dueAtMs = this.client.clock.now() + timeoutMs
    const timer: Timer = this.#clock.after(timeoutMs, () => this.timeOut(timeoutMs))
    this.#closers.push(() => timer.cancel())
  }

  /** Aborts when the wait ends. Its reason is the error to throw. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      contexts.set(this.#controller.signal, this)
      if (this.#endError !== undefined) this.#controller.abort(this.#endError)
    }
    return this.#controller.signal
  }

  get hasEnded(): boolean {
    return this.#endError !== undefined
  }

  /** The error that ended the wait. Undefined while it lasts. */
  get endError(): Error | undefined {
    return this.#endError
  }

  /** Options for a request that must end with the time limit. Cheaper than {@link signal}. */
  get requestLimit(): Pick<WaitOptions, 'timeoutMs'> | undefined {
    const leftMs = this.#leftMs
    const isShorter = leftMs < (this.client.timeoutMs ?? Number.POSITIVE_INFINITY)
    return isShorter ? { timeoutMs: leftMs } : undefined
  }

  /** Time until the limit of this wait, or else of one that it is part of, in milliseconds. At least 1. */
  get #leftMs(): number {
    if (this.#timeoutMs !== undefined)
      return Math.max(1, Math.ceil(this.#startedAtMs + this.#timeoutMs - this.#clock.now()))
    return this.#outer === undefined ? Number.POSITIVE_INFINITY : this.#outer.#leftMs
  }

  /** Whether the caller has stopped waiting. If so, release whatever has been acquired. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Whether both waits were created with the same `signal` and `timeoutMs`. */
  hasSameOptions(other: WaitContext): boolean {
    return this.#callerSignal === other.#callerSignal && this.#timeoutMs === other.#timeoutMs
  }

  /**
   * Sets the obstacle named in the timeout error, for this wait and for the outer wait that it is
   * part of.
   */
  setObstacle(obstacle: Obstacle | undefined | (() => Obstacle | undefined)): void {
    this.#getObstacle = typeof obstacle === 'function' ? obstacle : () => obstacle
    this.#outer?.setObstacle(obstacle)
  }

  /** What blocks the wait now. Undefined if it waits for the cluster. */
  get obstacle(): Obstacle | undefined {
    return this.#getObstacle()
  }

  /** Sets how a timeout finds the holder, for this wait and for the outer wait. */
  setHolderReader(read: HolderReader): void {
    this.#readHolder = read
    this.#outer?.setHolderReader(read)
  }

  /**
   * Returns the error to throw after a failure: the one that ended the wait if it has ended, with
   * the holder if that is a timeout. Takes at most 1 s from the end of the wait.
   */
  async explain(error: unknown): Promise<unknown> {
    return (await this.#confirmedError) ?? this.#endError ?? error
  }

  /** Ends the wait as if its time limit of `timeoutMs` milliseconds had been reached. */
  timeOut(timeoutMs: number): void {
    this.end(this.#createTimeoutError(`Timed out after ${timeoutMs} ms`))
  }

  /** Times out if others block the wait, and its limit has passed while the event loop was blocked. */
  timeOutIfOverdue(): void {
    this.#outer?.timeOutIfOverdue()
    if (typeof this.obstacle === 'string' && this.client.clock.now() >= this.#dueAtMs)
      this.timeOut(this.#timeoutMs!)
  }

  /** Throws if the wait has ended, the session is lost or the client is closed. */
  throwIfEnded(): void {
    if (this.#endError !== undefined) throw this.#endError
    this.#checkAlive()
  }

  /**
   * Awaits a promise. If the promise is still pending `graceMs` milliseconds after the end of the
   * wait, rejects with the error that ended it, unless the context has been closed by then.
   * The grace ends with the time limit.
   *
   * @param busyGraceMs applies if others were to blame for a timeout.
   */
  race<T>(promise: Promise<T>, graceMs: number, busyGraceMs = graceMs): Promise<T> {
    const onTimeout = () => (this.#isClosed ? promise : Promise.reject(this.#endError))
    const getGraceMs = () => {
      const reason = this.#timeoutReason
      if (reason === undefined) return Math.min(graceMs, this.#leftMs)
      return Math.min(graceMs, SAME_LIMIT_MS + (reason === 'busy' ? busyGraceMs : 0))
    }
    return withTimeLimit({ clock: this.#clock }, promise, getGraceMs, onTimeout, (start) =>
      this.onEnd(start),
    )
  }

  /**
   * Calls {@link timeOut} once no time is left, for a limit that starts again on progress.
   *
   * @param getLeftMs returns the time that is left, in milliseconds. May be infinite.
   */
  timeOutWhenDue(timeoutMs: number, getLeftMs: () => number): void {
    let timer: Timer | undefined
    const check = () => {
      const leftMs = getLeftMs()
      if (leftMs <= 0) this.timeOut(timeoutMs)
      else if (Number.isFinite(leftMs)) timer = this.#clock.after(leftMs, check)
    }
    this.#closers.push(() => timer?.cancel())
    check()
  }

  /** Removes all listeners and timers. Idempotent. */
  close(): void {
    this.#isClosed = true
    for (let close = this.#closers.pop(); close; close = this.#closers.pop()) close()
  }

  /** Calls the listener when the wait ends, or at once if it has. Returns a function to remove it. */
  onEnd(listener: EndListener): () => void {
    this.#endListeners ??= new LinkedList()
    const link = this.#endListeners.add(listener)
    if (this.#endError !== undefined) {
      link.remove()
      listener(this.#endError)
    }
    return () => link.remove()
  }

  /** Why this wait has timed out, or one that it is part of. */
  get #timeoutReason(): unknown {
    const own = readProperty(this.#endError, 'timeoutReason')
    return own !== undefined || this.#outer === undefined ? own : this.#outer.#timeoutReason
  }

  #checkAlive(): void {
    if (this.#session !== undefined) this.#session.check()
    else if (this.client.closed)
      throw new ConclaveError('closed', 'The client is closed. Create a new one.')
  }

  /** Ends the wait with this error, unless it has ended. */
  end(error: Error): void {
    if (this.#endError !== undefined) return
    this.#endError = error
    for (const listener of this.#endListeners?.drain() ?? []) listener(error)
    this.#controller?.abort(error)
  }

  /** The label, for the middle of a sentence. */
  get #description(): string {
    return this.#label.charAt(0).toLowerCase() + this.#label.slice(1)
  }

  #createAbortError(reason: unknown): ConclaveError {
    if (readProperty(reason, 'name') === 'TimeoutError')
      return this.#createTimeoutError('The signal of the call timed out while', reason)
    return new ConclaveError('cancelled', `The wait for ${this.#description} was aborted.`, {
      cause: reason,
    })
  }

  #createTimeoutError(text: string, reason?: unknown): ConclaveError {
    const wait = {
      message: `${text} waiting for ${this.#description}`,
      elapsedMs: this.#clock.now() - this.#startedAtMs,
      obstacle: this.#getObstacle(),
      abortReason: reason,
    }
    const error = createTimeoutError(this.client, wait)
    const read = this.#readHolder
    if (read !== undefined && error.timeoutReason === 'busy' && !this.hasEnded)
      this.#confirmedError = confirmBusy(this.client, wait, () =>
        read({ timeoutMs: WITHDRAW_TIMEOUT_MS }),
      )
    return error
  }
}

/**
 * Maximum time for the cleanup after a wait has ended, in milliseconds. After that, the cleanup
 * continues in the background.
 */
export const WITHDRAW_TIMEOUT_MS = 1_000

/**
 * Calls `run` with the context of a wait, and rejects at most 1 s after the wait has ended.
 *
 * @param label subject of error messages, such as "The lock 'a'".
 * @param outer the wait that this one is part of, and ends with.
 * @throws the error that ended the wait, if it has ended. Otherwise the error thrown by `run`.
 */
export async function runWithWaitContext<T>(
  session: Session,
  options: WaitOptions,
  label: string,
  run: (waiting: WaitContext) => Promise<T>,
  outer?: WaitContext,
): Promise<T> {
  const waiting = new WaitContext(session, options, label, outer)
  try {
    return await waiting.race(run(waiting), WITHDRAW_TIMEOUT_MS)
  } catch (error) {
    throw await waiting.explain(error)
  } finally {
    waiting.close()
  }
}
