/** Keeps an instance in a set through all its sessions, until its coordinator closes. */

import { recipeTelemetry, runInCleanContext, toError } from '../../client/internal.js'
import { STOP_TIMEOUT_MS } from '../core/callbacks/callback.js'
import { isTransient, LostError } from '../core/errors.js'
import type { FailureReporter } from '../core/failure-reporter.js'
import { BackOff } from '../core/retry/back-off.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { Scope } from '../core/scope/scope.js'
import { RESPONSE_MS } from '../core/waiting/limits.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import { ShardFailures } from './shard-failures.js'
import { ShardMember } from './shard-member.js'
import type { ShardTerm, ShardWork, TermDependencies } from './shard-term.js'
import { ShardView } from './shard-view.js'

/** The background work of `Shards.run`. It starts at once. */
export class ShardRunner {
  readonly #deps: TermDependencies
  readonly #view: ShardView
  readonly #reporter: FailureReporter
  readonly #leaving = new AbortController()
  readonly #running: Promise<void>
  /** The shards that have changed since the member was last updated. */
  #changed: Set<string> | undefined
  #member: ShardMember | undefined

  constructor(parent: CoordinatorScope, path: string, work: ShardWork) {
    const scope = new Scope(parent.client, path, parent)
    const stopMs = Math.max(parent.closeTimeoutMs, STOP_TIMEOUT_MS)
    const isClosed = () => this.#leaving.signal.aborted
    this.#deps = { scope, work, stopMs, failures: new ShardFailures(scope), callbacks: new Map() }
    this.#reporter = scope.createReporter('shards', `The set of shards '${path}'`, isClosed)
    this.#view = new ShardView(scope.client, path, (shard) => this.#handleChange(shard))
    this.#view.cache.on('error', (error) => this.#reporter.reportFailure(error))
    this.#view.cache.on('relisted', () => this.#reporter.reportRecovery())
    this.#running = runInCleanContext(() => this.#run())
    scope.join({
      named: { path, recipe: this },
      listProblems: () => [this.#reporter.problem],
      handOver: (timeoutMs) => this.#handOver(timeoutMs),
      end: () => this.#view.cache.close(),
    })
  }

  /** See `Shards.owned`. */
  findTerm(shard: string): ShardTerm | undefined {
    return this.#member?.owned.get(shard)?.term
  }

  async #run(): Promise<void> {
    const { scope } = this.#deps
    const { signal } = this.#leaving
    const sessions = scope.openSessions('shard', {})
    const backOff = new BackOff(scope.client, new AbortController().signal)
    const isAlive = () => this.#member?.session.alive === true
    while ((!signal.aborted || isAlive()) && !scope.client.closed && !scope.refuses('everything')) {
      try {
        if (!isAlive()) {
          const session = await sessions.get({ signal })
          if (signal.aborted) return
          this.#member = new ShardMember(this.#deps, this.#view, session, this.#member?.session.id)
        }
        await this.#member!.run(() => this.#reporter.reportRecovery())
        if (isAlive()) return
      } catch (error) {
        if (signal.aborted && !isAlive()) return
        if (!isTransient(error) && !(error instanceof LostError))
          this.#reporter.reportFailure(toError(error))
        await backOff.wait(100)
      }
    }
  }

  #handleChange(shard: string | undefined): void {
    if (this.#changed === undefined) void Promise.resolve().then(() => this.#update())
    this.#changed ??= new Set()
    if (shard !== undefined) this.#changed.add(shard)
  }

  #update(): void {
    this.#track()
    const changed = this.#changed!
    this.#changed = undefined
    for (const shard of changed)
      if (!this.#view.shards.has(shard)) this.#deps.failures.forget(shard)
    this.#member?.update(changed)
  }

  /** Repeated, since an observer may be added at any time. */
  #track(): void {
    const view = this.#view
    recipeTelemetry.observer?.track({
      type: 'shards',
      name: this.#deps.scope.name,
      isClosed: () => this.#leaving.signal.aborted || this.#deps.scope.client.closed,
      read: async () => {
        const terms = [...(this.#member?.owned.values() ?? [])].filter(({ term }) => term)
        return { owned: terms.length, size: view.shards.size, unowned: view.free.size }
      },
    })
  }

  /** Resolves when the callbacks have ended, and the cluster has had its time to confirm the hand-over. */
  async #handOver(timeoutMs: number): Promise<void> {
    this.#leaving.abort()
    // Most of the time is for the callbacks.
    await this.#member?.leave(timeoutMs / 10)
    await Promise.all(this.#deps.callbacks.values())
    const [{ client }, { keys, shards }] = [this.#deps.scope, this.#view]
    const noteTime = () =>
      client.kv.put(keys.left, String(client.clock.wall()), { timeoutMs: RESPONSE_MS })
    const noted = shards.size > 0 && this.#member?.session.alive && noteTime().catch(() => {})
    await waitAtMost(client, Promise.all([this.#running, noted]), RESPONSE_MS)
  }
}
