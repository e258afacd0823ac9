/** Merges the concurrent requests of one client for one key, so that they do not race each other. */

import type { Keyspace } from '../../client/index.js'

interface Batch<Request, Result> {
  readonly requests: Request[]
  readonly result: Promise<Result>
}

/**
 * Runs one batch at a time for each client and key, whichever objects the requests come from.
 * Requests that arrive while a batch runs form the next one, so a batch always starts after all of
 * its requests were made. An idle key takes no memory.
 */
export class SharedBatches<Request, Result> {
  readonly #run: (requests: readonly Request[]) => Promise<Result>
  /** The newest batch of each key, and whether it still takes requests. */
  readonly #newest = new WeakMap<Keyspace, Map<string, Batch<Request, Result>>>()
  readonly #started = new WeakSet<readonly Request[]>()

  /** @param run serves the requests, oldest first. All of them get its result or its error. */
  constructor(run: (requests: readonly Request[]) => Promise<Result>) {
    this.#run = run
  }

  /** Adds a request to the next batch, and returns the result of that batch. */
  add(client: Keyspace, key: string, request: Request): Promise<Result> {
    if (!this.#newest.has(client)) this.#newest.set(client, new Map())
    const batches = this.#newest.get(client)!
    const newest = batches.get(key)
    if (newest !== undefined && !this.#started.has(newest.requests)) {
      newest.requests.push(request)
      return newest.result
    }
    const requests = [request]
    const start = async () => {
      this.#started.add(requests)
      try {
        return await this.#run(requests)
      } finally {
        if (batches.get(key)?.requests === requests) batches.delete(key)
      }
    }
    const result = (newest?.result ?? Promise.resolve()).then(start, start)
    batches.set(key, { requests, result })
    return result
  }
}
