/**
 * Distributed work queue with priorities, delays, retries and dead letters.
 *
 * Producers and consumers share keys in the store and need no coordinator. Items are claimed by
 * priority, then in the order of their create revisions; a returned item keeps its position. See
 * producer.ts, item-claimer.ts and keys.ts.
 */

import {
  json,
  type Keyspace,
  op,
  type RequestOptions,
  type ValueCodec,
} from '../../client/index.js'
import {
  checkInteger,
  checkList,
  checkObject,
  checkOptionNames,
  describeValue,
  invalidArgument,
  type Known,
  nextTurn,
  recipeTelemetry,
} from '../../client/internal.js'
import { checkSegment } from '../core/checks/names.js'
import { checkClient, checkCodec } from '../core/checks/values.js'
import { findLentSessions } from '../core/session/lent-sessions.js'
import {
  checkSessionOptions,
  DEFAULT_TTL_SECONDS,
  type SessionOptions,
} from '../core/session/options.js'
import {
  pickReleaseOptions,
  RELEASE_NAMES,
  type ReleaseOptions,
} from '../core/session/release-options.js'
import { WAIT_NAMES, type WaitOptions } from '../core/waiting/wait-context.js'
import { type ConsumeOptions, Consumer, readDrainMs } from './consumer.js'
import { DeadLetters } from './dead-letters.js'
import { createClosedError } from './errors.js'
import type { Enqueued } from './insert-op.js'
import {
  type ItemReport,
  inspectQueue,
  listParticipants,
  type QueueParticipant,
  type QueueReport,
  readItem,
} from './inspect.js'
import type { ItemHandler, QueueItem } from './item.js'
import { ItemClaimer } from './item-claimer.js'
import { ItemEditor } from './item-editor.js'
import { encodeItemValue } from './item-value.js'
import { QueueKeys } from './keys.js'
import { getMarkerLeases } from './marker-lease.js'
import {
  checkPriority,
  createNewItem,
  ITEM_NAMES,
  type ItemOptions,
  type NewItem,
} from './new-item.js'
import { Producer } from './producer.js'
import { METRIC_REQUEST } from './queue-telemetry.js'
import { parseConsumerRecord } from './records.js'
import { checkDelay, type RetryOptions, RetryRule } from './retry-rule.js'

/** Options for a {@link Queue}. */
export interface QueueOptions<Out, In = Out>
  extends RetryOptions,
    ReleaseOptions,
    Pick<SessionOptions, 'ttlSeconds' | 'marginMs' | 'owner'> {
  /** How values are stored. Default: JSON. */
  readonly codec?: ValueCodec<Out, In>
  /**
   * Upper bound on ready, delayed and claimed items; dead letters do not count. It is exact if all
   * producers set the same value. Default: no limit.
   */
  readonly lengthMax?: number
  /**
   * How long the id of an enqueued item is remembered, in seconds: an integer from 10 to 86,400. It
   * may be remembered for up to twice as long. This also limits how long an enqueue is retried.
   * Default: 60.
   */
  readonly dedupSeconds?: number
}

const OPTION_NAMES: Known<keyof QueueOptions<unknown, unknown>> = {
  codec: true,
  lengthMax: true,
  dedupSeconds: true,
  attemptsMax: true,
  backoffMinMs: true,
  backoffMaxMs: true,
  backoffMs: true,
  ttlSeconds: true,
  ...RELEASE_NAMES,
  marginMs: true,
  owner: true,
}

/** Options for {@link Queue.enqueue}. */
export interface EnqueueOptions extends WaitOptions {
  /**
   * Whether to fail or to wait for room, at `lengthMax` (`QueueFullError`) and when the store has
   * no room for the queue (`no-space`). Default: `fail`.
   *
   * A call that does not wait for room and has no `timeoutMs` fails once the cluster has not
   * responded for the client's `timeoutMs`.
   */
  readonly whenFull?: 'fail' | 'wait'
}

const ENQUEUE_NAMES: Known<keyof EnqueueOptions> = { whenFull: true, signal: true, timeoutMs: true }

const ENQUEUE_ITEM_NAMES = { ...ITEM_NAMES, ...ENQUEUE_NAMES }

const NEW_ITEM_NAMES = { ...ITEM_NAMES, value: true } as const

/** Options for {@link Queue.replace}. */
export interface ReplaceOptions extends WaitOptions {
  /** New priority, an integer from -1000 to 1000. Default: unchanged. */
  readonly priority?: number
  /** New delay from now, in milliseconds, from 0 to 100 years. Default: the due time is kept. */
  readonly delayMs?: number
}

const REPLACE_NAMES: Known<keyof ReplaceOptions> = { ...WAIT_NAMES, priority: true, delayMs: true }

/** Options for {@link Queue.claim}. */
export interface ClaimOptions extends WaitOptions {
  /** Upper bound on the items, from 1 to 1000. Default: 1. */
  readonly max?: number
}

const CLAIM_NAMES: Known<keyof ClaimOptions> = { max: true, signal: true, timeoutMs: true }

const CLAIM_MAX = 1_000
/** Upper bounds on what `enqueueMany` encodes in one turn of the event loop. */
const ENCODED_ITEMS_MAX = 1_000
const ENCODED_BYTES_MAX = 4 * 1024 * 1024
const DEDUP_SECONDS = 60
const DEDUP_SECONDS_MIN = 10
const DEDUP_SECONDS_MAX = 86_400

/**
 * The work queue with the given name. A `Queue` object that only enqueues items needs no `close()`.
 *
 * An item is delivered to one consumer at a time, at least once, until it is acknowledged or
 * becomes a dead letter. A worker that was paused may still be processing an item that another
 * worker has claimed. To detect this, use `item.fencingToken` or `item.guard()`.
 *
 * @example
 * const mails = new Queue<{ to: string }>(client, 'mails')
 * await mails.enqueue({ to: 'ann@example.org' }, { priority: 5 })
 * const consumer = mails.consume(async (item, signal) => {
 *   await schedule({ signal, token: item.fencingToken })
 * })
 * await consumer.close()
 * await mails.close()
 */
export class Queue<Out, In = Out> implements AsyncDisposable {
  readonly client: Keyspace
  readonly name: string
  /** Items whose last attempt failed. */
  readonly dead: DeadLetters<Out>
  readonly #keys: QueueKeys
  readonly #codec: ValueCodec<Out, In>
  readonly #options: QueueOptions<Out, In>
  readonly #rule: RetryRule
  readonly #producer: Producer
  readonly #editor: ItemEditor
  readonly #consumers = new Set<Consumer<Out>>()
  /** Created by the first consumer. */
  #claimer: ItemClaimer<Out> | undefined
  #closed: Promise<void> | undefined
  /** Whether the queue is closed, and its handlers have ended. Until then, they can use it. */
  #isDrained = false

  /**
   * @param name must not be empty or end in `/`. The queue owns all keys under `<name>/`.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(client: Keyspace, name: string, options: QueueOptions<Out, In> = {}) {
    checkClient(client)
    checkOptionNames(options, OPTION_NAMES)
    if (options.codec !== undefined) checkCodec(options.codec, ['encode', 'decode'])
    const { lengthMax, dedupSeconds = DEDUP_SECONDS } = options
    if (lengthMax !== undefined) checkInteger(lengthMax, 'lengthMax', 1)
    checkInteger(dedupSeconds, 'dedupSeconds', DEDUP_SECONDS_MIN, DEDUP_SECONDS_MAX)
    checkSessionOptions(options, options.ttlSeconds ?? DEFAULT_TTL_SECONDS)
    this.client = client
    this.name = name
    this.#keys = new QueueKeys(name)
    this.#options = options
    // Without a codec, `In` and `Out` are JSON values.
    this.#codec = options.codec ?? (json<unknown>() as unknown as ValueCodec<Out, In>)
    this.#rule = new RetryRule(client, name, options)
    const markerLease = getMarkerLeases(client, dedupSeconds)
    this.#producer = new Producer(client, this.#keys, markerLease, lengthMax)
    this.#editor = new ItemEditor(client, this.#keys, markerLease)
    this.dead = new DeadLetters(client, this.#keys, this.#codec)
  }

  /**
   * Enqueues an item, exactly once even if requests are retried.
   *
   * @returns its id, even if the item was dropped as a duplicate; see {@link upsert}.
   * @throws {QueueFullError} if the queue has `lengthMax` items.
   * @throws {ConclaveError} `request-too-large`: the value exceeds 1 MiB, and nothing was sent;
   *   `no-space`: the queue needs as much of the store's quota as is still free;
   *   `outcome-unknown`: the cluster did not respond in time, and the item may have been enqueued
   *   (call `enqueue` again with the same `id`); `deadline-exceeded`, `cancelled`, ….
   */
  async enqueue(value: In, options: ItemOptions & EnqueueOptions = {}): Promise<string> {
    checkOptionNames(options, ENQUEUE_ITEM_NAMES)
    const { signal, timeoutMs } = options
    const waitsForRoom = readWhenFull(options) === 'wait'
    this.#beginUse()
    const item = createNewItem(this.client, this.#codec, value, options)
    await this.#producer.enqueue([item], { signal, timeoutMs }, waitsForRoom)
    return item.id
  }

  /**
   * Enqueues items in order. Up to 31 items, with up to 1 MiB in total, are enqueued atomically;
   * after a failure, earlier batches may be in the queue. Throws the same errors as
   * {@link enqueue}.
   *
   * @returns for each item its id, and whether it already existed.
   */
  async enqueueMany(
    items: readonly (ItemOptions & { readonly value: In })[],
    options: EnqueueOptions = {},
  ): Promise<Enqueued[]> {
    checkList(items, 'items', "[{ value: 'a' }]")
    checkOptionNames(options, ENQUEUE_NAMES)
    const { signal, timeoutMs } = options
    const waitsForRoom = readWhenFull(options) === 'wait'
    this.#beginUse()
    const newItems: NewItem[] = []
    let [count, bytes] = [0, 0]
    for (const [i, item] of [...items].entries()) {
      if (++count > ENCODED_ITEMS_MAX || bytes > ENCODED_BYTES_MAX) {
        await nextTurn(this.client.clock)
        ;[count, bytes] = [0, 0]
      }
      checkObject(item, `items[${i}]`, "{ value: 'a' }")
      checkOptionNames(item, NEW_ITEM_NAMES)
      newItems.push(createNewItem(this.client, this.#codec, item.value, item))
      bytes += newItems[i]!.record.bytes
    }
    return this.#producer.enqueue(newItems, { signal, timeoutMs }, waitsForRoom)
  }

  /**
   * Claims items, waiting until at least one is ready. Acknowledge or return each of them: an item
   * otherwise stays claimed for as long as the session lives.
   *
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, `closed`, `permission-denied`, ….
   */
  claim(options: ClaimOptions = {}): Promise<QueueItem<Out>[]> {
    checkOptionNames(options, CLAIM_NAMES)
    const { max = 1, ...wait } = options
    checkInteger(max, 'max', 1, CLAIM_MAX)
    return this.#openClaimer.claim(max, wait).then((all) => all.map(({ item }) => item))
  }

  /** Claims one item. Otherwise the same as {@link claim}. */
  async receive(options: WaitOptions = {}): Promise<QueueItem<Out>> {
    checkOptionNames(options, WAIT_NAMES)
    const [item] = await this.claim(options)
    return item!
  }

  /**
   * Runs a handler for every item, until the consumer is closed. It recovers from lost sessions and
   * connections.
   *
   * @param handler when it returns, the item is acknowledged; when it throws, the item goes back to
   *   the queue.
   * @throws {ConclaveError} `invalid-argument`, `closed`.
   */
  consume(handler: ItemHandler<Out>, options: ConsumeOptions = {}): Consumer<Out> {
    if (this.#closed !== undefined) throw createClosedError(this.name)
    const consumer = new Consumer(this.client, this.name, this.#openClaimer, handler, options)
    this.#consumers.add(consumer)
    const onClosed = () => this.#consumers.delete(consumer)
    void consumer.ended.then(() => consumer.close()).then(onClosed)
    return consumer
  }

  /** Returns an item or dead letter with its state and value; undefined if there is none. */
  async get(id: string, options: RequestOptions = {}): Promise<ItemReport<Out> | undefined> {
    checkSegment(id, 'id')
    checkRequest(options, 'get')
    return readItem(this.client, this.#keys, this.#codec, id, options)
  }

  /**
   * Removes a ready or delayed item, or a dead letter. Its id can be enqueued again at once.
   *
   * @returns false if there is no such item, or a consumer has claimed it.
   * @throws {ConclaveError} `outcome-unknown`, `deadline-exceeded`, `invalid-argument`, ….
   */
  async remove(id: string, options: WaitOptions = {}): Promise<boolean> {
    checkSegment(id, 'id')
    checkOptionNames(options, WAIT_NAMES)
    return this.#editor.remove(id, options)
  }

  /**
   * Replaces the value of a ready or delayed item, which keeps its position and its attempts.
   *
   * @returns false if there is no such item, or a consumer has claimed it.
   * @throws {ConclaveError} `request-too-large`; otherwise the same as {@link remove}.
   */
  async replace(id: string, value: In, options: ReplaceOptions = {}): Promise<boolean> {
    checkSegment(id, 'id')
    checkOptionNames(options, REPLACE_NAMES)
    const { priority, delayMs, ...wait } = options
    if (priority !== undefined) checkPriority(priority)
    if (delayMs !== undefined) checkDelay(delayMs)
    const changes = { value: encodeItemValue(this.#codec, value), priority, delayMs }
    return this.#editor.update(id, changes, wait)
  }

  /**
   * Enqueues an item, or replaces the one with this id, which then starts again with no attempts.
   * It also replaces a dead letter, and ignores `dedupSeconds`. If a consumer has claimed the item,
   * its handler continues, and the new value is delivered afterwards. With `delayMs`, this debounces.
   *
   * @param options `priority` and `delayMs` default to 0, as in {@link enqueue}.
   * @throws the same errors as {@link enqueue}.
   */
  async upsert(
    id: string,
    value: In,
    options: Omit<ItemOptions, 'id'> & WaitOptions = {},
  ): Promise<void> {
    checkSegment(id, 'id')
    checkOptionNames(options, REPLACE_NAMES)
    this.#beginUse()
    const { signal, timeoutMs, ...rest } = options
    const item = createNewItem(this.client, this.#codec, value, { ...rest, id })
    await this.#editor.upsert(item, this.#producer, { signal, timeoutMs })
  }

  /**
   * Sets the delay of a ready or delayed item. Throws the same errors as {@link remove}.
   *
   * @param delayMs counted from now, in milliseconds, up to 100 years. 0 makes the item ready.
   * @returns false if there is no such item, or a consumer has claimed it.
   */
  async changeDelay(id: string, delayMs: number, options: WaitOptions = {}): Promise<boolean> {
    checkSegment(id, 'id')
    checkDelay(delayMs)
    checkOptionNames(options, WAIT_NAMES)
    return this.#editor.update(id, { delayMs }, options)
  }

  /**
   * Removes all current ready and delayed items, 100 at a time. Claimed items and dead letters stay.
   * Throws the same errors as {@link remove}; some items may have been removed by then.
   *
   * @returns their number.
   */
  async purge(options: WaitOptions = {}): Promise<number> {
    checkOptionNames(options, WAIT_NAMES)
    return this.#editor.purge(options)
  }

  /**
   * Stops all processes from claiming items, until {@link resume} is called. Running handlers
   * finish, prefetched items are returned, and producers can still enqueue. Idempotent.
   *
   * Consumers of versions without this method continue; a warning names them.
   */
  async pause(options: RequestOptions = {}): Promise<void> {
    checkRequest(options, 'pause')
    const { paused, consumers } = this.#keys
    const txn = this.client.txn().then(op.put(paused, ''), op.get(consumers))
    const [, listed] = (await txn.commit(options)).responses
    const owners = (listed?.type === 'get' ? listed.kvs : [])
      .flatMap((kv) => parseConsumerRecord(kv) ?? [])
      .flatMap(({ owner, isPausable }) => (isPausable ? [] : [JSON.stringify(owner)]))
    if (owners.length > 0)
      this.client.log?.warn(
        `The queue '${this.name}' is paused, but consumers of an older version continue: ${owners.join(', ')}. Upgrade or stop them.`,
      )
  }

  /** Ends a pause. Does nothing if the queue is not paused. */
  async resume(options: RequestOptions = {}): Promise<void> {
    checkRequest(options, 'resume')
    await this.client.kv.delete(this.#keys.paused, options)
  }

  /** Returns whether the queue is paused. */
  async isPaused(options: RequestOptions = {}): Promise<boolean> {
    checkRequest(options, 'isPaused')
    return (await this.client.kv.get(this.#keys.paused, options)) !== null
  }

  /** Returns the number of ready, delayed and claimed items. */
  async length(options: RequestOptions = {}): Promise<number> {
    checkRequest(options, 'length')
    return this.client.kv.count(this.#keys.items, options)
  }

  /** Returns all items without their values, and all consumers. */
  async inspect(options: RequestOptions = {}): Promise<QueueReport> {
    checkRequest(options, 'inspect')
    return inspectQueue(this.client, this.#keys, options)
  }

  /** Returns all consumers. */
  async participants(options: RequestOptions = {}): Promise<readonly QueueParticipant[]> {
    checkRequest(options, 'participants')
    return listParticipants(this.client, this.#keys, options)
  }

  /**
   * Closes this object's consumers and session. Running handlers can use the queue until they have
   * ended. Items that are still claimed then become ready again, and their attempts do not count.
   * A handler must not await this call, which waits for the handler. Later calls return the same
   * promise, and ignore their options.
   *
   * @param options.drainMs how long running handlers may take, in milliseconds. Default: 10,000.
   * @throws {ConclaveError} `invalid-argument`.
   */
  close(options: { readonly drainMs?: number } = {}): Promise<void> {
    this.#closed ??= this.#close(readDrainMs(options))
    return this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(drainMs: number): Promise<void> {
    const consumers = [...this.#consumers]
    if (consumers.length > 0) await Promise.all(consumers.map((one) => one.close({ drainMs })))
    this.#isDrained = true
    await this.#claimer?.close()
  }

  /** @throws {ConclaveError} `closed`. */
  #beginUse(): void {
    if (this.#isDrained) throw createClosedError(this.name)
    // Producers report the depth too, because a queue grows most when it has no consumer.
    recipeTelemetry.observer?.track({
      type: 'producer',
      name: this.name,
      isClosed: () => this.#isDrained || this.client.closed,
      read: async () => ({ depth: await this.length(METRIC_REQUEST) }),
    })
  }

  get #openClaimer(): ItemClaimer<Out> {
    this.#beginUse()
    const { ttlSeconds, marginMs, owner } = this.#options
    const session = {
      ...(ttlSeconds !== undefined && { ttlSeconds }),
      ...(marginMs !== undefined && { marginMs }),
      ...(owner !== undefined && { owner }),
      ...pickReleaseOptions(this.#options),
    }
    const sessions = findLentSessions(this.#options) ?? session
    this.#claimer ??= new ItemClaimer(this.client, this.#keys, this.#codec, this.#rule, sessions)
    return this.#claimer
  }
}

function readWhenFull({ whenFull = 'fail' }: EnqueueOptions): 'fail' | 'wait' {
  if (whenFull === 'fail' || whenFull === 'wait') return whenFull
  throw invalidArgument(`whenFull must be 'fail' or 'wait', not ${describeValue(whenFull)}.`)
}

/** Checks options that are passed on to the client, whose error would name its own method. */
function checkRequest(options: RequestOptions, method: string): void {
  checkObject(options, `The options of queue.${method}()`, '{ timeoutMs: 5000 }')
}
