/**
 * Executes one run: calls the handler, aborts it if necessary, and records the result.
 *
 * A handler that ignores its signal is abandoned after {@link STOP_TIMEOUT_MS}. The run then ends,
 * even though the handler may still be active. Systems that check the fencing token reject its
 * requests once a later run has started. If the run is lost, another node records its end.
 */

import { setMaxListeners } from 'node:events'
import { type Compare, ConclaveError, compare, type Timer } from '../../../client/index.js'
import { type LossReason, LostError } from '../../errors.js'
import type { Session } from '../../session/session.js'
import { laneName } from '../store/keys.js'
import type { OpenRunRecord, RunOutcome } from '../store/records.js'
import type { ClaimContext } from './claim-context.js'
import { endRun, type RunResult } from './end-run.js'
import type { RunContext } from './run-context.js'
import { RunLog } from './run-log.js'
import type { RunOptions } from './run-options.js'
import { RunProgress } from './run-progress.js'

/** How long a handler has to return after its signal aborts, in milliseconds. */
export const STOP_TIMEOUT_MS = 5_000

/** Maximum length of a stored error, in characters. */
const ERROR_LENGTH_MAX = 1_000

/** Why a run is aborted. */
type StopReason = Extract<RunOutcome, 'timeout' | 'cancelled' | 'aborted' | 'lost'>

/** An active run. */
export class Run {
  readonly open: OpenRunRecord
  readonly fencingToken: number
  readonly session: Session
  readonly startedMs: number
  /** Resolves with the result; never rejects. */
  readonly done: Promise<RunResult>
  readonly #claimContext: ClaimContext
  readonly #options: RunOptions
  readonly #controller = new AbortController()
  readonly #log = new RunLog()
  readonly #progress: RunProgress
  readonly #timers: Timer[] = []
  #stopReason: StopReason | undefined
  /** Whether the handler has returned or was abandoned. */
  #isEnding = false
  #giveUp: () => void = () => {}

  /** Starts the run. */
  constructor(context: ClaimContext, options: RunOptions) {
    const { session, open, fencingToken } = options
    this.#claimContext = context
    this.#options = options
    this.open = open
    this.session = session
    this.fencingToken = fencingToken
    this.startedMs = session.client.clock.wall()
    setMaxListeners(0, this.#controller.signal)
    const key = context.keys.marker(open, open.run)
    const marker = { node: context.node, startedMs: this.startedMs, by: '' }
    this.#progress = new RunProgress(session.client, key, marker, this.#createGuard())
    this.done = this.#run()
  }

  /**
   * Whether the run belongs to the lane with this name. A job has one lane, or several if each tick
   * runs on several nodes.
   */
  isIn(lane: string): boolean {
    return laneName(this.open) === lane
  }

  /**
   * Whether the handler has returned or was abandoned, and only its result remains to be recorded.
   */
  get isEnding(): boolean {
    return this.#isEnding
  }

  /**
   * Aborts the handler. If there are several calls, the first reason counts, unless a later one is
   * `lost`.
   */
  stop(reason: StopReason, error: Error): void {
    if (this.#isEnding || (this.#stopReason !== undefined && reason !== 'lost')) return
    const isFirst = this.#stopReason === undefined
    this.#stopReason = reason
    if (!isFirst) return
    this.#controller.abort(error)
    this.#startTimer(STOP_TIMEOUT_MS, () => this.#giveUp())
  }

  /** Marks the run as lost: its marker was deleted, or the session was lost. */
  lose(reason: LossReason, cause?: unknown): void {
    this.stop('lost', new LostError(`Run ${this.#name}`, reason, cause))
  }

  async #run(): Promise<RunResult> {
    const { session, job } = this.#options
    const removeLossListener = session.onLost((error) => this.lose(error.reason, error))
    if (job.timeoutMs !== undefined) this.#startTimer(job.timeoutMs, () => this.#handleTimeout())
    const gaveUp = new Promise<undefined>((resolve) => {
      this.#giveUp = () => resolve(undefined)
    })
    const failure = await Promise.race([this.#callHandler(), gaveUp])
    this.#isEnding = true
    removeLossListener()
    this.#progress.close()
    for (const timer of this.#timers) timer.cancel()
    const outcome = this.#stopReason ?? (failure === undefined ? 'success' : 'failure')
    const error = outcome === 'success' ? undefined : failure
    return endRun(this.#claimContext, this.#options, {
      outcome: this.#isLost ? 'lost' : outcome,
      startedMs: this.startedMs,
      ...(error !== undefined && { error }),
      ...(this.#log.text !== undefined && { log: this.#log.text }),
      ...(this.#progress.value !== undefined && { progress: this.#progress.value }),
    })
  }

  /** Calls the handler. Returns its error as text, or undefined if it succeeds. */
  async #callHandler(): Promise<string | undefined> {
    try {
      await this.#options.handler(this.#createRunContext())
      return undefined
    } catch (error) {
      return describeError(error).slice(0, ERROR_LENGTH_MAX)
    }
  }

  #createRunContext(): RunContext {
    const { open, job, fencingToken } = this.#options
    const run = this
    return {
      job: open.job,
      lane: open.lane,
      node: this.#claimContext.node,
      scheduledMs: open.scheduledMs,
      attempt: open.attempt,
      fencingToken,
      data: open.data ?? job.data,
      signal: this.#controller.signal,
      get held() {
        return !run.#isLost && !run.#isEnding
      },
      guard: () => this.#createGuard(),
      progress: (value) => this.#progress.set(value),
      log: (line) => this.#log.add(line),
    }
  }

  get #isLost(): boolean {
    return !this.session.alive || this.#stopReason === 'lost'
  }

  get #name(): string {
    return `${laneName(this.open)}/${this.open.run}`
  }

  #createGuard(): Compare[] {
    const key = this.#claimContext.keys.marker(this.open, this.open.run)
    return [compare(key).createRevision('=', this.fencingToken)]
  }

  #handleTimeout(): void {
    const text = `Run ${this.#name} exceeded its limit of ${this.#options.job.timeoutMs} ms.`
    this.stop('timeout', new ConclaveError('deadline-exceeded', text))
  }

  #startTimer(ms: number, run: () => void): void {
    this.#timers.push(this.session.client.clock.after(ms, run))
  }
}

/** Converts a thrown value to text. The conversion itself may throw, too. */
function describeError(error: unknown): string {
  try {
    return error instanceof Error ? `${error.name}: ${error.message}` : String(error)
  } catch {
    return 'The handler threw a value that cannot be converted to text.'
  }
}
