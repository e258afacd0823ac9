/**
 * Starts and ends of calls in order of time, as doubly linked lists from which a call can be
 * removed, and restored, in constant time: one list for calls with an output, and one for calls
 * without an output, whose end is unknown.
 */

import type { TimedCall } from './spec.js'

/** The start or end of a call. */
export interface CallEvent {
  /** Index of the call. Calls are sorted by start. */
  readonly call: number
  /** Position in the common order of all starts and ends. */
  readonly place: number
  /** For a start, the end of the same call, or undefined if the call has no output. */
  readonly end: CallEvent | undefined
  readonly isEnd: boolean
  prev: CallEvent | undefined
  next: CallEvent | undefined
}

/** Both lists, each with a head entry before the first event. */
export interface CallLists {
  readonly ending: CallEvent
  readonly endless: CallEvent
}

/** Creates the lists from calls that are sorted by start. */
export function createCallLists(calls: readonly TimedCall<unknown, unknown>[]): CallLists {
  const moments = calls.flatMap(({ began, ended, output }, call) => {
    const beginning = { call, at: began, isEnd: false }
    return output === undefined ? [beginning] : [beginning, { call, at: ended, isEnd: true }]
  })
  // Calls with equal positions count as overlapping.
  moments.sort((a, b) => a.at - b.at || Number(a.isEnd) - Number(b.isEnd))
  const ends = new Map<number, CallEvent>()
  const lists = { ending: headEntry(), endless: headEntry() }
  for (const [place, { call, isEnd }] of [...moments.entries()].reverse()) {
    const head = calls[call]!.output === undefined ? lists.endless : lists.ending
    const end = isEnd ? undefined : ends.get(call)
    const entry: CallEvent = { call, place, end, isEnd, prev: head, next: head.next }
    if (isEnd) ends.set(call, entry)
    link(entry)
  }
  return lists
}

function headEntry(): CallEvent {
  return { call: -1, place: -1, end: undefined, isEnd: false, prev: undefined, next: undefined }
}

/** Removes the start and end of a call. */
export function lift(beginning: CallEvent): void {
  unlink(beginning)
  if (beginning.end !== undefined) unlink(beginning.end)
}

/** Restores the call that was removed last. */
export function unlift(beginning: CallEvent): void {
  if (beginning.end !== undefined) link(beginning.end)
  link(beginning)
}

function unlink({ prev, next }: CallEvent): void {
  prev!.next = next
  if (next !== undefined) next.prev = prev
}

function link(entry: CallEvent): void {
  entry.prev!.next = entry
  if (entry.next !== undefined) entry.next.prev = entry
}
