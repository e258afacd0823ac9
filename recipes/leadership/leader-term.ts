/** One run of a leader selector's callback. */

import { setMaxListeners } from 'node:events'
import { type Compare, ConclaveError, type Keyspace } from '../../client/index.js'
import { readProperty, recognizeCopies } from '../../client/internal.js'
import { checkInternalCall } from '../core/checks/values.js'
import type { LostError } from '../core/errors.js'
import { onAbort, waitForAbort } from '../core/retry/abort.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import type { ElectionValue, Leadership } from './election.js'

/** Callback that runs while this process leads. It must finish when `term.signal` aborts. */
export type LeaderWork = (term: LeaderTerm) => unknown

/** A period of leadership. Passed to the callback of a `LeaderSelector`. */
export class LeaderTerm {
  /**
   * Aborts when the leadership is lost (with a {@link LostError}) or, with `cancelled`, when the
   * selector stops or the callback throws.
   */
  readonly signal: AbortSignal
  /**
   * Fencing token, higher than that of any earlier leader. Send it with each of the leader's
   * commands.
   */
  readonly fencingToken: number
  readonly key: string
  readonly #leadership: Leadership
  readonly #controller = new AbortController()
  readonly #removeAbortListeners: readonly (() => void)[]

  /** @internal @param stopping aborts when the selector stops. */
  constructor(leadership: Leadership, stopping: AbortSignal) {
    checkInternalCall(
      typeof leadership?.proclaim === 'function',
      'LeaderTerm',
      'leaderSelector.start()',
    )
    this.signal = this.#controller.signal
    setMaxListeners(0, this.signal)
    this.fencingToken = leadership.fencingToken
    this.key = leadership.key
    this.#leadership = leadership
    this.#removeAbortListeners = [leadership.signal, stopping].map((signal) =>
      onAbort(signal, () => this.#controller.abort(signal.reason)),
    )
  }

  /** Whether this process leads. False as soon as the lease deadline has passed. */
  get leads(): boolean {
    return this.#leadership.leads
  }

  /** Why the leadership was lost. Undefined if it has not been lost. */
  get lost(): LostError | undefined {
    return this.#leadership.signal.aborted ? this.#leadership.signal.reason : undefined
  }

  /** Returns transaction conditions that hold only until the leadership is lost or released. */
  guard(): Compare[] {
    return this.#leadership.guard()
  }

  /** Changes the published value; see `Leadership.proclaim`. */
  proclaim(value: ElectionValue): Promise<void> {
    return this.#leadership.proclaim(value)
  }

  /** @internal Aborts the signal, so that work which a failed callback has started ends too. */
  fail(cause: unknown): void {
    const message = 'The leader callback has failed, so this process resigns.'
    this.#controller.abort(new ConclaveError('cancelled', message, { cause }))
  }

  /** @internal Stops listening to the signals of the leadership and the selector. */
  end(): void {
    for (const removeListener of this.#removeAbortListeners) removeListener()
  }
}

/** How to stop a callback. */
export interface TermOptions {
  readonly client: Keyspace
  readonly stopTimeoutMs: number
  /** Aborts when the selector stops. */
  readonly stopping: AbortSignal
  /** Called if the callback is still running `stopTimeoutMs` after the leadership was lost. */
  readonly onStuck: (error: WorkStuckError) => void
  /** Called with the end of a callback for which the stopping selector waits no longer. */
  readonly onAbandoned: (completion: Promise<void>) => void
}

/** A leader callback ignores its abort signal. */
export class WorkStuckError extends ConclaveError {
  constructor(stopTimeoutMs: number) {
    const text = `The leader callback is still running ${stopTimeoutMs} ms after its signal was aborted.`
    super('deadline-exceeded', text)
  }
}
recognizeCopies({ WorkStuckError })

/** Whether any thrown value is a {@link WorkStuckError}. A bare `instanceof` fails on some. */
export function isStuckError(thrown: unknown): thrown is WorkStuckError {
  return thrown instanceof ConclaveError && thrown instanceof WorkStuckError
}

/**
 * Calls the callback and waits for it to finish.
 *
 * If the callback is still running `stopTimeoutMs` after its signal aborted, this function fails if
 * the selector is stopping. If the leadership was lost instead, the problem is reported and the
 * wait continues, so that the callback is not called again while it is running. Errors caused by
 * the abort are ignored.
 *
 * @throws the error thrown by the callback.
 * @throws {WorkStuckError} if the selector is stopping and the callback does not finish.
 */
export async function runTerm(
  term: LeaderTerm,
  work: LeaderWork,
  options: TermOptions,
): Promise<void> {
  const running = startWork(term, work)
  try {
    await Promise.race([running.completion, waitForAbort(term.signal)])
    if (!running.hasEnded)
      await waitAtMost(options.client, running.completion, options.stopTimeoutMs)
    if (!running.hasEnded && !options.stopping.aborted) {
      options.onStuck(new WorkStuckError(options.stopTimeoutMs))
      await Promise.race([running.completion, waitForAbort(options.stopping)])
      if (!running.hasEnded)
        await waitAtMost(options.client, running.completion, options.stopTimeoutMs)
    }
    if (running.hasEnded) return await running.completion
    options.onAbandoned(running.completion)
    throw new WorkStuckError(options.stopTimeoutMs)
  } catch (error) {
    if (!isCausedByAbort(error, term.signal)) throw error
  } finally {
    // A stuck callback may fail after this function has returned.
    running.completion.catch(() => {})
  }
}

interface RunningWork {
  /** Settles when the callback does. */
  readonly completion: Promise<void>
  hasEnded: boolean
}

function startWork(term: LeaderTerm, work: LeaderWork): RunningWork {
  const run = async () => {
    try {
      await work(term)
    } finally {
      running.hasEnded = true
    }
  }
  const running: RunningWork = { completion: Promise.resolve().then(run), hasEnded: false }
  return running
}

/** Whether the callback threw the error because its signal was aborted. */
function isCausedByAbort(error: unknown, signal: AbortSignal): boolean {
  if (!signal.aborted || isStuckError(error)) return false
  const [cause, name] = [readProperty(error, 'cause'), readProperty(error, 'name')]
  return error === signal.reason || cause === signal.reason || name === 'AbortError'
}
