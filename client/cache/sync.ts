/** Keeps a cache in sync with the store: lists its range at revision r, then watches from r + 1. */

import { computeBackoffMs } from '../backoff.js'
import { ConclaveError, createError } from '../errors.js'
import type { Clock } from '../host/clock.js'
import type { Random } from '../host/random.js'
import type { KeyValue } from '../kv/key-value.js'
import type { Range, WireRange } from '../kv/range.js'
import type { WatchBatch } from '../watch/event.js'
import { type ListDependencies, listPages } from '../watch/list.js'
import type { WatchClient } from '../watch/watch.js'
import type { Watcher } from '../watch/watcher.js'

/** Parts of the client that {@link CacheSync} uses. */
export interface SyncDependencies extends ListDependencies {
  readonly watch: WatchClient
  readonly clock: Clock
  readonly random: Random
}

/** Range to sync, and its limits. */
export interface SyncTarget {
  readonly range: Range
  /** `range` in wire form. */
  readonly wireRange: WireRange
  /** Maximum number of keys. A larger range fails with `too-many-keys`. */
  readonly keysMax: number
  readonly requireLeader: boolean
}

/** Receives the listed keys and later changes. */
export interface CacheSyncListener extends SyncTarget {
  /** Called with the whole range at one revision. @param compactRevision 0 for the first list. */
  onList(kvs: readonly KeyValue[], revision: number, compactRevision: number): void
  /** Called with the changes since the list or the last batch. An error fails the sync. */
  onBatch(batch: WatchBatch): void
  onDisconnected(error: ConclaveError): void
  /** Called with the time since `onDisconnected` or `onFailure`. */
  onResumed(afterMs: number): void
  /** Called with a failure after which the sync starts again. */
  onFailure(error: ConclaveError): void
  onRestart(): void
}

/** Upper bound on the delay after the first failure, in milliseconds. */
const RESTART_DELAY_MS = 500
/** Time without a failure after which the delay starts over, in milliseconds. */
const RESET_AFTER_MS = 10_000

/**
 * Syncs a cache. Lists the range again if the watch's next revision has been compacted, or the
 * store has been replaced.
 */
export class CacheSync {
  /** If set, the sync starts again after a failure, with a growing delay up to this one. */
  restartDelayMaxMs: number | undefined
  readonly #deps: SyncDependencies
  readonly #listener: CacheSyncListener
  readonly #abort = new AbortController()
  #watcher: Watcher | undefined
  #disconnectedAtMs: number | undefined

  constructor(deps: SyncDependencies, listener: CacheSyncListener) {
    this.#deps = deps
    this.#listener = listener
  }

  /** Runs until it is closed or has failed permanently. @throws {ConclaveError} the failure. */
  async run(): Promise<never> {
    const { clock, random, sleep } = this.#deps
    const { signal } = this.#abort
    for (let failures = 0; ; failures++) {
      const startedAtMs = clock.now()
      const error = await this.#follow().catch((thrown) => ConclaveError.from(thrown))
      const maxMs = this.restartDelayMaxMs
      if (maxMs === undefined || signal.aborted || error.code === 'closed') throw error
      if (clock.now() - startedAtMs > RESET_AFTER_MS) failures = 0
      this.#disconnectedAtMs ??= clock.now()
      this.#listener.onFailure(error)
      const bounds = { minMs: RESTART_DELAY_MS, maxMs }
      await sleep(computeBackoffMs(bounds, failures, 'half', random), signal)
      this.#listener.onRestart()
    }
  }

  requestProgress(): void {
    this.#watcher?.requestProgress()
  }

  close(): void {
    this.#abort.abort()
    this.#watcher?.close()
  }

  async #follow(): Promise<never> {
    for (let compactRevision = 0; ;) {
      const { kvs, revision, epoch } = await this.#list()
      this.#listener.onList(kvs, revision, compactRevision)
      const failure = await this.#watch(revision + 1, epoch)
      if (failure.code !== 'compacted') throw failure
      compactRevision = failure.compactRevision
    }
  }

  async #list(): Promise<{ kvs: KeyValue[]; revision: number; epoch: number }> {
    for (;;) {
      const epoch = this.#deps.epoch()
      const isReplaced = () => epoch !== this.#deps.epoch()
      try {
        const list = await this.#listOnce()
        if (!isReplaced()) return { ...list, epoch }
      } catch (error) {
        // If the revision was compacted or the store was replaced between two pages, the range is
        // listed again.
        const isCompacted = (error as ConclaveError).code === 'compacted'
        if (!isCompacted && (this.#abort.signal.aborted || !isReplaced())) throw error
      }
    }
  }

  async #listOnce() {
    const { keysMax, wireRange } = this.#listener
    const { signal } = this.#abort
    const onRetry = (error: ConclaveError) => this.#reportDisconnected(error)
    const kvs: KeyValue[] = []
    const options = { revision: 0, keysOnly: false, signal, onRetry }
    let revision = 0
    for await (const page of listPages(this.#deps, wireRange, options)) {
      if (page.count > keysMax) throw createError('too-many-keys')
      for (const kv of page.kvs) kvs.push(kv)
      revision = page.revision
    }
    this.#reportResumed()
    return { kvs, revision }
  }

  /** Watches the range until the watch fails, and resolves with the error. */
  #watch(startRevision: number, epoch: number): Promise<ConclaveError> {
    return new Promise((resolve) => {
      if (this.#abort.signal.aborted) return resolve(createError('cancelled'))
      if (epoch !== this.#deps.epoch())
        return resolve(createError('compacted', { compactRevision: 1 }))
      const { range, requireLeader } = this.#listener
      const options = { startRevision, requireLeader, progressNotify: true, fragment: true }
      this.#watcher = this.#deps.watch
        .watch(range, options)
        .on('batch', (batch) => {
          try {
            this.#listener.onBatch(batch)
          } catch (error) {
            resolve(ConclaveError.from(error))
            this.#watcher?.close()
          }
        })
        .on('disconnected', (error) => this.#reportDisconnected(error))
        .on('reconnected', () => this.#reportResumed())
        .on('error', resolve)
    })
  }

  #reportDisconnected(error: ConclaveError): void {
    if (this.#disconnectedAtMs !== undefined) return
    this.#disconnectedAtMs = this.#deps.clock.now()
    this.#listener.onDisconnected(error)
  }

  #reportResumed(): void {
    if (this.#disconnectedAtMs === undefined) return
    const afterMs = this.#deps.clock.now() - this.#disconnectedAtMs
    this.#disconnectedAtMs = undefined
    this.#listener.onResumed(afterMs)
  }
}
