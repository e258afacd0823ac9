/** Merges the concurrent requests of one client for one key, so that they do not race each other. */

import type { Keyspace } from '../../../client/index.js'
import { type PromiseWithResolvers, promiseWithResolvers } from '../../../client/internal.js'

interface Batch<Request, Result> {
  readonly requests: Request[]
  readonly result: PromiseWithResolvers<Result>
}

/** A key that has requests. */
interface BusyKey<Request, Result> {
  /** The batch that has not started yet. */
  next: Batch<Request, Result> | undefined
}

/**
 * Runs one batch at a time for each client and key, whichever objects the requests come from.
 * Requests that arrive while a batch runs form the next one, so a batch always starts after all of
 * its requests were made. An idle key takes no memory.
 */
export class SharedBatches<Request, Result> {
  readonly #run: (requests: readonly Request[]) => Promise<Result>
  readonly #busyKeys = new WeakMap<Keyspace, Map<string, BusyKey<Request, Result>>>()

  /** @param run serves the requests, oldest first. All of them get its result or its error. */
  constructor(run: (requests: readonly Request[]) => Promise<Result>) {
    this.#run = run
  }

  /** Adds a request to the next batch, and returns the result of that batch. */
  add(client: Keyspace, key: string, request: Request): Promise<Result> {
    let keys = this.#busyKeys.get(client)
    if (keys === undefined) {
      keys = new Map()
      this.#busyKeys.set(client, keys)
    }
    const busy = keys.get(key) ?? this.#open(keys, key)
    if (busy.next === undefined) busy.next = { requests: [request], result: promiseWithResolvers() }
    else busy.next.requests.push(request)
    return busy.next.result.promise
  }

  #open(keys: Map<string, BusyKey<Request, Result>>, key: string): BusyKey<Request, Result> {
    const busy = { next: undefined }
    keys.set(key, busy)
    void this.#serve(busy, () => keys.delete(key))
    return busy
  }

  async #serve(busy: BusyKey<Request, Result>, onIdle: () => void): Promise<void> {
    do {
      // Requests that are made at the same time join the batch.
      await undefined
      const { requests, result } = busy.next!
      busy.next = undefined
      try {
        result.resolve(await this.#run(requests))
      } catch (error) {
        result.reject(error)
      }
    } while (busy.next !== undefined)
    onIdle()
  }
}
