/**
 * Keeps a group's index up to date: reads the group at one revision, and watches it from the next.
 *
 * Unlike a client cache, it keeps only the parsed records, and works in slices. While the cluster
 * does not respond, the index stays unchanged.
 */

import type { Keyspace, WatchEvent } from '../../../client/index.js'
import { hasCode, isTransient } from '../../core/errors.js'
import { keepWatching } from '../../core/retry/read-and-watch.js'
import { Slices } from '../../core/slices.js'
import type { CronKeys, KeyParts } from '../store/keys.js'
import { LiveIndex } from '../store/live-index.js'
import { readGroup } from '../store/read-group.js'

/** Receives changes to the index, and failures. */
export interface ViewListener {
  /** The index has been replaced, so any key may have changed. */
  loaded(): void
  /** A key has changed. */
  changed(parts: KeyParts, isDeleted: boolean): void
  /** The index is complete as of a new revision. */
  advanced(): void
  /** A record is invalid. */
  failed(error: unknown): void
  /** The group could not be read, and is read again after `delayMs`. */
  retrying(error: unknown, delayMs: number): void
  /** Called instead of `retrying` if the user has never had permission to read the records. */
  denied(error: unknown): void
}

/** Delay before the group is read again after a failure that is not transient. */
const RETRY_MS = 5_000
/** A revision with more changes than this, such as the expiry of a lease, takes several slices. */
const UNDIVIDED_EVENTS_MAX = 200

/** The live records of one group. */
export class LiveView {
  /** Replaced whenever the group has been read again. */
  index: LiveIndex
  /**
   * Revision of the index. 0 while the group is being read, and while only some of the changes of a
   * revision have been applied.
   */
  revision = 0
  readonly #client: Keyspace
  readonly #keys: CronKeys
  readonly #listener: ViewListener
  readonly #createIndex: () => LiveIndex
  #controller = new AbortController()
  #wasLoaded = false

  /** @param getWallMs returns the current time; see {@link LiveIndex}. */
  constructor(client: Keyspace, keys: CronKeys, listener: ViewListener, getWallMs: () => number) {
    this.#client = client
    this.#keys = keys
    this.#listener = listener
    this.#createIndex = () => new LiveIndex(keys, (error) => listener.failed(error), getWallMs)
    this.index = this.#createIndex()
    void this.#follow(this.#controller.signal)
  }

  get isFollowing(): boolean {
    return !this.#controller.signal.aborted
  }

  /** Reads all records again, and follows the group. */
  restart(): void {
    this.close()
    this.#controller = new AbortController()
    void this.#follow(this.#controller.signal)
  }

  /** Stops following the group, and discards its records. */
  clear(): void {
    this.close()
    this.index = this.#createIndex()
  }

  /** Stops following the group. */
  close(): void {
    this.revision = 0
    this.#controller.abort()
  }

  #follow(signal: AbortSignal): Promise<void> {
    const pass = async () => {
      try {
        await this.#load(signal)
        await this.#watch(signal)
      } finally {
        if (!signal.aborted) this.revision = 0
      }
    }
    return keepWatching(this.#client, signal, pass, (error) => {
      if (hasCode(error, 'permission-denied') && !this.#wasLoaded) this.#listener.denied(error)
      // The session reports an outage.
      else if (!isTransient(error)) this.#listener.retrying(error, RETRY_MS)
      return isTransient(error) || RETRY_MS
    })
  }

  async #load(signal: AbortSignal): Promise<void> {
    const group = await readGroup(this.#client, this.#keys, { signal }, this.#createIndex)
    signal.throwIfAborted()
    this.index = group.index
    this.revision = group.revision
    this.#wasLoaded = true
    this.#listener.loaded()
    this.#listener.advanced()
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const options = { startRevision: this.revision + 1, progressNotify: true, fragment: true }
    const slices = new Slices(this.#client.clock)
    const watcher = this.#client.watch(this.#keys.live, { ...options, signal })
    for await (const { events } of watcher.batches()) {
      let undivided = 0
      for (const [i, event] of events.entries()) {
        signal.throwIfAborted()
        const { modRevision } = event.kv
        const isLast = events[i + 1]?.kv.modRevision !== modRevision
        this.#apply(event)
        this.revision = isLast ? modRevision : 0
        undivided = isLast ? 0 : undivided + 1
        if (isLast) this.#listener.advanced()
        if (slices.count() && (isLast || undivided > UNDIVIDED_EVENTS_MAX)) await slices.next()
      }
    }
  }

  #apply({ type, kv }: WatchEvent): void {
    const parts = type === 'put' ? this.index.put(kv, true) : this.index.delete(kv.keyString)
    if (parts !== undefined) this.#listener.changed(parts, type === 'delete')
  }
}
