/** Who in one `Queue` object wants items: calls to `claim`, which come first, and consumers. */

import type { Keyspace } from '../../../client/index.js'
import type { Limits } from '../../core/waiting/limits.js'
import { RequestQueue } from '../../core/waiting/request-queue.js'
import type { WaitSubject } from '../../core/waiting/wait-context.js'
import type { DeadLetter } from '../manage/dead-letters.js'
import type { ClaimMode } from '../store/records.js'
import type { QueueItem } from './item.js'
import type { ItemClaim } from './item-claim.js'

/** A consumer, as its claimer sees it. */
export interface ClaimingConsumer<T> {
  /** Returns its `concurrency` and `prefetch`; both 0 once it closes. */
  getSize(): { readonly concurrency: number; readonly prefetch: number }
  /** Returns the number of its running and prefetched items. */
  countItems(): number
  /** Returns how an item would run if the consumer had this many others. */
  getMode(itemCount: number): ClaimMode
  deliver(delivery: Delivery<T>): void
  /** Returns whether the program listens for dead letters. */
  onDead(letter: DeadLetter<T>): boolean
  /** Another worker has crashed in an item's last attempt. Returns whether the program listens. */
  onCrash(item: QueueItem<T>, error: Error): boolean
  onPaused(): void
  /** A request has failed, and is retried after the delay. */
  onFailure(error: unknown, delayMs: number): void
}

/** A claimed item, and its claim. */
export interface Delivery<T> {
  readonly item: QueueItem<T>
  readonly claim: ItemClaim
  /** Since when it had been ready, by its writer's wall clock, in milliseconds since 1970. */
  readonly readyMs: number | undefined
}

/** Who is to get an item. Both fields are absent for a call to `claim`. */
export interface Taker<T> {
  readonly consumer?: ClaimingConsumer<T>
  readonly mode?: ClaimMode
}

/** The acknowledgements that go with a claim. Each frees a slot of its consumer. */
type Acks = readonly { readonly consumer: object | undefined }[]

/** Counts and serves the demand. */
export class Demand<T> {
  /** Consumers add themselves until they have closed. */
  readonly consumers = new Set<ClaimingConsumer<T>>()
  readonly #requests: RequestQueue<number, QueueItem<T>[]>
  #requestedCount = 0

  constructor(client: Keyspace, name: string, subject: Omit<WaitSubject, 'label'>) {
    const label = `an item from the queue '${name}'`
    this.#requests = new RequestQueue(client, `The queue '${name}'`, { label, ...subject })
  }

  /** Waits for up to `max` items. */
  async request(max: number, limits: Limits): Promise<QueueItem<T>[]> {
    const granted = this.#requests.enqueue(max, limits)
    this.#requestedCount += max
    try {
      return await granted
    } catch (error) {
      this.#requestedCount -= max
      throw error
    }
  }

  /** Returns the sizes of all consumers together. */
  getSize(): { concurrency: number; prefetch: number } {
    const sum = { concurrency: 0, prefetch: 0 }
    for (const consumer of this.consumers) {
      const { concurrency, prefetch } = consumer.getSize()
      sum.concurrency += concurrency
      sum.prefetch += prefetch
    }
    return sum
  }

  /** Returns the number of items that are wanted. */
  count(acks: Acks = []): number {
    let count = this.#requestedCount
    for (const consumer of this.consumers) count += measure(consumer, acks).room
    return count
  }

  /** Chooses who gets each of `count` items, and returns how many are wanted afterwards. */
  plan(acks: Acks, count: number): { takers: Taker<T>[]; free: number } {
    const takers: Taker<T>[] = []
    let free = this.count(acks)
    for (const { request: max } of this.#requests) {
      if (takers.length === count) break
      for (let i = 0; i < max && takers.length < count; i++) takers.push({})
      free -= max
    }
    for (const consumer of this.consumers) {
      const { itemCount, room } = measure(consumer, acks)
      for (let i = 0; i < room && takers.length < count; i++, free--)
        takers.push({ consumer, mode: consumer.getMode(itemCount + i) })
    }
    return { takers, free }
  }

  /** Gives items to the waiting calls in order. Returns those that no call wants any more. */
  grant(deliveries: Delivery<T>[]): Delivery<T>[] {
    for (const pending of this.#requests) {
      if (deliveries.length === 0) break
      this.#requestedCount -= pending.request
      pending.grant(deliveries.splice(0, pending.request).map(({ item }) => item))
    }
    return deliveries
  }

  /** Rejects the waiting calls. */
  rejectCalls(error: unknown): void {
    this.#requests.rejectAll(error)
  }

  /** Rejects the waiting calls, and tells the consumers. */
  fail(error: unknown, delayMs: number): void {
    this.rejectCalls(error)
    for (const consumer of this.consumers) consumer.onFailure(error, delayMs)
  }
}

function measure<T>(consumer: ClaimingConsumer<T>, acks: Acks) {
  const { concurrency, prefetch } = consumer.getSize()
  let itemCount = consumer.countItems()
  for (const ack of acks) if (ack.consumer === consumer) itemCount--
  return { itemCount, room: Math.max(0, concurrency + prefetch - itemCount) }
}
