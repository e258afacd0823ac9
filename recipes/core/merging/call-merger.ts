/** Collects the concurrent calls of one client, so that one request can serve several of them. */

import type { Keyspace } from '../../../client/index.js'
import { ClientMap } from '../../../client/internal.js'

/** How calls form batches that do not conflict with each other, and so need not wait. */
export interface Overlap<Call> {
  /** As soon as this many calls wait, they are sent. Default: no limit. */
  readonly callsMax?: number
  /** Returns how many calls, from this index on, fit into one batch: at least 1. Default: all. */
  readonly countFitting?: (calls: readonly Call[], from: number) => number
}

/** Serves calls, oldest first. All of them get its result or its error. */
type Send<Call, Result> = (calls: readonly Call[], client: Keyspace) => Promise<Result>

interface Waiting<Call, Result> {
  readonly call: Call
  resolve(result: Result): void
  reject(error: unknown): void
}

/**
 * Merges the calls with the same client and key, whichever objects they come from. A batch always
 * starts after all of its calls were made, and an idle key takes no memory.
 *
 * A call for an idle key waits only for a microtask. Otherwise it waits for the running batch, or
 * with `overlap` for the end of the turn of the event loop.
 */
export class CallMerger<Call, Result> {
  readonly #send: Send<Call, Result>
  readonly #overlap: Overlap<Call> | undefined
  readonly #busyKeys = new ClientMap<{ waiting: Waiting<Call, Result>[]; runningCount: number }>()

  constructor(send: Send<Call, Result>, overlap?: Overlap<Call>) {
    this.#send = send
    this.#overlap = overlap
  }

  /** Adds a call to the next batch, and returns the result of that batch. */
  add(client: Keyspace, key: string, call: Call): Promise<Result> {
    const keys = this.#busyKeys
    const busy = keys.get(client, key) ?? keys.set(client, key, { waiting: [], runningCount: 0 })
    return new Promise((resolve, reject) => {
      const count = busy.waiting.push({ call, resolve, reject })
      if (count === this.#overlap?.callsMax) this.#flush(client, key)
      if (count > 1) return
      if (busy.runningCount === 0) void Promise.resolve().then(() => this.#flush(client, key))
      else if (this.#overlap) client.clock.soon(() => this.#flush(client, key))
    })
  }

  /** Whether calls wait or run for this key, or else for any. */
  isBusy(client: Keyspace, key?: string): boolean {
    return this.#busyKeys.has(client, key)
  }

  /** Sends the waiting calls now. */
  #flush(client: Keyspace, key: string): void {
    const waiting = this.#busyKeys.get(client, key)?.waiting.splice(0) ?? []
    const calls = waiting.map(({ call }) => call)
    for (let from = 0, to = 0; from < calls.length; from = to) {
      to += this.#overlap?.countFitting?.(calls, from) ?? calls.length
      void this.#serve(client, key, calls.slice(from, to), waiting.slice(from, to))
    }
  }

  async #serve(client: Keyspace, key: string, calls: Call[], batch: Waiting<Call, Result>[]) {
    const busy = this.#busyKeys.get(client, key)!
    busy.runningCount++
    try {
      const result = await this.#send(calls, client)
      for (const { resolve } of batch) resolve(result)
    } catch (error) {
      for (const { reject } of batch) reject(error)
    }
    // Callers that continue at once join the next batch.
    await undefined
    if (--busy.runningCount > 0) return
    if (busy.waiting.length === 0) this.#busyKeys.delete(client, key)
    else if (!this.#overlap) this.#flush(client, key)
  }
}
