/**
 * Tracks the pending calls and async listeners of recipes, so that `close()` can wait for them.
 *
 * Closing waits in rounds, each for the work that was pending at its start. Work may thus start more
 * work, but a loop that makes calls until they fail does not use up the time limit.
 */

import type { Keyspace } from '../../../client/index.js'
import { LinkedList, nextTurn } from '../../../client/internal.js'
import { callListener } from '../callbacks/context.js'
import { OWN_CLOSE_ADVICE } from '../losses/loss.js'
import { CLOSE_TIMEOUT_MS } from '../session/closing.js'
import { CHECK_INTERVAL_MS, waitAtMost } from '../waiting/time-limit.js'

/** A call of a recipe, or of one of its listeners. */
export interface Task {
  readonly type: 'call' | 'listener'
  /** The full name of the recipe. */
  readonly name: string
  readonly promise: Promise<unknown>
  /** Whether closing must not wait for it at present. */
  readonly isExempt: (() => boolean) | undefined
  isSettled: boolean
}

const ROUNDS_MAX = 10
/** How long an acquisition counts for a client that has no time limit, in milliseconds. */
const ACQUISITION_MS = 5_000
const LOGGED_NAMES_MAX = 10

/** The recipes of each client that have tasks. */
const busyRecipes = new WeakMap<Keyspace, LinkedList<PendingWork>>()

const closingOwners = new WeakMap<Keyspace, Set<{ readonly prefix: string }>>()

/**
 * Lets the recipes under a prefix close without waiting for their tasks, because the caller does that
 * within its own time limit. Returns a function that ends this. It goes by the prefix, because a
 * recipe that the program creates on `app.client` has no `Owner`.
 */
export function takeOverWaiting(client: Keyspace, prefix: string): () => void {
  const owner = { prefix }
  const owners = closingOwners.get(client) ?? new Set()
  closingOwners.set(client, owners.add(owner))
  return () => owners.delete(owner)
}

/** The tasks of one recipe object. */
export class PendingWork {
  readonly #client: Keyspace
  readonly #name: string
  #busy: { readonly tasks: LinkedList<Task>; readonly link: { remove(): void } } | undefined

  /** @param name the full name of the recipe. */
  constructor(client: Keyspace, name: string) {
    this.#client = client
    this.#name = name
  }

  /** Returns the tasks of all recipes of a client that closing has to wait for. */
  static listAll(client: Keyspace): Task[] {
    return [...(busyRecipes.get(client) ?? [])].flatMap((recipe) => recipe.#list())
  }

  /**
   * Tracks a call. Give the returned promise to the program, so that Node reports it if unhandled.
   *
   * @param waitsForOthers whether the call now waits for something other than the cluster.
   */
  track<T>(call: Promise<T>, waitsForOthers?: () => boolean): Promise<T> {
    return this.#add('call', call, waitsForOthers)
  }

  /** Tracks a call that may have no time limit. It counts for at most the client's `timeoutMs`. */
  trackAcquisition<T>(call: Promise<T>, waitsForOthers: () => boolean): Promise<T> {
    const { clock, timeoutMs = ACQUISITION_MS } = this.#client
    const endMs = clock.now() + timeoutMs
    return this.track(call, () => clock.now() > endMs || waitsForOthers())
  }

  /** Calls a listener, and tracks the promise that it returns. */
  runListener(listener: () => unknown): Promise<unknown> | undefined {
    const running = callListener(listener)
    return running && this.#add('listener', running, undefined)
  }

  /** Stops a recipe, and gives {@link finish} what is left of `drainMs` milliseconds. */
  async finishAfter(drainMs: number, stop: (drainMs: number) => unknown): Promise<void> {
    const endMs = this.#client.clock.now() + drainMs
    await stop(drainMs)
    await this.finish(endMs - this.#client.clock.now())
  }

  /** Waits for the tasks, for up to `timeoutMs` milliseconds or 3 s if that is longer. Logs the rest. */
  async finish(timeoutMs = 0): Promise<void> {
    for (const { prefix } of closingOwners.get(this.#client) ?? [])
      if (this.#name.startsWith(prefix)) return
    const { clock } = this.#client
    const endMs = clock.now() + Math.max(timeoutMs, CLOSE_TIMEOUT_MS)
    const isLate = () => clock.now() >= endMs
    const left = await waitForTasks(this.#client, () => this.#list(), isLate)
    warnOfTasks(this.#client, left, timeoutMs > 0 ? ', or raise drainMs' : '')
  }

  #list(): Task[] {
    return [...(this.#busy?.tasks ?? [])].filter(isAwaited)
  }

  #add<T>(type: Task['type'], promise: Promise<T>, isExempt: Task['isExempt']): Promise<T> {
    const client = this.#client
    if (!busyRecipes.has(client)) busyRecipes.set(client, new LinkedList())
    this.#busy ??= { tasks: new LinkedList(), link: busyRecipes.get(client)!.add(this) }
    const busy = this.#busy
    const task = { type, name: this.#name, promise, isExempt, isSettled: false }
    const link = busy.tasks.add(task)
    const remove = () => {
      task.isSettled = true
      link.remove()
      if (busy.tasks.first !== undefined) return
      busy.link.remove()
      this.#busy = undefined
    }
    promise.then(remove, remove)
    return promise.then()
  }
}

function isAwaited({ isSettled, isExempt }: Task): boolean {
  return !isSettled && !isExempt?.()
}

/**
 * Waits for the listed tasks, and for those that they start. Never rejects.
 *
 * @returns the tasks that were pending when `shouldStop` returned true.
 */
export async function waitForTasks(
  client: Keyspace,
  list: () => Task[],
  shouldStop: () => boolean,
): Promise<Task[]> {
  for (let round = 0; round < ROUNDS_MAX; round++) {
    let tasks = list()
    if (tasks.length === 0) break
    const settled = Promise.allSettled(tasks.map(({ promise }) => promise))
    for (; tasks.length > 0; tasks = tasks.filter(isAwaited)) {
      // The timers of a closed client would let the process exit during the wait.
      if (shouldStop() || client.closed) return tasks
      await waitAtMost(client, settled, CHECK_INTERVAL_MS)
    }
    await nextTurn(client.clock)
  }
  return []
}

/** Logs the tasks that closing has stopped waiting for, if there are any. */
export function warnOfTasks(client: Keyspace, tasks: readonly Task[], remedy: string): void {
  if (tasks.length === 0 || client.closed) return
  const labels = [...new Set(tasks.map(({ type, name }) => `a ${type} of '${name}'`))]
  client.log?.warn(
    `Closing has stopped waiting for ${labels.slice(0, LOGGED_NAMES_MAX).join(', ')} (${tasks.length} pending). ` +
      `Await such work before close()${remedy}. ${OWN_CLOSE_ADVICE}`,
  )
}
