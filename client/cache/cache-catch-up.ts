/**
 * Advances a cache's revision while the store changes outside the cache's range.
 *
 * A watch reports only changes in its range. To learn that the cache is also up to date at a later
 * revision, the client requests a progress notification. If none arrives, or if the server's
 * version may send one before earlier events, the client compares the cache with the store instead.
 */

import type { Calls } from '../calls/calls.js'
import type { Connection } from '../connection/connection.js'
import type { Waits } from '../connection/waits.js'
import type { WireRange } from '../kv/range.js'
import { createRangeRequest } from '../kv/requests.js'
import { KV, Maintenance } from '../wire/methods.js'

/** Parts of a cache that {@link CacheCatchUp} uses. */
export interface CatchUpHandler {
  readonly copy: { readonly revision: number; readonly size: number }
  readonly wireRange: WireRange
  /** Whether callers are waiting for a revision that the cache has not reached. */
  hasWaiters(): boolean
  requestProgress(): void
  /** Records that the range has not changed up to this revision. */
  advance(revision: number): void
}

/** Time to wait for a progress notification, in milliseconds. */
const PROGRESS_TIMEOUT_MS = 100
/** Pause between two comparisons with the store, in milliseconds. */
const COMPARE_INTERVAL_MS = 10

const EMPTY_BYTES = new Uint8Array(0)

/** Advances a cache's revision while callers are waiting for it. */
export class CacheCatchUp {
  readonly #connection: Connection
  readonly #calls: Calls
  readonly #waits: Waits
  readonly #handler: CatchUpHandler
  /** Pending read of the store's revision, shared by all callers in one turn of the event loop. */
  #pendingRead: Promise<number> | undefined
  #isRunning = false
  /** Whether a progress notification has been requested but has not arrived. */
  #isProgressPending = false
  /** Whether another caller has started to wait since the progress request was sent. */
  #shouldRequestAgain = false
  /** Whether a progress notification has arrived since the last check. */
  #hasNewReport = false
  #canTrustProgress: boolean | undefined
  /**
   * Number of calls to {@link forgetServer}. If it changes while the server's version is being
   * read, that version is ignored.
   */
  #forgottenServers = 0

  constructor(connection: Connection, calls: Calls, waits: Waits, handler: CatchUpHandler) {
    this.#connection = connection
    this.#calls = calls
    this.#waits = waits
    this.#handler = handler
  }

  /** Whether progress notifications are reliable. False until the server's version is known. */
  get canTrustProgress(): boolean {
    return this.#canTrustProgress === true
  }

  /** Called when the watch may have moved to another server, whose version must be checked. */
  forgetServer(): void {
    this.#canTrustProgress = undefined
    this.#forgottenServers++
  }

  /** Reads the store's revision. Callers in one turn share a read, which has the client's time limit. */
  readStoreRevision(timeoutMs: number): Promise<number> {
    if (timeoutMs > this.#connection.timeoutMs) return this.#fetchRevision({ timeoutMs })
    this.#pendingRead ??= new Promise((resolve) => {
      this.#connection.clock.soon(() => {
        this.#pendingRead = undefined
        resolve(this.#fetchRevision())
      })
    })
    return this.#pendingRead
  }

  /** Called when a caller starts to wait for a revision. */
  start(): void {
    if (this.#isProgressPending) this.#shouldRequestAgain = true
    else this.#requestProgress()
    if (!this.#isRunning) void this.#run()
  }

  /** Called for each progress notification. */
  onProgressReport(): void {
    this.#hasNewReport = true
    this.#isProgressPending = false
    // Callers that started to wait after the request may need a later revision.
    if (this.#shouldRequestAgain && this.#handler.hasWaiters()) this.#requestProgress()
  }

  #requestProgress(): void {
    this.#shouldRequestAgain = false
    if (this.#canTrustProgress !== true) return
    this.#isProgressPending = true
    this.#handler.requestProgress()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#handler.hasWaiters()) {
      try {
        await this.#step()
      } catch {
        // Tries again until the cache is closed or all callers have timed out.
        if (this.#handler.hasWaiters()) await this.#waits.sleep(PROGRESS_TIMEOUT_MS).catch(() => {})
      }
    }
    this.#isRunning = false
  }

  async #step(): Promise<void> {
    if (!(await this.#checkServerVersion())) {
      await this.#compareWithStore()
      if (this.#handler.hasWaiters()) await this.#waits.sleep(COMPARE_INTERVAL_MS)
      return
    }
    this.#hasNewReport = false
    this.#requestProgress()
    await this.#waits.sleep(PROGRESS_TIMEOUT_MS)
    if (!this.#hasNewReport && this.#handler.hasWaiters()) await this.#compareWithStore()
  }

  async #compareWithStore(): Promise<void> {
    const { copy, wireRange } = this.#handler
    const { revision } = copy
    const options = { keysOnly: true, limit: 1, minModRevision: revision + 1 }
    const request = createRangeRequest(wireRange, options)
    const { kvs, count, header } = await this.#calls.call(KV.range, request, 'read')
    const isUnchanged = copy.revision === revision && kvs.length === 0 && count === copy.size
    if (isUnchanged) this.#handler.advance(header?.revision ?? 0)
  }

  async #fetchRevision(options?: { readonly timeoutMs: number }): Promise<number> {
    const key = { key: this.#handler.wireRange.key, rangeEnd: EMPTY_BYTES }
    const request = createRangeRequest(key, { countOnly: true })
    const { header } = await this.#calls.call(KV.range, request, 'read', options)
    return header?.revision ?? 0
  }

  async #checkServerVersion(): Promise<boolean> {
    if (this.#canTrustProgress !== undefined) return this.#canTrustProgress
    const servers = this.#forgottenServers
    const version = await this.#connection.call(Maintenance.status, {}, 'read').then(
      (status) => status.version,
      // If the version is unknown, progress notifications are not trusted.
      () => '',
    )
    if (servers === this.#forgottenServers) this.#canTrustProgress = isProgressReliable(version)
    return this.#canTrustProgress ?? false
  }
}

/**
 * Whether servers of this version send a progress notification only after all earlier events. etcd
 * has done so since versions 3.4.25 and 3.5.8 (etcd issue 15220).
 */
export function isProgressReliable(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version
    .split('.')
    .map((part) => Number.parseInt(part, 10))
  if (major !== 3) return major > 3
  if (minor === 4) return patch >= 25
  if (minor === 5) return patch >= 8
  return minor > 5
}
