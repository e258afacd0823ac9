/**
 * Keeps a group's index up to date. Its source is a client cache, which always reflects a single
 * revision.
 *
 * While the cluster does not respond, the index stays unchanged. If the cache fails, another one is
 * opened after a delay.
 */

import type { Cache, Keyspace } from '../../../client/index.js'
import { pause } from '../../retry/pause.js'
import type { CronKeys, KeyParts } from '../store/keys.js'
import { LiveIndex } from '../store/live-index.js'

/** Receives changes to the index, and failures. */
export interface ViewListener {
  /** The given key has changed. Undefined if any key may have changed. */
  changed(parts: KeyParts | undefined): void
  failed(error: unknown): void
  /** Called instead of `failed` if the user has never had permission to read the records. */
  denied(error: unknown): void
}

const RETRY_MS = 5_000

/** The live records of one group. */
export class LiveView {
  readonly index: LiveIndex
  readonly #client: Keyspace
  readonly #keys: CronKeys
  readonly #listener: ViewListener
  readonly #controller = new AbortController()
  #cache: Cache | undefined
  #isFilled = false
  #wasFilled = false
  /** Closes the current cache. */
  #endCache: () => void = () => {}
  #isRestarting = false

  /** @param getWallMs returns the current time; see {@link LiveIndex}. */
  constructor(client: Keyspace, keys: CronKeys, listener: ViewListener, getWallMs: () => number) {
    this.#client = client
    this.#keys = keys
    this.#listener = listener
    this.index = new LiveIndex(keys, (error) => listener.failed(error), getWallMs)
    this.#follow().catch((error) => listener.failed(error))
  }

  /** Revision of the index; 0 until the records have been read. */
  get revision(): number {
    return this.#isFilled ? (this.#cache?.revision ?? 0) : 0
  }

  /**
   * Reads all records again, because the store has been replaced. Until then, {@link revision} is
   * 0.
   */
  restart(): void {
    this.#isFilled = false
    this.#isRestarting = true
    this.#endCache()
  }

  /** Closes the cache. */
  close(): void {
    this.#controller.abort()
    this.#cache?.close()
  }

  async #follow(): Promise<void> {
    const { signal } = this.#controller
    while (!signal.aborted && !this.#client.closed) {
      await this.#runCache()
      this.#isFilled = false
      if (!this.#isRestarting && !this.#client.closed) await pause(this.#client, RETRY_MS, signal)
    }
  }

  #runCache(): Promise<void> {
    return new Promise((resolve) => {
      const cache = this.#client.cache(this.#keys.live)
      this.#cache = cache
      this.#isRestarting = false
      this.#endCache = () => {
        cache.close()
        resolve()
      }
      cache.on('synced', () => this.#fill(cache))
      cache.on('change', ({ keyString, after }) => {
        if (this.#isFilled && this.#cache === cache) this.#change(keyString, after)
      })
      cache.on('error', (error) => {
        if (error.code === 'permission-denied' && !this.#wasFilled) this.#listener.denied(error)
        else this.#listener.failed(error)
      })
      cache.on('end', () => resolve())
    })
  }

  #fill(cache: Cache): void {
    if (this.#cache !== cache || this.#isRestarting) return
    this.index.clear()
    for (const [, kv] of cache.entries()) this.index.put(kv)
    this.#isFilled = true
    this.#wasFilled = true
    this.#listener.changed(undefined)
  }

  #change(key: string, after: Parameters<LiveIndex['put']>[0] | undefined): void {
    const parts = after === undefined ? this.index.delete(key) : this.index.put(after)
    if (parts !== undefined) this.#listener.changed(parts)
  }
}
