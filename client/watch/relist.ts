/**
 * A watch that continues after a compaction: it lists the keys again and reports the differences.
 */

import { ConclaveError, createError } from '../errors.js'
import { type Event, EventType } from '../wire/generated/kv.js'
import { FilterType } from '../wire/generated/rpc.js'
import type { Relisted } from './event.js'
import type { FeedRequest, FeedSink, FeedSource, PushOrigin, WatchFeed } from './feed.js'
import { KnownKeys } from './known-keys.js'
import { type ListDependencies, listPages } from './list.js'

/** Dependencies of a {@link RelistingFeed}. */
export interface RelistDependencies extends ListDependencies {
  /** Source of the underlying watches. */
  readonly feeds: FeedSource
}

/**
 * Watch with `onCompacted: 'relist'`.
 *
 * 1. Lists the keys, to know the state before the first event.
 * 2. Watches from the next revision on, and remembers the last revision of each key.
 * 3. If the next revision has been compacted, lists the range again, reports a put for each new or
 *    changed key and a delete for each missing one, and continues with step 2.
 *
 * The range is listed and reported page by page, as fast as the reader reads. If the store has been
 * replaced, every existing key is reported as a put. Filters are applied here rather than on the
 * server, since the client needs every change to know which keys exist.
 */
export class RelistingFeed implements WatchFeed, FeedSink {
  readonly #deps: RelistDependencies
  readonly #request: FeedRequest
  readonly #sink: FeedSink
  readonly #known = new KnownKeys()
  /** Whether the client knows which keys existed before the first event. */
  #isComplete = true
  /** First revision to report, if the requested start is in the future. */
  #firstReportedRevision = 0
  /** Last reported revision. */
  #reportedRevision = 0
  /** Revision at which the keys were first listed. */
  #firstListRevision: number | undefined
  /**
   * Value of `epoch()` when the keys were listed. A different value means that the store has been
   * replaced.
   */
  #epoch: number
  #feed: WatchFeed | undefined
  readonly #abort = new AbortController()
  #isDisconnected = false
  #isFull = false
  #onDrain: () => void = () => {}
  #onFailed: (error: ConclaveError) => void = () => {}

  constructor(deps: RelistDependencies, request: FeedRequest, sink: FeedSink) {
    this.#deps = deps
    this.#request = request
    this.#sink = sink
    this.#epoch = deps.epoch()
    void this.#run()
  }

  caughtUp(): void {
    this.#isFull = false
    this.#onDrain()
    this.#feed?.caughtUp()
  }

  requestProgress(): void {
    this.#feed?.requestProgress()
  }

  close(): void {
    this.#abort.abort()
    this.#onDrain()
    this.#feed?.close()
  }

  onOpened(revision: number): void {
    this.#sink.onOpened(this.#firstListRevision ?? revision)
    this.#reportResumed()
  }

  onDisconnected(error: ConclaveError): void {
    if (this.#isDisconnected) return
    this.#isDisconnected = true
    this.#sink.onDisconnected(error)
  }

  onResumed(): void {
    this.#reportResumed()
  }

  push(events: readonly Event[], revision: number): boolean {
    for (const event of events) this.#known.applyEvent(event)
    return this.#emit(events, revision)
  }

  fail(error: ConclaveError): void {
    this.#onFailed(error)
  }

  async #run(): Promise<void> {
    try {
      let from = await this.#listInitialKeys()
      for (;;) {
        const { compactRevision } = await this.#watch(from)
        from = await this.#relist(compactRevision)
      }
    } catch (error) {
      if (!this.#abort.signal.aborted) this.#sink.fail(ConclaveError.from(error))
    }
  }

  /** Lists the keys that exist before the first event. @returns the first revision to watch. */
  async #listInitialKeys(): Promise<number> {
    const { startRevision } = this.#request
    if (startRevision === 1) return 1
    for (let isFuture = startRevision === 0; ;) {
      this.#known.forgetAll()
      this.#epoch = this.#deps.epoch()
      try {
        const revision = await this.#readKnownKeys(isFuture ? 0 : startRevision - 1)
        if (this.#isStoreReplaced) {
          if (startRevision === 0) continue
          return await this.#relistFromStart()
        }
        if (startRevision === 0) this.#firstListRevision = revision
        this.#reportedRevision = revision
        if (!isFuture || startRevision === 0) return revision + 1
        if (revision < startRevision) {
          this.#firstReportedRevision = startRevision
          return revision + 1
        }
        // The store has reached the requested start in the meantime, so the listed keys include
        // changes that must still be reported. List them again at the revision before the start.
        isFuture = false
      } catch (error) {
        const code = error instanceof ConclaveError ? error.code : undefined
        if (this.#isStoreReplaced && startRevision > 0) return this.#relistFromStart()
        if (code === 'future-revision') isFuture = true
        else if (code !== 'compacted') throw error
        else if (startRevision > 0) {
          this.#known.forgetAll()
          this.#isComplete = false
          return startRevision
        }
      }
    }
  }

  get #isStoreReplaced(): boolean {
    return this.#epoch !== this.#deps.epoch()
  }

  /** Reports every existing key. Used if the requested start belongs to a replaced store. */
  #relistFromStart(): Promise<number> {
    this.#known.forgetAll()
    this.#isComplete = false
    return this.#relist(1)
  }

  async #readKnownKeys(at: number): Promise<number> {
    let revision = 0
    for await (const page of this.#listPages(at, true)) {
      this.#known.addList(page.kvs)
      revision = page.revision
    }
    return revision
  }

  /** Watches until the next revision is compacted. */
  #watch(startRevision: number): Promise<ConclaveError> {
    return new Promise((resolve, reject) => {
      this.#onFailed = (error) => {
        if (error.code === 'compacted') resolve(error)
        else reject(error)
      }
      if (this.#abort.signal.aborted) return reject(createError('cancelled'))
      if (this.#isStoreReplaced) return resolve(createError('compacted', { compactRevision: 1 }))
      this.#feed = this.#deps.feeds.add({ ...this.#request, filters: [], startRevision }, this)
    })
  }

  /** Lists the range again, and reports the changes. @returns the first revision to watch. */
  async #relist(compactRevision: number): Promise<number> {
    for (;;) {
      if (this.#isStoreReplaced) this.#forgetRevisions()
      try {
        const from = await this.#emitListChanges(compactRevision)
        if (!this.#isStoreReplaced) return from
      } catch (error) {
        const isCompacted = error instanceof ConclaveError && error.code === 'compacted'
        if (!isCompacted && (this.#abort.signal.aborted || !this.#isStoreReplaced)) throw error
      }
    }
  }

  #forgetRevisions(): void {
    this.#epoch = this.#deps.epoch()
    this.#known.forgetRevisions()
    this.#reportedRevision = 0
    this.#firstReportedRevision = 0
  }

  async #emitListChanges(compactRevision: number): Promise<number> {
    const seen = new Set<string>()
    const complete = this.#isComplete
    let relisted: Relisted | undefined
    for await (const { kvs, revision } of this.#listPages(0, false)) {
      const events = this.#known.updateFromList(kvs, seen, !complete)
      if (relisted === undefined) {
        relisted = { compactRevision, revision, complete }
        await this.#emitSynthetic(events, this.#reportedRevision, relisted)
      } else if (events.length > 0) await this.#emitSynthetic(events, this.#reportedRevision)
    }
    const { revision } = relisted!
    await this.#emitSynthetic(this.#known.removeMissing(seen, revision), revision)
    this.#isComplete = true
    return revision + 1
  }

  async #emitSynthetic(events: readonly Event[], revision: number, relisted?: Relisted) {
    if (!this.#emit(events, revision, { synthetic: true, relisted })) this.#isFull = true
    while (this.#isFull && !this.#abort.signal.aborted)
      await new Promise<void>((resolve) => {
        this.#onDrain = resolve
      })
    if (this.#abort.signal.aborted) throw createError('cancelled')
  }

  #emit(events: readonly Event[], revision: number, origin?: PushOrigin): boolean {
    this.#reportedRevision = Math.max(this.#reportedRevision, revision)
    const wanted = events.filter((event) => this.#isWanted(event))
    // If the filters have removed all events, the batch is dropped.
    if (wanted.length === 0 && events.length > 0 && origin === undefined) return true
    return this.#sink.push(wanted, revision, origin)
  }

  #isWanted({ type, kv }: Event): boolean {
    const without = type === EventType.PUT ? FilterType.NOPUT : FilterType.NODELETE
    return (
      (kv?.modRevision ?? 0) >= this.#firstReportedRevision &&
      !this.#request.filters.includes(without)
    )
  }

  #listPages(revision: number, keysOnly: boolean) {
    const { signal } = this.#abort
    return listPages(this.#deps, this.#request, {
      revision,
      keysOnly,
      signal,
      onRetry: (error) => this.onDisconnected(error),
    })
  }

  #reportResumed(): void {
    if (!this.#isDisconnected) return
    this.#isDisconnected = false
    this.#sink.onResumed(this.#reportedRevision + 1)
  }
}
