/**
 * Handles a callback that calls the `close()` of its own recipe, which waits for that callback.
 *
 * The callback may be awaiting the call, or may be working on. The two look alike, so the call stays
 * pending until the callback's time is up and the other callbacks have ended. It then resolves, and
 * the callback has more time to return before any limit applies to it.
 */

import type { Keyspace } from '../../../client/index.js'
import { promiseWithResolvers, sleep } from '../../../client/internal.js'
import { waitForAbort } from '../retry/abort.js'
import { CLOSE_TIMEOUT_MS } from '../session/closing.js'
import { waitUntil } from '../waiting/time-limit.js'

/** A callback for which closing waits. */
export interface AwaitedCallback {
  readonly isRunning: boolean
  readonly state: string
  readonly closeCalls: CloseCalls | undefined
}

/** One call to `close()`. */
export class CloseCall {
  readonly #client: Keyspace
  readonly #callers: readonly { readonly isRunning: boolean }[]
  readonly #listCallbacks: () => readonly AwaitedCallback[]
  readonly #early = promiseWithResolvers<void>()
  #isReleasing = false
  isPending = true
  /** The promise for the program. */
  readonly promise: Promise<void>

  /** @param callers the recipe's callbacks that have made the call. */
  constructor(
    client: Keyspace,
    closing: Promise<void>,
    callers: readonly { readonly isRunning: boolean }[],
    listCallbacks: () => readonly AwaitedCallback[],
  ) {
    this.#client = client
    this.#callers = callers
    this.#listCallbacks = listCallbacks
    this.promise = Promise.race([closing, this.#early.promise]).finally(() => {
      this.isPending = false
    })
  }

  /** Resolves the call once the other callbacks have ended, and their outcomes are stored. */
  async resolveAfterOthers(): Promise<void> {
    if (this.#isReleasing) return
    this.#isReleasing = true
    const waitForAll = (isDone: (callback: AwaitedCallback) => boolean, ms: number) =>
      waitUntil(this.#client, () => !this.isPending || this.#listCallbacks().every(isDone), ms)
    await waitForAll((one) => !one.isRunning || !!one.closeCalls?.isDue, Number.POSITIVE_INFINITY)
    await waitForAll((one) => one.isRunning || one.state === 'ended', CLOSE_TIMEOUT_MS)
    this.resolveNow()
  }

  /** Resolves the call, unless its callers have ended, and so cannot be awaiting it. */
  resolveNow(): void {
    if (this.#callers.some(({ isRunning }) => isRunning)) this.#early.resolve()
  }
}

/** The calls to `close()` that one callback has made. */
export class CloseCalls {
  /** Whether the callback's time is up, so that the calls of others no longer wait for it. */
  isDue = false
  readonly #client: Keyspace
  readonly #postponed: Promise<void>[] = []
  readonly #ended = new AbortController()
  #calls: CloseCall[] = []
  #hasHadMoreTime = false

  constructor(client: Keyspace) {
    this.#client = client
  }

  add(call: CloseCall): void {
    this.#calls = [...this.#listPending(), call]
    if (this.isDue) this.markDue()
  }

  /** Records that the callback's time is up. Its calls resolve once the other callbacks have ended. */
  markDue(): void {
    this.isDue = true
    for (const call of this.#calls) void call.resolveAfterOthers()
  }

  /** Resolves the calls, although other callbacks still run. */
  resolveNow(): void {
    for (const call of this.#calls) call.resolveNow()
  }

  /** Calls `task` when the calls have resolved, and the callback has had `ms` more milliseconds. */
  postpone(task: () => void, ms: number): Promise<void> {
    const postponed = this.#wait(ms).then(task)
    this.#postponed.push(postponed)
    return postponed
  }

  /** Postpones no task any longer. Resolves when all have run. */
  end(): Promise<unknown> {
    this.#ended.abort()
    return Promise.all(this.#postponed)
  }

  async #wait(ms: number): Promise<void> {
    const { signal } = this.#ended
    while (!signal.aborted && (!this.#hasHadMoreTime || this.#listPending().length > 0)) {
      const settled = Promise.allSettled(this.#calls.map(({ promise }) => promise))
      await Promise.race([settled, waitForAbort(signal)])
      await sleep(this.#client.clock, ms, signal)
      this.#hasHadMoreTime = true
    }
  }

  #listPending(): CloseCall[] {
    return this.#calls.filter(({ isPending }) => isPending)
  }
}
