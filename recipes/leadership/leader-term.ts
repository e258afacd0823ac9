/** One run of a leader selector's callback. */

import { type Compare, ConclaveError } from '../../client/index.js'
import { readProperty, recognizeCopies } from '../../client/internal.js'
import type { Callback } from '../core/callbacks/callback.js'
import { checkInternalCall } from '../core/checks/values.js'
import type { LostError } from '../core/errors.js'
import type { ElectionValue, Leadership } from './election.js'

/** Callback that runs while this process leads. It must finish when `term.signal` aborts. */
export type LeaderWork = (term: LeaderTerm) => unknown

/** A period of leadership. Passed to the callback of a `LeaderSelector`. */
export class LeaderTerm {
  /**
   * Aborts when the leadership is lost (with a {@link LostError}) or, with `cancelled`, when the
   * selector stops or the callback throws.
   *
   * After a loss, the next leader waits only `stopTimeoutMs` for a callback that has read
   * this property.
   */
  declare readonly signal: AbortSignal
  /**
   * Fencing token, higher than that of any earlier leader. Send it with each of the leader's
   * commands.
   */
  readonly fencingToken: number
  readonly key: string
  readonly #leadership: Leadership
  readonly #callback: Callback

  /** @internal */
  constructor(leadership: Leadership, callback: Callback) {
    checkInternalCall(
      typeof leadership?.proclaim === 'function',
      'LeaderTerm',
      'leaderSelector.start()',
    )
    // As an own property, it is part of a spread.
    Object.defineProperty(this, 'signal', { enumerable: true, get: () => callback.signal })
    this.fencingToken = leadership.fencingToken
    this.key = leadership.key
    this.#leadership = leadership
    this.#callback = callback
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
    this.#callback.abort('cancelled', new ConclaveError('cancelled', message, { cause }))
  }

  /** @internal Stops retaining the key. */
  end(): void {
    this.#callback.end()
  }
}

/** A leader callback has not returned after its signal has aborted. */
export class WorkStuckError extends ConclaveError {
  /** @param consequence further sentences for the message. */
  constructor(stopTimeoutMs: number, consequence = '') {
    const text = `The leader callback is still running ${stopTimeoutMs} ms after its signal was aborted.`
    super('deadline-exceeded', `${text} ${consequence}`.trimEnd())
  }
}
recognizeCopies({ WorkStuckError })

/** Whether any thrown value is a {@link WorkStuckError}. A bare `instanceof` fails on some. */
export function isStuckError(thrown: unknown): thrown is WorkStuckError {
  return thrown instanceof ConclaveError && thrown instanceof WorkStuckError
}

/** Whether the callback threw the error because its signal was aborted. */
export function isCausedByAbort(error: unknown, { stop }: Callback): boolean {
  if (stop === undefined || isStuckError(error)) return false
  const [cause, name] = [readProperty(error, 'cause'), readProperty(error, 'name')]
  return error === stop.error || cause === stop.error || name === 'AbortError'
}
