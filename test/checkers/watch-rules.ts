/**
 * The guarantees of watches, one rule per function.
 *
 * Each rule compares the trace of one watcher with the history of the store. The rules overlap: a
 * violation that a general rule reports is also reported by a more specific one. They follow etcd's
 * API guarantees and robustness tests; `level` is a liveness rule.
 */

import { EventType, type Event as WatchEvent } from '../../client/wire/generated/kv.js'
import type { WatchResponse } from '../../client/wire/generated/rpc.js'
import type { ModelEvent } from '../support/model/model.js'
import {
  collectDeliveredEvents,
  type DeliveredEvent,
  describeEvent,
  describeModelEvent,
  isSameEvent,
  isSamePreviousValue,
  toDeliveredEvent,
  WatchFilter,
} from './delivered-event.js'
import { firstFrom, WatchIndex } from './watch-index.js'
import type { WatchTrace } from './watch-trace.js'

/** The history of the store. */
export interface WatchHistory {
  /** Every event of the store in order. */
  readonly events: readonly ModelEvent[]
  /** Current revision of the store. */
  readonly revision: number
  /** Highest compacted revision, or -1 if there is none. */
  readonly compactRevision: number
}

/** Checks a trace. @returns a description of the violation, or undefined. */
export type WatchRule = (trace: WatchTrace, storeHistory: WatchHistory) => string | undefined

/** A violated rule. */
export interface WatchViolation {
  readonly rule: keyof typeof watchRules
  readonly message: string
}

/** Checks all rules but `level`, which applies only to an idle cluster. */
export function checkWatch(trace: WatchTrace, storeHistory: WatchHistory): WatchViolation[] {
  const violations: WatchViolation[] = []
  for (const rule of Object.keys(watchRules) as (keyof typeof watchRules)[]) {
    if (rule === 'level') continue
    const message = watchRules[rule](trace, storeHistory)
    if (message !== undefined) violations.push({ rule, message })
  }
  return violations
}

/** All rules by name. */
export const watchRules = {
  /** The `created` response comes first and only once, and nothing follows `canceled`. */
  form({ responses }) {
    if (!responses[0]?.created) return 'the first response is not created'
    for (const [i, response] of responses.entries()) {
      if (i > 0 && response.created) return `response ${i}: created for a second time`
      if (i > 0 && responses[i - 1]!.canceled) return `response ${i}: comes after canceled`
    }
    return undefined
  },

  /** Revisions never decrease. */
  ordered(trace) {
    let last = 0
    for (const received of collectDeliveredEvents(trace)) {
      if (received.revision < last)
        return `${describeDelivered(received)} comes after revision ${last}`
      last = received.revision
    }
    return undefined
  },

  /** No event is delivered twice. A transaction may change a key twice, which gives two events. */
  unique(trace, storeHistory) {
    const seen = new Map<string, number>()
    for (const received of collectDeliveredEvents(trace)) {
      const sign = `${received.event.type} ${received.revision} ${received.key}`
      const times = (seen.get(sign) ?? 0) + 1
      seen.set(sign, times)
      if (times === 1 || times <= findAll(storeHistory, received).length) continue
      return `${describeDelivered(received)} comes ${times} times`
    }
    return undefined
  },

  /** A revision is not split across responses, except for fragments. */
  atomic({ responses }) {
    let last = 0
    let joined = false
    for (const [i, { events, fragment }] of responses.entries()) {
      const [first] = events
      if (first !== undefined && !joined && revisionOf(first) === last)
        return `response ${i}: continues revision ${last} of an earlier response`
      if (events.length > 0) last = revisionOf(events.at(-1)!)
      joined = fragment
    }
    return undefined
  },

  /** Between the first and the last event, no event is missing, changed or invented. */
  reliable(trace, storeHistory) {
    const events = collectDeliveredEvents(trace)
    const [first] = events
    if (first === undefined) return undefined
    const expected = [...selectWanted(trace, storeHistory, first.revision, events.at(-1)!.revision)]
    for (let i = 0; i < Math.max(events.length, expected.length); i++) {
      const received = events[i]
      const stored = expected[i]
      if (received !== undefined && stored !== undefined && isSameEvent(received, stored)) continue
      const got = received && describeEvent({ ...received.event, prevKv: undefined })
      const want = stored && describeModelEvent(stored, false)
      return `event ${i} is ${got ?? 'missing'}, should be ${want ?? 'nothing'}`
    }
    return undefined
  },

  /** The first delivered event is the first requested one at or after the start revision. */
  resumable(trace, storeHistory) {
    const [first] = collectDeliveredEvents(trace)
    if (first === undefined) return undefined
    const start = getStartRevision(trace)
    if (first.revision < start)
      return `${describeDelivered(first)} comes before the start revision ${start}`
    const [should] = selectWanted(trace, storeHistory, start, storeHistory.revision)
    if (should?.revision === first.revision) return undefined
    return `the first event is ${describeDelivered(first)}, but should have revision ${should?.revision}`
  },

  /** A progress notification at r means that all events up to r were delivered. */
  bookmarkable(trace, storeHistory) {
    const wanted = [
      ...selectWanted(trace, storeHistory, getStartRevision(trace), Number.POSITIVE_INFINITY),
    ]
    let bookmark = 0
    let received = 0
    for (const [i, response] of trace.responses.entries()) {
      for (const event of response.events) {
        if (revisionOf(event) <= bookmark)
          return `${describeDelivered(toDeliveredEvent(event))} comes after progress ${bookmark}`
        received++
      }
      if (!isProgress(response)) continue
      bookmark = response.header?.revision ?? 0
      const expected = firstFrom(wanted, bookmark + 1)
      if (received < expected)
        return `response ${i}: progress ${bookmark} comes before ${expected - received} events`
      if (received > expected)
        return `response ${i}: progress ${bookmark} is below an earlier event`
    }
    return undefined
  },

  /** Only events for requested keys and types are delivered. */
  filter(trace) {
    const request = new WatchFilter(trace)
    for (const received of collectDeliveredEvents(trace)) {
      if (!request.covers(received.key)) return `${describeDelivered(received)} was not requested`
      if (!request.allows(received.event.type))
        return `${describeDelivered(received)} should be filtered out`
    }
    return undefined
  },

  /**
   * The previous value is present if requested, correct, and missing only for creations and after a
   * compaction.
   */
  prevKv(trace, storeHistory) {
    for (const received of collectDeliveredEvents(trace)) {
      const { event, revision } = received
      if (!trace.request.prevKv) {
        if (event.prevKv)
          return `${describeDelivered(received)} has a previous value that was not requested`
        continue
      }
      const [stored] = findAll(storeHistory, received)
      const compacted = revision - 1 < storeHistory.compactRevision
      if (stored === undefined || (compacted && !event.prevKv)) continue
      if (isSameEvent(received, stored) && isSamePreviousValue(received, stored)) continue
      const want = describeModelEvent(stored, true)
      return `${describeEvent(event)} has the wrong previous value, should be ${want}`
    }
    return undefined
  },

  /** An event looks like a creation if and only if it was one. */
  isCreate(trace, storeHistory) {
    for (const received of collectDeliveredEvents(trace)) {
      const [stored] = findAll(storeHistory, received)
      if (stored === undefined) continue
      const looksCreated = received.event.kv!.createRevision === received.revision
      const wasCreated = stored.kv.createRevision === stored.kv.modRevision
      if (looksCreated !== wasCreated)
        return `${describeDelivered(received)} ${wasCreated ? 'was a' : 'was not a'} creation`
    }
    return undefined
  },

  /** A compaction cancels only watchers that still need compacted revisions. */
  compacted(trace, storeHistory) {
    const { compactRevision } = trace.responses.at(-1) ?? { compactRevision: 0 }
    if (compactRevision === 0) return undefined
    if (compactRevision > storeHistory.compactRevision)
      return `canceled because of compaction ${compactRevision}, which did not happen`
    const last = collectDeliveredEvents(trace).at(-1)
    const next = last === undefined ? getStartRevision(trace) : last.revision + 1
    if (next < compactRevision) return undefined
    return `canceled because of compaction ${compactRevision}, but needs only ${next} and later revisions`
  },

  /** In an idle cluster all events were delivered, unless the watcher was canceled. */
  level(trace, storeHistory) {
    if (trace.responses.at(-1)?.canceled) return undefined
    const received = collectDeliveredEvents(trace).length
    const expected = [
      ...selectWanted(trace, storeHistory, getStartRevision(trace), storeHistory.revision),
    ].length
    return received === expected ? undefined : `received ${received} of ${expected} events`
  },
} satisfies Record<string, WatchRule>

function revisionOf(event: WatchEvent): number {
  return event.kv?.modRevision ?? 0
}

/** The first requested revision: the given one, or the one after the watcher was created. */
function getStartRevision({ request, responses }: WatchTrace): number {
  return request.startRevision || (responses[0]?.header?.revision ?? 0) + 1
}

function isProgress({ created, canceled, fragment, events }: WatchResponse): boolean {
  return !created && !canceled && !fragment && events.length === 0
}

/** Requested events from `from` to `to`. */
function* selectWanted(
  trace: WatchTrace,
  storeHistory: WatchHistory,
  from: number,
  to: number,
): Iterable<ModelEvent> {
  const index = WatchIndex.of(storeHistory.events)
  const isDelivered = (stored: ModelEvent) =>
    collectDeliveredEvents(trace).some((received) => isSameEvent(received, stored))
  for (const stored of new WatchFilter(trace).selectEvents(index, from, to))
    if (!mayBeCompacted(stored, storeHistory) || isDelivered(stored)) yield stored
}

/**
 * Whether this is a put that its own transaction deletes again, with an open-ended range. As in etcd,
 * a compaction at that revision removes the put, but cancels no watcher that starts there.
 */
function mayBeCompacted(stored: ModelEvent, { events, compactRevision }: WatchHistory): boolean {
  const { revision, kv } = stored
  if (revision > compactRevision || kv.version === 0) return false
  const deletions = WatchIndex.of(events).find(kv.key, revision, EventType.DELETE)
  return deletions.some((deletion) => events.indexOf(deletion) > events.indexOf(stored))
}

function findAll({ events }: WatchHistory, { event, key, revision }: DeliveredEvent) {
  return WatchIndex.of(events).find(key, revision, event.type)
}

function describeDelivered({ event, key, revision }: DeliveredEvent): string {
  const type = event.type === EventType.PUT ? 'put' : 'delete'
  return `${type} ${JSON.stringify(key)}@${revision}`
}
