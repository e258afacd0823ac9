/**
 * Handles callbacks that call the `close()` of their own recipe, which waits for them.
 *
 * A call counts only once code waits for its promise. The caller may then be awaiting it, or may be
 * working on, and it may have shared the promise with the recipe's other callbacks. These look alike.
 * While a caller runs, no limit therefore stops any of them. When their time is up, the call resolves,
 * and their time starts again.
 */

import type { Keyspace } from '../../../client/index.js'
import { promiseWithResolvers } from '../../../client/internal.js'
import { waitUntil } from '../waiting/time-limit.js'

/** How long a call still waits for callbacks that have not made it, in milliseconds. */
export const OTHERS_WAIT_MS = 5_000

/** A callback or listener that may be awaiting a call. */
interface Awaiter {
  readonly isRunning: boolean
  readonly recipes: readonly object[]
}

/** A callback for which closing waits. */
export interface AwaitedCallback extends Awaiter {
  readonly state: string
  /** Whether its time is up. */
  readonly isDue: boolean
}

const byRecipe = new WeakMap<object, OwnClose>()
/** A caller may belong to another recipe, as a lock's callback inside a handler does. */
const byCaller = new WeakMap<Awaiter, Set<OwnClose>>()

/** The calls to one recipe's `close()` that its own callbacks have made. */
export class OwnClose {
  readonly #client: Keyspace
  readonly #listCallbacks: () => readonly AwaitedCallback[]
  /** The recipe's callbacks that have made a call. */
  readonly #callers = new Set<Awaiter>()
  readonly #early = promiseWithResolvers<void>()
  #resolvedAtMs: number | undefined
  #isWatching = false
  /** When the wait for the others ends at the latest. Set when the time of all callbacks is up. */
  #endMs: number | undefined

  private constructor(client: Keyspace, listCallbacks: () => readonly AwaitedCallback[]) {
    this.#client = client
    this.#listCallbacks = listCallbacks
  }

  /** @param listCallbacks returns the callbacks for which closing still waits. */
  static of(recipe: object, client: Keyspace, listCallbacks: () => readonly AwaitedCallback[]) {
    if (!byRecipe.has(recipe)) byRecipe.set(recipe, new OwnClose(client, listCallbacks))
    return byRecipe.get(recipe)!
  }

  /** Returns those whose calls a callback may be awaiting. */
  static listFor(callback: Awaiter): OwnClose[] {
    const shared = callback.recipes.flatMap((recipe) => byRecipe.get(recipe) ?? [])
    return [...shared, ...(byCaller.get(callback) ?? [])]
  }

  /** Whether a running callback has made a call. */
  get hasRunningCaller(): boolean {
    for (const { isRunning } of this.#callers) if (isRunning) return true
    return false
  }

  isCalledBy(callback: Awaiter): boolean {
    return byCaller.get(callback)?.has(this) ?? false
  }

  /**
   * Adds a call for which code waits. It resolves early only while one of its own callers runs.
   *
   * @param own the recipe's callbacks that have started the current code.
   * @param all these, and the callbacks of other recipes.
   */
  add(own: readonly Awaiter[], all: readonly Awaiter[], resolve: () => void): void {
    for (const caller of own) this.#callers.add(caller)
    for (const caller of all) byCaller.set(caller, (byCaller.get(caller) ?? new Set()).add(this))
    if (!this.#isWatching) void this.#resolveWhenDue()
    void this.#early.promise.then(() => own.some(({ isRunning }) => isRunning) && resolve())
  }

  /** Ends the time of all callbacks. The calls resolve by `endMs`, on the client's monotonic clock. */
  markDue(endMs: number): void {
    this.#endMs ??= endMs
  }

  /** Whether a limit has to wait: for the calls to resolve, and then for `ms` milliseconds. */
  delays(ms: number): boolean {
    if (this.#resolvedAtMs === undefined) return this.hasRunningCaller
    return this.#client.clock.now() < this.#resolvedAtMs + ms
  }

  async #resolveWhenDue(): Promise<void> {
    const areAll = (isMet: (callback: AwaitedCallback) => boolean) =>
      this.#listCallbacks().every(isMet)
    const wait = (isMet: () => boolean, ms: number) =>
      waitUntil(this.#client, () => !this.hasRunningCaller || isMet(), ms)
    const isDue = () => this.#endMs !== undefined || areAll((one) => one.isDue || !one.isRunning)
    const isLate = () => this.#endMs !== undefined && this.#client.clock.now() >= this.#endMs
    // The program may exit when the call resolves, so the others' outcomes should be stored by then.
    const isSettled = (one: AwaitedCallback) =>
      one.isRunning ? this.isCalledBy(one) : one.state === 'ended'
    this.#isWatching = true
    await wait(isDue, Number.POSITIVE_INFINITY)
    await wait(() => isLate() || areAll(isSettled), OTHERS_WAIT_MS)
    this.#isWatching = false
    if (!this.hasRunningCaller) return
    this.#resolvedAtMs ??= this.#client.clock.now()
    this.#early.resolve()
  }
}
