/** Merges the concurrent requests of one client for one key, so that they do not race each other. */

import type { Keyspace } from '../../client/index.js'

interface Batch<Request, Result> {
  readonly requests: Request[]
  readonly result: Promise<Result>
  /** A batch takes no more requests once it has started. */
  hasStarted: boolean
}

/**
 * Runs one batch at a time for each client and key, whichever objects the requests come from.
 * Requests that arrive while a batch runs form the next one, so a batch always starts after all of
 * its requests were made. An idle key takes no memory.
 */
export class SharedBatches<Request, Result> {
  readonly #run: (requests: readonly Request[]) => Promise<Result>
  /** The newest batch of each key. */
  readonly #newest = new WeakMap<Keyspace, Map<string, Batch<Request, Result>>>()

  /** @param run serves the requests, oldest first. All of them get its result or its error. */
  constructor(run: (requests: readonly Request[]) => Promise<Result>) {
    this.#run = run
  }

  /** Adds a request to the next batch, and returns the result of that batch. */
  add(client: Keyspace, key: string, request: Request): Promise<Result> {
    if (!this.#newest.has(client)) this.#newest.set(client, new Map())
    const batches = this.#newest.get(client)!
    const newest = batches.get(key)
    if (newest !== undefined && !newest.hasStarted) {
      newest.requests.push(request)
      return newest.result
    }
    const start = async () => {
      batch.hasStarted = true
      try {
        return await this.#run(batch.requests)
      } finally {
        if (batches.get(key) === batch) batches.delete(key)
      }
    }
    const result = (newest?.result ?? Promise.resolve()).then(start, start)
    const batch: Batch<Request, Result> = { requests: [request], result, hasStarted: false }
    batches.set(key, batch)
    return result
  }
}
