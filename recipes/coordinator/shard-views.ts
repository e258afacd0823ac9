/** The views of the sets of shards that a coordinator calls. Like those of services, they open on demand. */

import { ConclaveError, type Keyspace, type Timer } from '../../client/index.js'
import { EMPTY_IDLE_MS, EMPTY_VIEWS_MAX, IDLE_MS } from '../registry/http-services.js'
import { ShardView } from '../shards/shard-view.js'
import { encodeName, type Name } from './keys.js'

/** A view, and how it is used. */
export interface OpenView {
  readonly view: ShardView
  usedAtMs: number
  /** Number of calls that wait for it to load. */
  loading: number
  /** Set while it receives no changes. */
  failure?: ConclaveError | undefined
}

/** Opens views, and closes those that are no longer used. */
export class ShardViews {
  /** Called with each shard that changes, in any set, and without one at {@link close}. */
  readonly listeners = new Set<(shard?: string) => void>()
  readonly #client: Keyspace
  readonly #prefix: string
  readonly #open = new Map<string, OpenView>()
  #sweepTimer: Timer | undefined
  #isClosed = false

  constructor(client: Keyspace, prefix: string) {
    this.#client = client
    this.#prefix = prefix
  }

  /** Returns the loaded view of a set. @throws {ConclaveError} the errors of `Cache.ready`. */
  async load(service: string, set: Name, timeoutMs: number): Promise<OpenView> {
    if (this.#isClosed)
      throw new ConclaveError('closed', 'The coordinator is closed. Create a new one.')
    const path = `${this.#prefix}/${service}/${encodeName(set)}`
    const entry = this.#open.get(path) ?? this.#add(path)
    entry.usedAtMs = this.#client.clock.now()
    if (entry.view.cache.revision > 0) return entry
    entry.loading++
    await entry.view.cache.ready({ timeoutMs }).finally(() => entry.loading--)
    return entry
  }

  close(): void {
    this.#isClosed = true
    this.#sweepTimer?.cancel()
    for (const { view } of this.#open.values()) view.cache.close()
    for (const listener of this.listeners) listener()
  }

  #add(path: string): OpenView {
    const view = new ShardView(this.#client, path, (shard) => {
      if (shard !== undefined) for (const listener of this.listeners) listener(shard)
    })
    const entry: OpenView = { view, usedAtMs: this.#client.clock.now(), loading: 0 }
    const setFailure = (failure?: ConclaveError) => Object.assign(entry, { failure })
    view.cache.on('error', setFailure).on('disconnected', setFailure)
    view.cache.on('synced', () => setFailure()).on('reconnected', () => setFailure())
    this.#open.set(path, entry)
    this.#sweep(entry)
    return entry
  }

  /** Closes the idle views, and the oldest empty ones. A view with shards outlasts any outage. */
  #sweep(added?: OpenView): void {
    const { clock } = this.#client
    let emptyCount = 0
    for (const [path, entry] of [...this.#open].reverse()) {
      if (entry.loading > 0 || entry === added) continue
      const idleMs = clock.now() - entry.usedAtMs
      const isKept =
        entry.view.shards.size === 0
          ? idleMs < EMPTY_IDLE_MS && ++emptyCount < EMPTY_VIEWS_MAX
          : idleMs < IDLE_MS || entry.failure !== undefined
      if (!isKept && this.#open.delete(path)) entry.view.cache.close()
    }
    this.#sweepTimer?.cancel()
    if (this.#open.size > 0) this.#sweepTimer = clock.after(EMPTY_IDLE_MS, () => this.#sweep())
  }
}
