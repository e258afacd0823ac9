/** Prepares a watcher's events for the rules that examine each of them. */

import {
  EventType,
  type KeyValue,
  type Event as WatchEvent,
} from '../../client/wire/generated/kv.js'
import { FilterType } from '../../client/wire/generated/rpc.js'
import { covers, type Kv, latin1 } from '../support/model/history.js'
import { type ModelEvent, toWireEvent } from '../support/model/model.js'
import { sameBytes } from './difference.js'
import type { WatchIndex } from './watch-index.js'
import type { WatchTrace } from './watch-trace.js'

/** A delivered event. */
export interface DeliveredEvent {
  readonly event: WatchEvent
  readonly key: string
  readonly revision: number
}

/** Events of each trace, with the number of responses from which they were collected. */
const deliveredCache = new WeakMap<
  WatchTrace,
  { readonly responses: number; readonly received: DeliveredEvent[] }
>()

/** All events in a trace, in order of arrival. The trace may grow between calls. */
export function collectDeliveredEvents(trace: WatchTrace): readonly DeliveredEvent[] {
  const known = deliveredCache.get(trace)
  if (known?.responses === trace.responses.length) return known.received
  const received = trace.responses.flatMap(({ events }) => events.map(toDeliveredEvent))
  deliveredCache.set(trace, { responses: trace.responses.length, received })
  return received
}

/** Adds the key and the revision to an event. */
export function toDeliveredEvent(event: WatchEvent): DeliveredEvent {
  const { key, modRevision } = event.kv ?? {}
  return { event, key: key === undefined ? '' : latin1(key), revision: modRevision ?? 0 }
}

/**
 * The keys and event types that a watcher requested. As in etcd, an empty key stands for the start
 * of the key space.
 */
export class WatchFilter {
  readonly #key: string
  readonly #rangeEnd: string
  readonly #filters: readonly FilterType[]

  constructor({ request }: WatchTrace) {
    this.#key = latin1(request.key) || '\0'
    this.#rangeEnd = latin1(request.rangeEnd)
    this.#filters = request.filters
  }

  /** Whether the key is in the requested interval. */
  covers(key: string): boolean {
    return covers(this.#key, this.#rangeEnd, key)
  }

  /** Whether the watcher requested events of this type. */
  allows(type: EventType): boolean {
    if (this.#filters.length === 0) return true
    return !this.#filters.includes(type === EventType.PUT ? FilterType.NOPUT : FilterType.NODELETE)
  }

  /** The requested events between two revisions, both inclusive. */
  *selectEvents(index: WatchIndex, from: number, to: number): Iterable<ModelEvent> {
    const key = this.#rangeEnd === '' ? this.#key : undefined
    for (const event of index.between(from, to, key))
      if (this.covers(event.kv.key) && this.allows(event.type)) yield event
  }
}

/** Whether an event equals the expected one, except for the previous value. */
export function isSameEvent({ event, key }: DeliveredEvent, expected: ModelEvent): boolean {
  return (
    event.type === expected.type && event.kv !== undefined && isSameKv(event.kv, key, expected.kv)
  )
}

/** Whether the event has the correct previous value, or none if there was none. */
export function isSamePreviousValue({ event }: DeliveredEvent, { prev }: ModelEvent): boolean {
  if (!event.prevKv || !prev) return !event.prevKv && !prev
  return isSameKv(event.prevKv, latin1(event.prevKv.key), prev)
}

/** Formats all fields of an event. */
export function describeEvent(event: WatchEvent): string {
  const kv = ({ key, value, ...numbers }: KeyValue) =>
    Object.values({ key: latin1(key), value: latin1(value), ...numbers }).join(',')
  return `${event.type}:${event.kv && kv(event.kv)}:${event.prevKv ? kv(event.prevKv) : ''}`
}

/** Formats an event from the reference history in the same way as {@link describeEvent}. */
export function describeModelEvent(event: ModelEvent, prevKv: boolean): string {
  return describeEvent(toWireEvent(event, prevKv))
}

function isSameKv(wire: KeyValue, key: string, kv: Kv): boolean {
  return (
    key === kv.key &&
    wire.modRevision === kv.modRevision &&
    wire.createRevision === kv.createRevision &&
    wire.version === kv.version &&
    wire.lease === kv.lease &&
    sameBytes(wire.value, kv.value)
  )
}
