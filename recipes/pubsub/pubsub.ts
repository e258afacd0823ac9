/**
 * Topics: messages that every subscriber receives in the same order.
 *
 * Each message has its own key, and the create revisions of the keys determine the order. A
 * compaction of the store removes no messages; only the topic's retention does.
 */

import {
  ConclaveError,
  compare,
  json,
  type Keyspace,
  op,
  type RequestOptions,
  type ValueCodec,
} from '../../client/index.js'
import {
  checkInteger,
  checkObject,
  checkOptions,
  describeValue,
  encodeValue,
  invalidArgument,
  leavable,
  type OptionTable,
  recognizeCopies,
} from '../../client/internal.js'
import { checkClient, checkCodec, checkHandler, checkInternalCall } from '../core/checks/values.js'
import { commit, commitUntil } from '../core/commits/commit.js'
import { hasCode, withOutcomeUnknown } from '../core/errors.js'
import { getClientBuffer, type OutageBuffer } from '../core/outage/outage-buffer.js'
import type { LinedWrite } from '../core/outage/write-line.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { Scope } from '../core/scope/scope.js'
import { trackMethods } from '../core/scope/track-methods.js'
import { limitCall, WAIT_OPTIONS, type WaitOptions } from '../core/waiting/limits.js'
import { runWait } from '../core/waiting/wait-context.js'
import { Cleaner } from './cleaner.js'
import { Listener, type TopicHandler, type TopicListener } from './listener.js'
import { Publisher } from './publisher.js'
import {
  createAbortError,
  startSubscription,
  type TopicSubscription,
} from './ready-subscription.js'
import { type Retention, readRetention } from './retention.js'
import {
  type OnRefusal,
  Subscription,
  type SubscriptionHooks,
  type TopicMessage,
} from './subscription.js'
import {
  findCursorStart,
  formatRevision,
  parseFloor,
  parseRevision,
  TopicStore,
} from './topic-store.js'
import { watchSubscriber } from './watch-subscriber.js'

/** Options for a {@link Topic}. */
export interface TopicOptions<Out, In = Out> {
  /** How values are stored. Default: JSON. */
  readonly codec?: ValueCodec<Out, In> | undefined
  /**
   * Which messages to keep, whatever the cursors have read. Publishing stores it, and publishers
   * without this option follow the stored one. Default: the newest 1000 messages, and those that a
   * cursor has not acknowledged, up to 100,000 messages, 64 MiB and a sixteenth of the store's quota.
   */
  readonly retention?: Retention | undefined
}

const OPTIONS: OptionTable<TopicOptions<unknown, unknown>> = { codec: true, retention: true }

/** Options for {@link Topic.subscribe} and {@link Topic.listen}. */
export interface SubscribeOptions {
  /**
   * Where to start. Default: `new`.
   *
   * - `new`: messages that this client publishes after the call, those that others publish after
   *   `ready()` or `listen()` has resolved, and perhaps a few before.
   * - `oldest`: all messages that the topic still has.
   * - a revision: messages published at this revision or later.
   * - a cursor: messages after the last acknowledged one; all messages if there is none. The
   *   subscription stores a new cursor, so that the topic keeps messages for it.
   *
   * If the store has not reached the revision, as after a restore, the subscriber starts with the
   * next message that is published.
   */
  readonly from?: 'new' | 'oldest' | number | TopicCursor | undefined
  /** Aborting ends the iteration with `cancelled`, and a listener without an error. */
  readonly signal?: AbortSignal | undefined
}

const SUBSCRIBE_OPTIONS: OptionTable<SubscribeOptions> = { from: true, signal: true }

/** Upper bound on the size of a value, in bytes. etcd accepts requests of up to 1.5 MiB. */
const VALUE_BYTES_MAX = 1024 * 1024

/**
 * The topic with the given name. It has no `close()`, since it holds no resources.
 *
 * With a `Coordinator`, call `app.topic()` instead.
 *
 * Subscribers receive every message once, and in order. If messages were dropped before a
 * subscriber received them, the next message reports the gap in `missed`.
 *
 * @example
 * const prices = new Topic<{ eur: number }>(client, 'prices', { retention: { count: 500 } })
 * const revision = await prices.publish({ eur: 7 })
 * for await (const message of prices.subscribe({ from: revision })) {
 *   if (message.missed) console.log('something is missing before', message.revision)
 *   console.log(message.value.eur)
 *   break
 * }
 */
export class Topic<Out, In = Out> {
  readonly client: Keyspace
  readonly name: string
  readonly #store: TopicStore
  readonly #codec: ValueCodec<Out, In>
  readonly #cleaner: Cleaner
  readonly #publisher: Publisher
  readonly #buffer: OutageBuffer
  readonly #scope: Scope

  static {
    trackMethods(Topic.prototype, (one) => one.#scope.work, ['publish', 'length'])
  }

  /**
   * @param name must not be empty or end in `/`. The topic owns all keys under `<name>/`.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(
    client: Keyspace,
    name: string,
    options: TopicOptions<Out, In> = {},
    /** @internal */ parent?: CoordinatorScope,
  ) {
    checkClient(client)
    checkOptions(options, OPTIONS)
    const { codec, retention } = options
    if (codec !== undefined) checkCodec(codec, ['encode', 'decode'])
    const rule = readRetention(retention)
    this.client = client
    this.name = name
    this.#store = new TopicStore(client, name)
    // Without a codec, `In` and `Out` are JSON values.
    this.#codec = codec ?? (json<unknown>() as unknown as ValueCodec<Out, In>)
    this.#cleaner = new Cleaner(this.#store, rule)
    this.#publisher = new Publisher(this.#store, rule, this.#cleaner)
    this.#buffer = parent?.buffer ?? getClientBuffer(client)
    this.#scope = new Scope(client, name, parent)
  }

  /**
   * Publishes a message, exactly once even if requests are retried. The messages of one client are
   * published in the order of its calls, except one that fails with `outcome-unknown`.
   *
   * It first waits until the earlier subscriptions of this client to the topic are ready.
   *
   * If old messages cannot be dropped, for example without permission, the call succeeds and logs a
   * warning. The next one tries again.
   *
   * A client can have 100,000 unfinished calls for one topic. Once the cluster has been silent for
   * 2 s, it keeps at most 10,000 waiting calls with 64 MiB of values, over all topics.
   *
   * @returns the revision of the message: its position in the order of all messages.
   * @throws {ConclaveError} `request-too-large`: the value exceeds 1 MiB, and nothing was sent;
   *   `no-space`: the store has no room for it. No message within the retention is dropped;
   *   `outcome-unknown`: the cluster did not respond in time, and the message may have been
   *   published; `too-many-requests`: too many calls wait for the cluster;
   *   `cancelled`, `permission-denied`, ….
   */
  async publish(value: In, options: WaitOptions = {}): Promise<number> {
    this.#scope.checkAccepts('everything')
    const encoded = encodeValue(this.#codec, value)
    const bytes = Buffer.byteLength(encoded)
    if (bytes > VALUE_BYTES_MAX) {
      const text = `The message has ${bytes} bytes; the limit is ${VALUE_BYTES_MAX}. Store the data elsewhere and publish its location.`
      throw new ConclaveError('request-too-large', text)
    }
    const info = { label: `the publish request to the topic '${this.name}'` }
    checkOptions(options, WAIT_OPTIONS)
    const write = { ...info, bytes, line: this.name, data: undefined, countRound }
    return this.#buffer.run(
      write,
      limitCall(this.client, options, this.#buffer.timeoutMs),
      (waiting, turn) => this.#publisher.publish(encoded, waiting, turn),
    )
  }

  /**
   * Starts to receive messages, until the caller ends the iteration. `return()` ends it at once, even
   * while `next()` is pending. A slow subscriber buffers a bounded number of messages.
   *
   * @throws {ConclaveError} `invalid-argument`, synchronously; during the iteration `cancelled`,
   *   `closed`, `permission-denied`, ….
   */
  subscribe(options: SubscribeOptions = {}): TopicSubscription<Out> {
    return this.#subscribe(options, undefined)
  }

  /**
   * Calls the handler for each message, in order and one at a time, until the listener or the
   * coordinator is closed. Resolves when {@link TopicSubscription.ready} would.
   *
   * From then on, it outlasts every failure. It logs gaps, refusals and the errors of the handler, and
   * reports them as problems of its coordinator.
   *
   * With a cursor, it acknowledges a message when the handler returns and its signal has not aborted.
   * While the handler throws, it repeats the message after a delay that doubles from 100 ms to 5 s.
   * It skips a message that cannot be decoded, or whose handler throws an `UnrecoverableError`.
   * Without a cursor, no message is repeated.
   *
   * @throws {ConclaveError} `invalid-argument`, `cancelled`, `closed`, `permission-denied`, ….
   * @example
   * const releases = new Topic<string>(client, 'releases')
   * const listener = await releases.listen(({ value }) => console.log(value))
   * await listener.close()
   */
  async listen(handler: TopicHandler<Out>, options: SubscribeOptions = {}): Promise<TopicListener> {
    checkHandler(handler)
    const subscribe = (onRefusal: OnRefusal) => this.#subscribe(options, onRefusal)
    const { from, signal } = this.#readOptions(options)
    const listener = new Listener<Out>(this.#scope, from instanceof TopicCursor ? from : undefined)
    await listener.start(subscribe, handler, signal).catch((error) => this.#scope.rethrow(error))
    return listener
  }

  #readOptions(options: SubscribeOptions) {
    checkOptions(options, SUBSCRIBE_OPTIONS)
    const { from = 'new', signal } = options
    const isNamed = from === 'new' || from === 'oldest' || from instanceof TopicCursor
    if (!isNamed && !(Number.isSafeInteger(from) && from >= 1))
      throw invalidArgument(
        `from must be 'new', 'oldest', a revision or a cursor, not ${describeValue(from)}.`,
      )
    return { from, signal }
  }

  /** @param onRefusal undefined unless it is for a listener. */
  #subscribe(options: SubscribeOptions, onRefusal: OnRefusal | undefined): TopicSubscription<Out> {
    const { from, signal } = this.#readOptions(options)
    const end = () => void subscription.return()
    const listed = Promise.withResolvers<void>()
    const hooks = { onListed: listed.resolve, onRefusal }
    const messages = leavable(signal, (leaving) => this.#messages(from, leaving, end, hooks))
    const subscription = startSubscription(this, messages, listed.promise, signal)
    return subscription
  }

  /**
   * Returns a subscriber's cursor, whose position is stored in the cluster.
   *
   * @param subscriber must not be empty or contain `/`. Subscribers with the same name share a
   *   position.
   * @throws {ConclaveError} `invalid-argument`.
   */
  cursor(subscriber: string): TopicCursor {
    return new TopicCursor(this.#store, this.#store.cursorKey(subscriber), this.#cleaner)
  }

  /** Returns the number of messages that the topic still has. */
  length(options: RequestOptions = {}): Promise<number> {
    return this.client.kv.count(this.#store.messages, options)
  }

  async *#messages(
    from: NonNullable<SubscribeOptions['from']>,
    signal: AbortSignal,
    end: () => void,
    hooks: SubscriptionHooks,
  ): AsyncGenerator<TopicMessage<Out>, void, undefined> {
    this.#scope.checkAccepts('everything')
    const leaveParent = this.#scope.join({ end })
    const start = { mayHaveStoredCursor: false }
    const onListed = () => {
      start.mayHaveStoredCursor = false
      hooks.onListed?.()
    }
    try {
      const first = await this.#findStartRevision(from, signal, start)
      const all = new Subscription(this.#store, this.#codec, first, signal, {
        ...hooks,
        onListed,
      }).messages()
      const isWatched = this.#scope.parent !== undefined || hooks.onRefusal !== undefined
      yield* isWatched ? watchSubscriber(this.#scope, all, signal) : all
    } catch (error) {
      throw start.mayHaveStoredCursor ? withOutcomeUnknown(error) : error
    } finally {
      leaveParent?.()
    }
  }

  /** Returns the first revision to deliver. */
  async #findStartRevision(
    from: NonNullable<SubscribeOptions['from']>,
    signal: AbortSignal,
    start: { mayHaveStoredCursor: boolean },
  ): Promise<number> {
    if (typeof from === 'number') return from
    if (from === 'oldest') return 0
    const read = async () => {
      if (from === 'new') return (await this.#store.list(1, 0, { signal })).revision + 1
      return from.start(signal, start)
    }
    const shouldStop = () => signal.aborted || this.client.closed
    const revision = await commitUntil(this.client, shouldStop, read, signal)
    if (revision !== undefined) return revision
    throw createAbortError(this.name, signal)
  }
}

/** Each message has its own request, so only the pipeline keeps several in order. */
function countRound(writes: readonly LinedWrite<undefined>[]): number {
  return writes[0]!.waiting.client.guarantees.order === 'as issued' ? writes.length : 1
}

/**
 * Stores a subscriber's position: the last message that it acknowledged. Created by
 * {@link Topic.cursor}.
 *
 * @example
 * const topic = new Topic<string>(client, 'orders')
 * const cursor: TopicCursor = topic.cursor('billing')
 * for await (const message of topic.subscribe({ from: cursor })) {
 *   console.log(message.value)
 *   await cursor.ack(message)
 * }
 */
export class TopicCursor {
  readonly #client: Keyspace
  readonly #key: string
  readonly #floorKey: string
  readonly #cleaner: Cleaner
  readonly #scope: Scope
  /** @internal Set from `forget()` until the next start, so that a listener does not store it again. */
  isForgotten = false

  static {
    trackMethods(TopicCursor.prototype, (one) => one.#scope.work, ['position', 'ack', 'forget'])
  }

  /** @internal */
  constructor(store: TopicStore, key: string, cleaner: Cleaner) {
    checkInternalCall(typeof key === 'string', 'TopicCursor', 'topic.cursor()')
    this.#client = store.client
    this.#key = key
    this.#floorKey = store.floorKey
    this.#cleaner = cleaner
    this.#scope = new Scope(store.client, key)
  }

  /** @internal Stores the cursor if it is new. Returns the first revision to deliver. */
  async start(signal: AbortSignal, outcome: { mayHaveStoredCursor: boolean }): Promise<number> {
    const [client, key] = [this.#client, this.#key]
    this.isForgotten = false
    const read = client.txn().then(op.get(key), op.get(this.#floorKey))
    const [cursor, floor] = (await read.commit({ signal })).responses.map(({ kvs }) => kvs[0])
    if (cursor) return findCursorStart(cursor, parseFloor(floor))
    const create = client
      .txn()
      .if(compare(key).missing())
      .then(op.put(key, formatRevision(0)))
    outcome.mayHaveStoredCursor = true
    await create.commit({ signal }).catch((error: unknown) => {
      // The subscriber can still read, and `ack` reports the refusal.
      if (!hasCode(error, 'no-space') && !hasCode(error, 'permission-denied')) throw error
    })
    return parseFloor(floor).revision + 1
  }

  /** Returns the revision of the last acknowledged message, or 0. */
  async position(options: RequestOptions = {}): Promise<number> {
    return parseRevision(await this.#client.kv.get(this.#key, options))
  }

  /**
   * Acknowledges a message and all messages before it. The position never moves back. Retries until
   * the call times out, by default after the client's `timeoutMs`.
   *
   * @throws {ConclaveError} `invalid-argument`, `cancelled`, `deadline-exceeded`, ….
   */
  async ack(message: { readonly revision: number }, options: WaitOptions = {}): Promise<void> {
    checkObject(message, 'message', 'the one that subscribe() returned')
    checkInteger(message.revision, 'message.revision', 1)
    const value = formatRevision(message.revision)
    const info = { label: `the update of the cursor '${this.#key}'` }
    await runWait(this.#client, info, limitCall(this.#client, options), (waiting) =>
      commit(waiting, () =>
        this.#client
          .txn()
          .if(compare(this.#key).value('>', value))
          .else(op.put(this.#key, value))
          .commit({ signal: waiting.signal }),
      ),
    )
  }

  /**
   * Deletes the cursor, and drops the messages that the topic has kept only for it. Close its
   * subscribers first, since a call of `ack` stores it again.
   *
   * If the messages cannot be dropped in time, or without the permission to publish, the call still
   * succeeds, and a publisher drops them later.
   */
  async forget(options: RequestOptions = {}): Promise<void> {
    checkObject(options, 'options', '{ timeoutMs: 5000 }')
    const { signal, timeoutMs } = options
    this.isForgotten = true
    const info = { label: `the deletion of the cursor '${this.#key}'` }
    await runWait(
      this.#client,
      info,
      limitCall(this.#client, { signal, timeoutMs }),
      async (waiting) => {
        await this.#client.kv.delete(this.#key, options)
        await waiting.race(this.#cleaner.dropUnneeded(), 0).catch(() => {})
      },
    )
  }
}
recognizeCopies({ TopicCursor })
