/** Keeps a cache in sync with the store: lists its range at revision r, then watches from r + 1. */

import { type ConclaveError, createError } from '../errors.js'
import type { KeyValue } from '../kv/key-value.js'
import type { Range, WireRange } from '../kv/range.js'
import type { WatchBatch } from '../watch/event.js'
import { type ListDependencies, listPages } from '../watch/list.js'
import type { WatchClient } from '../watch/watch.js'
import type { Watcher } from '../watch/watcher.js'

/** Parts of the client that {@link CacheSync} uses. */
export interface SyncDependencies extends ListDependencies {
  readonly watch: WatchClient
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
  /** Called with the changes since the list or the last batch. */
  onBatch(batch: WatchBatch): void
  onDisconnected(error: ConclaveError): void
  onResumed(): void
}

/**
 * Syncs a cache. Lists the range again if the watch's next revision has been compacted, or the
 * store has been replaced.
 */
export class CacheSync {
  readonly #deps: SyncDependencies
  readonly #listener: CacheSyncListener
  readonly #abort = new AbortController()
  #watcher: Watcher | undefined
  #isDisconnected = false

  constructor(deps: SyncDependencies, listener: CacheSyncListener) {
    this.#deps = deps
    this.#listener = listener
  }

  /** Runs until it is closed or has failed permanently. @throws {ConclaveError} the failure. */
  async run(): Promise<never> {
    for (let compactRevision = 0; ;) {
      const { kvs, revision, epoch } = await this.#list()
      this.#listener.onList(kvs, revision, compactRevision)
      const failure = await this.#watch(revision + 1, epoch)
      if (failure.code !== 'compacted') throw failure
      compactRevision = failure.compactRevision
    }
  }

  requestProgress(): void {
    this.#watcher?.requestProgress()
  }

  close(): void {
    this.#abort.abort()
    this.#watcher?.close()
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
        .on('batch', (batch) => this.#listener.onBatch(batch))
        .on('disconnected', (error) => this.#reportDisconnected(error))
        .on('reconnected', () => this.#reportResumed())
        .on('error', resolve)
    })
  }

  #reportDisconnected(error: ConclaveError): void {
    if (this.#isDisconnected) return
    this.#isDisconnected = true
    this.#listener.onDisconnected(error)
  }

  #reportResumed(): void {
    if (!this.#isDisconnected) return
    this.#isDisconnected = false
    this.#listener.onResumed()
  }
}
