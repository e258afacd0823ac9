/**
 * Lets a handler run while no other handler of the process does, to find out whether its item is
 * the one that crashes workers.
 *
 * Handlers may hang or wait for each other, so no wait lasts long: an isolated attempt waits at most
 * {@link ISOLATION_MS} for running handlers, and holds back others for at most as long. Two isolated
 * attempts never overlap.
 *
 * The gate also lets the event loop turn between handlers that start together and compute.
 */

import type { Clock, Keyspace } from '../../../client/index.js'
import { takeBreak } from '../../core/loop-break.js'
import { onAbort } from '../../core/retry/abort.js'

/** Upper bound on each wait, in milliseconds. */
export const ISOLATION_MS = 10_000
/** The loop turns once handlers have held it for this long, in milliseconds. */
const BUSY_MS_MAX = 10

/** Gates by clock, which a client shares with its namespaces. */
const gates = new WeakMap<Clock, HandlerGate>()

/** Admits the handlers of all consumers on one client, whatever their queue. */
export class HandlerGate {
  /** Sum of the `concurrency` of all consumers. */
  slots = 0
  readonly #clock: Clock
  readonly #waiters = new Set<() => void>()
  #runningCount = 0
  /** Time in the calls to handlers since the last break, in milliseconds. */
  #busyMs = 0
  #break: Promise<void> | undefined
  /** State of the isolated attempt. `overdue`: it still runs, but no longer holds back others. */
  #isolation: 'none' | 'exclusive' | 'overdue' = 'none'

  private constructor(clock: Clock) {
    this.#clock = clock
  }

  static forClient({ clock }: Keyspace): HandlerGate {
    return gates.getOrInsertComputed(clock, () => new HandlerGate(clock))
  }

  /** Whether a handler can start at once. */
  get isOpen(): boolean {
    return this.#isolation !== 'exclusive'
  }

  /** Calls `work` once the gate is open. Returns false instead if the signal aborts first. */
  async run(signal: AbortSignal, work: () => Promise<void>): Promise<boolean> {
    while ((this.#break || !this.isOpen) && !signal.aborted)
      await (this.#break ?? this.#waitForChange(signal))
    if (signal.aborted) return false
    this.#runningCount++
    try {
      await work()
    } finally {
      if (--this.#runningCount === 0) this.#notify()
    }
    return true
  }

  /**
   * Calls `work` in isolation. Returns false instead if the signal aborts first, or another
   * isolated attempt is overdue.
   */
  async runIsolated(signal: AbortSignal, work: () => Promise<void>): Promise<boolean> {
    while (!this.isOpen && !signal.aborted) await this.#waitForChange(signal)
    if (signal.aborted || this.#isolation === 'overdue') return false
    this.#isolation = 'exclusive'
    let hasWaited = false
    let timer = this.#clock.after(ISOLATION_MS, () => {
      hasWaited = true
      this.#notify()
    })
    try {
      while (this.#runningCount > 0 && !hasWaited && !signal.aborted)
        await this.#waitForChange(signal)
      if (signal.aborted) return false
      timer.cancel()
      timer = this.#clock.after(ISOLATION_MS, () => {
        this.#isolation = 'overdue'
        this.#notify()
      })
      await work()
      return true
    } finally {
      timer.cancel()
      this.#isolation = 'none'
      this.#notify()
    }
  }

  /** Calls a handler, and holds back the next ones if handlers have blocked the loop. */
  measure(start: () => void): void {
    const startMs = this.#clock.now()
    start()
    this.#busyMs += this.#clock.now() - startMs
    if (this.#busyMs < BUSY_MS_MAX) return
    this.#break ??= new Promise((resolve) =>
      takeBreak(this.#clock, this.#busyMs, () => {
        this.#busyMs = 0
        this.#break = undefined
        resolve()
      }),
    )
  }

  async #waitForChange(signal: AbortSignal): Promise<void> {
    const removeListener = onAbort(signal, () => this.#notify())
    await new Promise<void>((resolve) => this.#waiters.add(resolve))
    removeListener()
  }

  #notify(): void {
    if (this.#waiters.size === 0) return
    for (const resolve of this.#waiters) resolve()
    this.#waiters.clear()
  }
}
