/**
 * One period in which this instance owns a shard.
 *
 * | state | the callback | next |
 * | --- | --- | --- |
 * | `waiting` | of an earlier term still runs here | `running`; `stopping` |
 * | `running` | runs, or has returned | `failed` if it throws; `stopping` |
 * | `failed` | has thrown, and the key keeps all instances from trying again | `ended` after the backoff |
 * | `stopping` | has had its signal aborted | `ended` when it has returned, or is abandoned |
 * | `ended` | | the key is deleted |
 */

import { type Compare, ConclaveError, compare } from '../../client/index.js'
import { type Activity, recipeTelemetry } from '../../client/internal.js'
import { Callback, type Outcome } from '../core/callbacks/callback.js'
import { type LossReason, LostError } from '../core/errors.js'
import type { Scope } from '../core/scope/scope.js'
import type { Session } from '../core/session/session.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import { isCausedByAbort } from '../leadership/leader-term.js'
import type { ShardFailures } from './shard-failures.js'

/** A period in which this instance owns a shard. */
export interface ShardTerm {
  readonly shard: string
  /**
   * Aborts with a `LostError` when the shard is lost. Aborts with `cancelled` when it moves or is
   * removed, the coordinator closes, or the callback throws.
   */
  readonly signal: AbortSignal
  /** Higher than that of any earlier term of this shard. Send it with each of the owner's commands. */
  readonly fencingToken: number
  /** Returns transaction conditions that hold only until the shard is lost or handed over. */
  guard(): Compare[]
}

/** Callback that runs for each shard that this instance owns. It must finish when `term.signal` aborts. */
export type ShardWork = (term: ShardTerm) => unknown

/** What the terms of one runner share. */
export interface TermDependencies {
  readonly scope: Scope
  readonly work: ShardWork
  readonly failures: ShardFailures
  /** The ends of the callbacks that run, by shard. They may outlast their session. */
  readonly callbacks: Map<string, Promise<unknown>>
  /** How long a callback has to stop after a loss, in milliseconds. After that time, a move counts as hanging. */
  readonly stopMs: number
}

/** Why an owner gives up a shard. */
const STOP_REASONS = {
  moving: 'moves to another instance',
  removed: 'was removed',
  closing: 'is handed over, because the coordinator closes',
  failed: 'is given up, because its callback has failed',
}

/** An owner's key on this instance's lease, and the callback that runs under it. */
export class OwnedShard {
  readonly shard: string
  readonly key: string
  readonly fencingToken: number
  state: 'waiting' | 'running' | 'failed' | 'stopping' | 'ended' = 'waiting'
  readonly #deps: TermDependencies
  readonly #session: Session
  readonly #stopped = Promise.withResolvers<void>()
  #callback: Callback | undefined
  #term: ShardTerm | undefined
  #activity: Activity | undefined

  constructor(deps: TermDependencies, session: Session, shard: string, key: string, token: number) {
    this.shard = shard
    this.key = key
    this.fencingToken = token
    this.#deps = deps
    this.#session = session
  }

  /** Undefined before the callback starts, and once its signal has aborted or is due to. */
  get term(): ShardTerm | undefined {
    return this.#session.alive && this.state === 'running' ? this.#term : undefined
  }

  get isLeaving(): boolean {
    return this.state === 'stopping' || this.state === 'ended'
  }

  guard(): Compare[] {
    return [compare(this.key).createRevision('=', this.fencingToken)]
  }

  /** Runs the callback, and resolves when the key may be deleted. Never rejects. */
  async run(): Promise<void> {
    const { callbacks, failures, scope } = this.#deps
    const stopped = this.#stopped.promise
    await Promise.race([callbacks.get(this.shard), stopped])
    const startedAtMs = scope.client.clock.now()
    const { thrown } = this.#session.alive && !this.isLeaving ? await this.#call() : {}
    if (thrown && !isCausedByAbort(thrown.error, this.#callback!)) {
      if (!this.isLeaving) this.state = 'failed'
      this.#callback!.abort('cancelled', this.#createStopError('failed', thrown.error))
      await waitAtMost(scope.client, stopped, failures.add(this.shard, thrown.error, startedAtMs))
    } else await stopped
    this.state = 'ended'
    this.#activity?.end('released')
  }

  /** Aborts the signal. The key stays until the callback has ended. */
  stop(reason: 'moving' | 'removed' | 'closing'): void {
    if (this.isLeaving) return
    this.#leave(reason === 'closing' ? 'closing' : 'cancelled', this.#createStopError(reason))
  }

  /** Aborts the signal because the key is gone, or is about to go. */
  lose(reason: LossReason, cause?: unknown): void {
    if (this.state === 'ended') return
    const session = this.#session
    if (this.state === 'running' || this.#callback?.isRunning)
      session.reportLoss(this.#work, reason)
    const error = new LostError(this.#label, reason, cause, session.findLossCause(reason))
    // Closing a session is a way to release its keys.
    if (reason !== 'closed') this.#activity?.fail(error)
    this.#activity?.end(reason === 'closed' ? 'released' : 'lost')
    this.#activity = undefined
    this.#leave('lost', error)
  }

  get #label(): string {
    return `The shard '${this.shard}' of '${this.#deps.scope.name}'`
  }

  get #work() {
    return { kind: 'shard', name: this.#deps.scope.name, id: this.shard } as const
  }

  async #call(): Promise<Outcome> {
    const { scope, work, callbacks, stopMs } = this.#deps
    const { shard, fencingToken } = this
    const subject = { type: 'shard.term', name: scope.name, shard, fencingToken } as const
    this.#activity = recipeTelemetry.observer?.start(scope.client.clock, subject)
    const terms = { stopMs, activity: this.#activity }
    const callback = new Callback(scope, this.#session, this.key, this.#work, terms)
    const term = {
      shard,
      fencingToken,
      guard: () => this.guard(),
      get signal() {
        return callback.signal
      },
    }
    const { promise: ended, resolve: onEnd } = Promise.withResolvers<Outcome>()
    this.#callback = callback
    this.#term = term
    this.state = 'running'
    callbacks.set(shard, ended)
    callback.start(() => work(term), onEnd)
    const outcome = await ended
    callbacks.delete(shard)
    callback.end()
    return outcome
  }

  #leave(cause: 'closing' | 'cancelled' | 'lost', error: Error): void {
    const { scope, callbacks, failures, stopMs } = this.#deps
    const callback = this.#callback
    if (callback?.isRunning && !this.isLeaving)
      void waitAtMost(scope.client, callbacks.get(this.shard)!, stopMs).then(
        (hasEnded) => hasEnded || failures.addStuck(this.shard, stopMs, () => callback.isRunning),
      )
    this.state = 'stopping'
    callback?.abort(cause, error)
    this.#stopped.resolve()
  }

  #createStopError(reason: keyof typeof STOP_REASONS, cause?: unknown): ConclaveError {
    return new ConclaveError('cancelled', `${this.#label} ${STOP_REASONS[reason]}.`, { cause })
  }
}
