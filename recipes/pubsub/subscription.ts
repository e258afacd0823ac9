/**
 * Reads a topic: first the existing messages, then new ones.
 *
 * 1. In one transaction, list the keys of the messages and read the floor, the revision up to which
 *    messages have been dropped. If the floor has reached the next expected revision, the
 *    subscriber has missed messages.
 * 2. Read the values in small batches, as the subscriber requests them. Messages that were dropped
 *    after step 1 are reported as missed.
 * 3. Watch for new messages, starting at the revision of the list. After a compaction, start over.
 */

import { KeyValue, op, type ValueCodec } from '../../client/index.js'
import { toError } from '../../client/internal.js'
import { checkInternalCall } from '../core/checks/values.js'
import { isTransient } from '../core/errors.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { readAndWatch } from '../core/retry/read-and-watch.js'
import { parsePublishedMs, type TopicStore } from './topic-store.js'

/** Keys per list request. */
const KEYS_AT_ONCE = 10_000
/** Values per request; each may be up to 1 MiB. */
const VALUES_AT_ONCE = 8

/** Revisions of messages that were dropped before the subscriber received them. */
export interface MissedMessages {
  /** First revision of the gap. */
  readonly from: number
  /**
   * Last revision of the gap, inclusive. Not every revision in the gap belongs to a message on this
   * topic.
   */
  readonly to: number
}

/** A message that was published to a topic. */
export class TopicMessage<T> {
  /** Position in the order of all messages. */
  readonly revision: number
  /** When it was published, by the publisher's wall clock, in milliseconds since 1970. */
  readonly publishedMs: number
  readonly key: string
  /** Messages that were dropped between the previous message and this one. */
  readonly missed: MissedMessages | undefined
  readonly #kv: KeyValue
  readonly #codec: Pick<ValueCodec<T, never>, 'decode'>

  /** @internal */
  constructor(
    kv: KeyValue,
    codec: Pick<ValueCodec<T, never>, 'decode'>,
    missed: MissedMessages | undefined,
  ) {
    checkInternalCall(kv instanceof KeyValue, 'TopicMessage', 'topic.subscribe()')
    this.revision = kv.createRevision
    this.key = kv.keyString
    this.publishedMs = parsePublishedMs(this.key)
    this.missed = missed
    this.#kv = kv
    this.#codec = codec
  }

  /**
   * The decoded value.
   *
   * @throws {ConclaveError} `invalid-value`: the codec rejects it. Later messages can still be
   *   read.
   */
  get value(): T {
    return this.#kv.decode(this.#codec)
  }

  /** @internal Returns the message, with the gap of one before it that was skipped. */
  afterGap({ from, to }: MissedMessages): TopicMessage<T> {
    return new TopicMessage(this.#kv, this.#codec, { from, to: this.missed?.to ?? to })
  }
}

/** Gets a failure that is no outage. Returns the milliseconds until a retry, or false to fail. */
export type OnRefusal = (error: unknown) => number | false

/** What a subscription tells its reader. */
export interface SubscriptionHooks {
  /** Called whenever it has found its position in the topic. */
  readonly onListed: () => void
  readonly onRefusal: OnRefusal | undefined
}

/** One iteration over a topic. */
export class Subscription<T> {
  readonly #store: TopicStore
  readonly #codec: Pick<ValueCodec<T, never>, 'decode'>
  readonly #signal: AbortSignal
  readonly #hooks: SubscriptionHooks
  readonly #failureReporter: FailureReporter
  /** Messages before this revision have been delivered or were not requested. */
  #nextRevision: number
  /**
   * Whether the store was replaced, for example by a restored backup, since the messages were last
   * listed.
   */
  #isReset = false
  /** Messages dropped since the last delivered one. */
  #missed: MissedMessages | undefined

  /** @param from first revision to deliver; 0 delivers all messages that the topic still has. */
  constructor(
    store: TopicStore,
    codec: Pick<ValueCodec<T, never>, 'decode'>,
    from: number,
    signal: AbortSignal,
    hooks: SubscriptionHooks,
  ) {
    this.#store = store
    this.#codec = codec
    this.#nextRevision = from
    this.#signal = signal
    this.#hooks = hooks
    this.#failureReporter = new FailureReporter(store.client, `A subscription to '${store.name}'`)
  }

  /**
   * Yields messages indefinitely.
   *
   * @throws {ConclaveError} `cancelled`, `permission-denied`, `closed`, ….
   */
  async *messages(): AsyncGenerator<TopicMessage<T>, void, undefined> {
    const { client } = this.#store
    const onReset = () => {
      this.#isReset = true
    }
    client.on?.('store-reset', onReset)
    const onFailure = (error: unknown, startedAtMs: number) => {
      if (!isTransient(error)) return this.#hooks.onRefusal?.(error) ?? false
      this.#failureReporter.reportFailure(toError(error), startedAtMs)
      return true
    }
    try {
      yield* readAndWatch(client, this.#signal, () => this.#messages(), onFailure)
    } finally {
      client.off?.('store-reset', onReset)
      this.#failureReporter.close()
    }
  }

  async *#messages(): AsyncGenerator<TopicMessage<T>, void, undefined> {
    // A replaced store has different messages and revisions, so deliver all of its messages.
    if (this.#isReset) this.#nextRevision = 0
    this.#isReset = false
    yield* this.#readExistingMessages()
    yield* this.#watchNewMessages()
  }

  async *#readExistingMessages(): AsyncGenerator<TopicMessage<T>, void, undefined> {
    for (let more = true; more && !this.#isReset;) {
      const signal = this.#signal
      const listing = await this.#store.list(KEYS_AT_ONCE, this.#nextRevision, { signal })
      const { kvs, floor, revision } = listing
      this.#failureReporter.reportRecovery()
      this.#hooks.onListed()
      // From here on, a subscriber that has asked for the oldest message can miss one too.
      this.#nextRevision ||= floor.revision + 1
      if (floor.revision >= this.#nextRevision)
        this.#recordMissed(this.#nextRevision, floor.revision)
      for (let i = 0; i < kvs.length; i += VALUES_AT_ONCE)
        yield* this.#readValues(kvs.slice(i, i + VALUES_AT_ONCE))
      more = listing.more
      if (!more) this.#nextRevision = revision + 1
    }
  }

  async *#readValues(keys: readonly KeyValue[]): AsyncGenerator<TopicMessage<T>, void, undefined> {
    const gets = keys.map(({ key }) => op.get(key))
    const { responses } = await this.#store.client
      .txn()
      .then(...gets)
      .commit({ signal: this.#signal })
    for (const [i, { createRevision }] of keys.entries()) {
      const response = responses[i]
      const kv = response?.type === 'get' ? response.kvs[0] : undefined
      if (kv === undefined) this.#recordMissed(createRevision, createRevision)
      else yield this.#createMessage(kv)
      this.#nextRevision = Math.max(this.#nextRevision, createRevision + 1)
    }
  }

  async *#watchNewMessages(): AsyncGenerator<TopicMessage<T>, void, undefined> {
    if (this.#isReset) return
    const { client, messages } = this.#store
    const watcher = client.watch(messages, {
      startRevision: this.#nextRevision,
      filters: ['no-delete'],
      signal: this.#signal,
    })
    watcher
      .on('disconnected', (error) => this.#failureReporter.reportDisconnect(error))
      .on('reconnected', () => this.#failureReporter.reportRecovery())
    for await (const { kv } of watcher) {
      // Only the first version of a key is a message. Later versions come from other programs.
      if (kv.version === 1) yield this.#createMessage(kv)
      this.#nextRevision = kv.modRevision + 1
    }
  }

  #recordMissed(from: number, to: number): void {
    const missed = this.#missed
    this.#missed = { from: missed?.from ?? from, to: Math.max(to, missed?.to ?? 0) }
  }

  #createMessage(kv: KeyValue): TopicMessage<T> {
    const missed = this.#missed
    this.#missed = undefined
    this.#nextRevision = kv.createRevision + 1
    return new TopicMessage(kv, this.#codec, missed)
  }
}
