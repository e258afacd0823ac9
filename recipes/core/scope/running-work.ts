/**
 * Tracks the work of a recipe that `close()` waits for: calls, async listeners, callbacks, and what
 * the program holds without a callback.
 *
 * Closing waits in rounds, each for the work that was running at its start. Work may thus start more
 * work, but a loop that makes calls until they fail does not use up the time limit.
 */

import type { Keyspace } from '../../../client/index.js'
import { LinkedList, nextTurn } from '../../../client/internal.js'
import { OWN_CLOSE_ADVICE } from '../losses/loss.js'
import type { Work } from '../session/retained-keys.js'
import { CHECK_INTERVAL_MS, CLOSE_TIMEOUT_MS, waitAtMost } from '../waiting/time-limit.js'
import { callListener } from './callers.js'

/** A call of a recipe, a call of one of its listeners, a request to another service, or a leader's resignation. */
export interface Call {
  readonly type: 'call' | 'listener' | 'fetch' | 'resignation'
  /** The full name of the recipe, or the name of the service. */
  readonly name: string
  /** Whether it now waits for other processes. */
  readonly isExempt?: (() => boolean) | undefined
}

/** A lock, a permit or an item that has been handed out, until it is released or lost. */
export interface Hold {
  readonly type: 'hold'
  readonly work: Work
  /** Whether a callback runs under it. Closing then waits for that callback instead. */
  isExempt(): boolean
  /** Aborts its signal. It stays held. */
  interrupt(): void
}

/** A `Callback`, which documents these members. */
export interface RunningCallback {
  readonly type: 'callback'
  readonly work: Work
  readonly isRunning: boolean
  abandonIfReplaceable(): void
  reportOverdue(cause: 'closing'): void
}

/** A piece of running work. */
export type Task = Call | Hold | RunningCallback

/** The tasks of one type. */
export type TaskOf<Type extends Task['type']> = Task & { readonly type: Type }

/** Has {@link waitForTasks} not wait for tasks that start later. */
export const ONE_ROUND = 1
const ROUNDS_MAX = 10
/** How long an acquisition counts for a client that has no time limit, in milliseconds. */
const ACQUISITION_MS = 5_000
const LOGGED_NAMES_MAX = 10

/** The recipes of each client that have tasks. */
const busyRecipes = new WeakMap<Keyspace, LinkedList<RunningWork>>()
/** The prefixes of the coordinators on each client that are closing. */
const closingPrefixes = new WeakMap<Keyspace, LinkedList<string>>()

/** A task in the running work, until {@link end}. */
export class Entry<T extends Task = Task> {
  readonly task: T
  readonly work: RunningWork
  /** Whether closing has aborted the signal of this hold. */
  isInterrupted = false
  #link: { remove(): void } | undefined
  #ended: PromiseWithResolvers<void> | undefined

  constructor(task: T, work: RunningWork, entries: LinkedList<Entry>) {
    this.task = task
    this.work = work
    this.#link = entries.add(this)
  }

  /** Whether closing has to wait for it. The timers of a closed client would not outlast a call. */
  get isAwaited(): boolean {
    const task: Task = this.task
    if (this.#link === undefined) return false
    if (task.type === 'callback' || task.type === 'fetch') return true
    return !task.isExempt?.() && (task.type === 'hold' || !this.work.client.closed)
  }

  /** Resolves on {@link end}. Read it only before that. */
  get ended(): Promise<void> {
    this.#ended ??= Promise.withResolvers()
    return this.#ended.promise
  }

  /** Idempotent. */
  end(): void {
    this.#link?.remove()
    this.#link = undefined
    this.#ended?.resolve()
    this.work.leaveIfIdle()
  }
}

/** The tasks of one recipe object. */
export class RunningWork {
  readonly client: Keyspace
  /** The full name of the recipe. */
  readonly name: string
  /** Identifies the recipe's coordinator, if it has one. */
  readonly parent: object | undefined
  readonly #entries = new LinkedList<Entry>()
  #busyLink: { remove(): void } | undefined

  constructor(client: Keyspace, name: string, parent?: object) {
    this.client = client
    this.name = name
    this.parent = parent
  }

  /** Returns the work of all recipes on a client that have any. */
  static listBusy(client: Keyspace): RunningWork[] {
    return [...(busyRecipes.get(client) ?? [])]
  }

  /**
   * Lets the recipes under a prefix close without waiting for their calls, because a coordinator does
   * that within its own time limit. That includes those which the program has created on its client.
   *
   * @returns a function that ends this.
   */
  static takeOver(client: Keyspace, prefix: string): () => void {
    const link = closingPrefixes.getOrInsertComputed(client, createList<string>).add(prefix)
    return () => link.remove()
  }

  add<T extends Task>(task: T): Entry<T> {
    this.#busyLink ??= busyRecipes
      .getOrInsertComputed(this.client, createList<RunningWork>)
      .add(this)
    return new Entry(task, this, this.#entries)
  }

  /** Only for {@link Entry.end}. */
  leaveIfIdle(): void {
    if (this.#entries.first !== undefined) return
    this.#busyLink?.remove()
    this.#busyLink = undefined
  }

  /** Returns the tasks of these types that closing has to wait for. */
  list<Type extends Task['type']>(...types: Type[]): Entry<TaskOf<Type>>[] {
    const matches = (entry: Entry) => types.includes(entry.task.type as Type) && entry.isAwaited
    return [...this.#entries].filter(matches) as Entry<TaskOf<Type>>[]
  }

  /**
   * Tracks a call. Give the returned promise to the program, so that Node reports it if unhandled.
   *
   * @param isExempt whether the call now waits for something other than the cluster.
   */
  track<T>(call: Promise<T>, isExempt?: () => boolean): Promise<T> {
    return endWith(call, this.add({ type: 'call', name: this.name, isExempt }))
  }

  /** Tracks a leader that stops for its coordinator. No other coordinator waits for it. */
  trackResignation(closed: Promise<unknown>): Promise<unknown> {
    return endWith(closed, this.add({ type: 'resignation', name: this.name }))
  }

  /** Calls a listener, and tracks the promise that it returns. */
  runListener(listener: () => unknown): Promise<unknown> | undefined {
    const running = callListener(listener)
    return running && endWith(running, this.add({ type: 'listener', name: this.name }))
  }

  /** Stops a recipe, and gives {@link finish} what is left of `drainMs` milliseconds. */
  async finishAfter(drainMs: number, stop: (drainMs: number) => unknown): Promise<void> {
    const endMs = this.client.clock.now() + drainMs
    await stop(drainMs)
    await this.finish(endMs - this.client.clock.now())
  }

  /** Waits for calls and listeners, for `timeoutMs` milliseconds or 3 s if that is longer. Logs the rest. */
  async finish(timeoutMs = 0): Promise<void> {
    const { client } = this
    for (const prefix of closingPrefixes.get(client) ?? []) if (this.name.startsWith(prefix)) return
    const endMs = client.clock.now() + Math.max(timeoutMs, CLOSE_TIMEOUT_MS)
    const list = () => this.list('call', 'listener')
    const left = await waitForTasks(client, list, () => client.clock.now() >= endMs)
    warnOfCalls(client, left, timeoutMs > 0 ? ', or raise drainMs' : '')
  }
}

/**
 * Returns {@link Call.isExempt} for a call that may have no time limit. Closing waits for it while only the
 * cluster is in its way, and for at most the client's `timeoutMs`.
 */
export function exemptAcquisition(client: Keyspace, waitsForOthers: () => boolean): () => boolean {
  const endMs = client.clock.now() + (client.timeoutMs ?? ACQUISITION_MS)
  return () => client.clock.now() > endMs || waitsForOthers()
}

function createList<T>(): LinkedList<T> {
  return new LinkedList()
}

function endWith<T>(promise: Promise<T>, entry: Entry): Promise<T> {
  return promise.then(
    (result) => {
      entry.end()
      return result
    },
    (error) => {
      entry.end()
      throw error
    },
  )
}

/**
 * Waits for the listed tasks, and for those that they start. Never rejects.
 *
 * @returns the tasks that were running when `shouldStop` returned true.
 */
export async function waitForTasks<T extends Task>(
  client: Keyspace,
  list: () => Entry<T>[],
  shouldStop: () => boolean,
  roundsMax = ROUNDS_MAX,
): Promise<Entry<T>[]> {
  for (let round = 0; round < roundsMax; round++) {
    let entries = list()
    if (entries.length === 0) break
    const ended = Promise.all(entries.map(({ ended }) => ended))
    for (; entries.length > 0; entries = entries.filter(({ isAwaited }) => isAwaited)) {
      if (shouldStop()) return entries
      await waitAtMost(client, ended, CHECK_INTERVAL_MS)
    }
    await nextTurn(client.clock)
  }
  return []
}

/** Logs the calls that closing has stopped waiting for, if there are any. */
export function warnOfCalls(client: Keyspace, calls: readonly Entry<Call>[], remedy: string): void {
  if (calls.length === 0) return
  const labels = calls.map(({ task }) => `a ${task.type} of '${task.name}'`)
  client.log?.warn(
    `Closing has stopped waiting for ${listSome(labels)} (${calls.length} pending). ` +
      `Await such work before close()${remedy}. ${OWN_CLOSE_ADVICE}`,
  )
}

/** Aborts the signals of holds, and names each once in the log. @param option the limit of the wait. */
export function interruptHolds(
  { log }: Keyspace,
  all: readonly Entry<Hold>[],
  option: 'closeTimeoutMs' | 'drainMs',
): void {
  const holds = all.filter(({ isInterrupted }) => !isInterrupted)
  if (holds.length === 0) return
  const names = listSome(holds.slice(0, LOGGED_NAMES_MAX).map(({ task }) => describeHold(task)))
  const restCount = holds.length - LOGGED_NAMES_MAX
  log?.warn(
    `close() is still waiting for the release of ${names}${restCount > 0 ? ` and ${restCount} more` : ''}. It now aborts the signal, and other instances may soon take over. Release what you hold before you await close(), or raise ${option}.`,
  )
  for (const hold of holds) {
    hold.isInterrupted = true
    hold.task.interrupt()
  }
}

/** Joins up to ten different labels, for the log. */
export function listSome(labels: readonly string[]): string {
  return [...new Set(labels)].slice(0, LOGGED_NAMES_MAX).join(', ')
}

function describeHold({ work: { kind, name, id } }: Hold): string {
  if (kind === 'item') return `the item ${id} in the queue '${name}'`
  return kind === 'permit' ? `a permit of the semaphore '${name}'` : `the lock '${name}'`
}
