/**
 * The wait of a call. It ends when the caller's signal aborts, one of its limits passes, its session
 * is lost or its client is closed. Whether others have blocked it decides only which error it has.
 */

import { type Clock, ConclaveError, type Keyspace, type Timer } from '../../../client/index.js'
import { getRunningClock, LinkedList, readProperty } from '../../../client/internal.js'
import { createOutcomeUnknownError, isOutcomeUnknown } from '../errors.js'
import { type Limits, startTimeLimit } from './limits.js'
import { findOutage } from './responses.js'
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

/** What a call waits for. */
export interface WaitSubject {
  /** Completes "waiting for …", such as "the lock 'a'". It may start with a capital letter. */
  readonly label: string
  /** Returns what blocks the call, such as "the queue is full". Undefined if it waits for the cluster. */
  readonly getObstacle?: (() => Obstacle | undefined) | undefined
  /** Returns whether others really block the call, if its obstacle does not prove that. */
  readonly confirm?: ((waiting: WaitContext) => boolean | Promise<boolean>) | undefined
  /** Finds the holder for the error of a call that others have blocked. */
  readonly readHolder?: HolderReader | undefined
  /**
   * Whether the call undoes its writes when its wait ends, as by leaving a queue. It then fails with the
   * error of the wait, after at most {@link WITHDRAW_TIMEOUT_MS}, and cleans up in the background.
   */
  readonly withdraws?: boolean | undefined
}

/** Lets several waits of one call share its limits. The first one sets the start. */
export interface CallStart {
  startedAtMs: number | undefined
}

/** Maximum time that a call waits for its cleanup after its wait has ended, in milliseconds. */
export const WITHDRAW_TIMEOUT_MS = 1_000

/** Bounds on the interval at which a wait beyond its `blockedMs` looks for an obstacle. */
const BLOCK_CHECK_MS_MIN = 5
const BLOCK_CHECK_MS_MAX = 200
/** A request with the same limit as its wait fails at most this much later, in milliseconds. */
const SAME_LIMIT_MS = 10
const NO_LIMITS: Limits = {}

/** Contexts by their signal, to find the wait that a nested wait is part of. */
const contexts = new WeakMap<AbortSignal, WaitContext>()

/** Receives the error that ended a wait. */
type EndListener = (error: Error) => void

/**
 * Runs a call in a wait. When the wait ends, `run` must reject with its error, or with one that this
 * has caused, unless it {@link WaitSubject.withdraws}.
 *
 * @param base the wait ends when this session is lost or this client is closed.
 * @throws the error that ended the wait, or any other that `run` throws.
 */
export async function runWait<T>(
  base: Session | Keyspace,
  subject: WaitSubject,
  limits: Limits,
  run: (waiting: WaitContext) => Promise<T>,
  call?: CallStart,
): Promise<T> {
  const waiting = new WaitContext(base, subject, limits, undefined, call)
  try {
    const running = run(waiting)
    return await (subject.withdraws ? waiting.race(running, WITHDRAW_TIMEOUT_MS) : running)
  } catch (error) {
    throw subject.withdraws && waiting.hasEnded
      ? await waiting.confirmEnd()
      : waiting.explain(error)
  } finally {
    waiting.close()
  }
}

/**
 * One wait. {@link runWait} creates that of a call. Create one yourself for a part of a wait that can
 * end by itself, and {@link close} it.
 *
 * Most waits succeed at once, so the abort signal, which is expensive, is created on first use.
 */
export class WaitContext {
  readonly client: Keyspace
  /** The error that ended the wait. Undefined while it lasts. */
  endError: Error | undefined
  /** Whether the caller has stopped waiting. If so, release whatever has been acquired. */
  isClosed = false
  readonly #session: Session | undefined
  readonly #subject: WaitSubject
  readonly #limits: Limits
  readonly #outer: WaitContext | undefined
  readonly #clock: Clock
  readonly #startedAtMs: number
  /** When `timeoutMs` passes, including the time in which the event loop is blocked. */
  #dueAtMs = Number.POSITIVE_INFINITY
  #obstacle: Obstacle | undefined | (() => Obstacle | undefined)
  #readHolder: HolderReader | undefined
  #confirmedError: Promise<Error> | undefined
  #controller: AbortController | undefined
  #endListeners: LinkedList<EndListener> | undefined
  #timer: Timer | undefined
  #blockTimer: Timer | undefined
  #leaveSession: (() => void) | undefined
  #leaveOuter: (() => void) | undefined

  /**
   * @param outer the wait that this one is part of, and ends with. Default: the one that the signal
   *   of the limits belongs to.
   * @throws if the session is lost or the client is closed.
   */
  constructor(
    base: Session | Keyspace,
    subject: WaitSubject,
    limits = NO_LIMITS,
    outer?: WaitContext,
    call?: CallStart,
  ) {
    const { signal } = limits
    this.#session = 'onLost' in base ? base : undefined
    this.client = 'onLost' in base ? base.client : base
    this.#checkAlive()
    this.#subject = subject
    this.#limits = limits
    this.#outer = outer ?? (signal && contexts.get(signal))
    this.#clock = getRunningClock(this.client.clock)
    const nowMs = this.#clock.now()
    this.#startedAtMs = call?.startedAtMs ?? nowMs
    if (call !== undefined) call.startedAtMs = this.#startedAtMs
    if (subject.getObstacle !== undefined) this.setObstacle(subject.getObstacle)
    if (subject.readHolder !== undefined) this.#setHolderReader(subject.readHolder)
    if (signal?.aborted) this.handleEvent()
    else signal?.addEventListener('abort', this)
    this.#leaveSession = this.#session?.onLost((error) => this.end(error))
    this.#leaveOuter = outer?.onEnd((error) => this.end(error))
    this.#startTimers(nowMs - this.#startedAtMs)
  }

  /** Aborts when the wait ends. Its reason is the error to throw. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      contexts.set(this.#controller.signal, this)
      if (this.endError !== undefined) this.#controller.abort(this.endError)
    }
    return this.#controller.signal
  }

  get hasEnded(): boolean {
    return this.endError !== undefined
  }

  /** What blocks the wait now. Undefined if it waits for the cluster. */
  get obstacle(): Obstacle | undefined {
    return typeof this.#obstacle === 'function' ? this.#obstacle() : this.#obstacle
  }

  /** Options for a request that must end with the time limit. Cheaper than {@link signal}. */
  get requestLimit(): { readonly timeoutMs: number } | undefined {
    const leftMs = this.#leftMs
    const isShorter = leftMs < (this.client.timeoutMs ?? Number.POSITIVE_INFINITY)
    return isShorter ? { timeoutMs: leftMs } : undefined
  }

  /** Whether both waits have the same `signal` and `timeoutMs`. */
  hasSameOptions(other: WaitContext): boolean {
    const { signal, timeoutMs } = other.#limits
    return this.#limits.signal === signal && this.#limits.timeoutMs === timeoutMs
  }

  /** Sets the obstacle that a timeout names, also for the wait that this one is part of. */
  setObstacle(obstacle: Obstacle | undefined | (() => Obstacle | undefined)): void {
    this.#obstacle = obstacle
    this.#outer?.setObstacle(obstacle)
  }

  /** Throws if the wait has ended, the session is lost or the client is closed. */
  throwIfEnded(): void {
    if (this.endError !== undefined) throw this.endError
    this.#checkAlive()
  }

  /** Calls the listener when the wait ends, or at once if it has. Returns a function to remove it. */
  onEnd(listener: EndListener): () => void {
    this.#endListeners ??= new LinkedList()
    const link = this.#endListeners.add(listener)
    if (this.endError !== undefined) {
      link.remove()
      listener(this.endError)
    }
    return () => link.remove()
  }

  /**
   * Awaits a promise. If the promise is still pending `graceMs` milliseconds after the end of the
   * wait, rejects with the error that ended it, unless the context has been closed by then.
   * The grace ends with the time limit.
   *
   * @param busyGraceMs applies if others were to blame for a timeout.
   */
  race<T>(promise: Promise<T>, graceMs: number, busyGraceMs = graceMs): Promise<T> {
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined
      const removeListener = this.onEnd((error) => {
        const reason = this.#timeoutReason
        const leftMs =
          reason === undefined
            ? this.#leftMs
            : SAME_LIMIT_MS + (reason === 'busy' ? busyGraceMs : 0)
        timer = this.#clock.after(Math.min(graceMs, leftMs), () => this.isClosed || reject(error))
      })
      const finish = (value: T) => {
        removeListener()
        timer?.cancel()
        resolve(value)
      }
      promise.then(finish, (error) => {
        reject(error)
        finish(undefined as T)
      })
    })
  }

  /** Ends the wait with this error, unless it has ended. */
  end(error: Error): void {
    if (this.endError !== undefined) return
    this.endError = error
    for (const listener of this.#endListeners?.drain() ?? []) listener(error)
    this.#controller?.abort(error)
  }

  /** Ends the wait as if its time limit of `timeoutMs` milliseconds had been reached. */
  timeOut(timeoutMs: number): void {
    this.end(this.#createTimeoutError(`Timed out after ${timeoutMs} ms`))
  }

  /** Times out if others block the wait, and its limit has passed while the event loop was blocked. */
  timeOutIfOverdue(): void {
    this.#outer?.timeOutIfOverdue()
    if (typeof this.obstacle === 'string' && this.client.clock.now() >= this.#dueAtMs)
      this.timeOut(this.#limits.timeoutMs!)
  }

  /**
   * Calls {@link timeOut} once no time is left, for a wait without `timeoutMs` whose limit starts again
   * on progress.
   *
   * @param getLeftMs returns the time that is left, in milliseconds. May be infinite.
   */
  timeOutWhenDue(timeoutMs: number, getLeftMs: () => number): void {
    const leftMs = getLeftMs()
    if (leftMs <= 0) this.timeOut(timeoutMs)
    else if (Number.isFinite(leftMs))
      this.#timer = this.#clock.after(leftMs, () => this.timeOutWhenDue(timeoutMs, getLeftMs))
  }

  /** Returns the error that ended the wait, with the holder after a timeout. Takes at most 1 s from the end. */
  async confirmEnd(): Promise<Error | undefined> {
    return this.#confirmedError ?? this.endError
  }

  /** Returns the error that ended the wait if that has caused this one, and otherwise this one. */
  explain(error: unknown): unknown {
    const end = this.endError as ConclaveError | undefined
    if (end === undefined) return error
    // The client wraps the signal's reason in an error of its own.
    if (readProperty(error, 'cause') !== end) return error
    if (!isOutcomeUnknown(error)) return end
    return end.timeoutReason === undefined ? error : createOutcomeUnknownError(end)
  }

  /** Removes all listeners and timers. Idempotent. */
  close(): void {
    this.isClosed = true
    this.#timer?.cancel()
    this.#blockTimer?.cancel()
    this.#limits.signal?.removeEventListener('abort', this)
    this.#leaveSession?.()
    this.#leaveOuter?.()
  }

  /** Listens to the caller's signal. */
  handleEvent(): void {
    const { reason } = this.#limits.signal!
    const text = `The wait for ${this.#description} was aborted.`
    this.end(
      readProperty(reason, 'name') === 'TimeoutError'
        ? this.#createTimeoutError('The signal of the call timed out while', reason)
        : new ConclaveError('cancelled', text, { cause: reason }),
    )
  }

  #startTimers(spentMs: number): void {
    const { timeoutMs = Number.POSITIVE_INFINITY, blockedMs, silenceMs } = this.#limits
    if (timeoutMs <= spentMs) this.timeOut(timeoutMs)
    else if (timeoutMs !== Number.POSITIVE_INFINITY) {
      this.#dueAtMs = this.client.clock.now() + timeoutMs - spentMs
      this.#timer = this.#clock.after(timeoutMs - spentMs, () => this.timeOut(timeoutMs))
    } else if (silenceMs !== undefined) {
      const getLeftMs = startTimeLimit(this.client, this.#limits, this.#startedAtMs)
      const isIdle = () =>
        blockedMs !== undefined &&
        this.obstacle !== undefined &&
        !findOutage(this.client, silenceMs)
      this.timeOutWhenDue(silenceMs, () => (isIdle() ? silenceMs : getLeftMs()))
    }
    if (blockedMs !== undefined && blockedMs !== Number.POSITIVE_INFINITY)
      this.#timeOutWhenBlocked(blockedMs, Math.max(0, blockedMs - spentMs))
  }

  /** Polls, because most obstacles are functions of a recipe's state, and announce no change. */
  #timeOutWhenBlocked(blockedMs: number, delayMs: number): void {
    this.#blockTimer = this.#clock.after(delayMs, async () => {
      let isBlocked = typeof this.obstacle === 'string' && (this.#subject.confirm?.(this) ?? true)
      // After a failed request, the limit for the cluster's response still applies.
      if (typeof isBlocked !== 'boolean') isBlocked = await isBlocked.catch(() => false)
      if (this.isClosed || this.hasEnded) return
      if (isBlocked) return this.timeOut(blockedMs)
      const overdueMs = this.#clock.now() - this.#startedAtMs - blockedMs
      const nextMs = Math.min(BLOCK_CHECK_MS_MIN + Math.ceil(overdueMs / 4), BLOCK_CHECK_MS_MAX)
      this.#timeOutWhenBlocked(blockedMs, nextMs)
    })
  }

  #setHolderReader(read: HolderReader): void {
    this.#readHolder = read
    if (this.#outer !== undefined) this.#outer.#setHolderReader(read)
  }

  /** Time until the limit of this wait, or else of one that it is part of, in milliseconds. At least 1. */
  get #leftMs(): number {
    const { timeoutMs } = this.#limits
    if (timeoutMs !== undefined)
      return Math.max(1, Math.ceil(this.#startedAtMs + timeoutMs - this.#clock.now()))
    return this.#outer === undefined ? Number.POSITIVE_INFINITY : this.#outer.#leftMs
  }

  /** Why this wait has timed out, or one that it is part of. */
  get #timeoutReason(): unknown {
    const own = readProperty(this.endError, 'timeoutReason')
    return own !== undefined || this.#outer === undefined ? own : this.#outer.#timeoutReason
  }

  /** The label, for the middle of a sentence. */
  get #description(): string {
    const { label } = this.#subject
    return label.charAt(0).toLowerCase() + label.slice(1)
  }

  #checkAlive(): void {
    if (this.#session !== undefined) this.#session.check()
    else if (this.client.closed)
      throw new ConclaveError('closed', 'The client is closed. Create a new one.')
  }

  #createTimeoutError(text: string, reason?: unknown): ConclaveError {
    const wait = {
      message: `${text} waiting for ${this.#description}`,
      elapsedMs: this.#clock.now() - this.#startedAtMs,
      obstacle: this.obstacle,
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
