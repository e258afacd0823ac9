/**
 * Replays the queue of a mutex or election: the oldest key holds the lock.
 *
 * Only the state after each revision counts, because the end of a lease deletes all of its keys at
 * once.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'

/** The period in which a key was at the head of its queue, and so held the lock. */
export interface HoldPeriod {
  readonly key: string
  /** Create revision of the key. */
  readonly token: number
  readonly lease: bigint
  /** First revision at which the key was at the head. */
  readonly from: number
  /** First revision at which it was no longer at the head, or Infinity for the last holder. */
  to: number
  /** Values of the key in order: at `from`, and for each put until `to`. */
  readonly values: { readonly revision: number; readonly value: string }[]
}

interface QueuedKey {
  readonly key: string
  readonly token: number
  readonly lease: bigint
  value: string
}

/** History of a queue. */
export interface LockQueueHistory {
  /** Hold periods by token. */
  readonly holdPeriods: ReadonlyMap<number, HoldPeriod>
  /** Puts to existing keys that were not at the head. */
  readonly outOfTurn: readonly { readonly revision: number; readonly key: string }[]
}

/** Replays the queue with this name: all keys under `<name>/`. */
export function replayLockQueue(name: string, events: readonly ModelEvent[]): LockQueueHistory {
  const holdPeriods = new Map<number, HoldPeriod>()
  const outOfTurn: { revision: number; key: string }[] = []
  // Maps keep insertion order, which here is the order of creation.
  const queue = new Map<string, QueuedKey>()
  let head: HoldPeriod | undefined
  const prefix = `${name}/`
  const queueEvents = events.filter(({ kv }) => kv.key.startsWith(prefix))
  for (const [i, { revision, type, kv }] of queueEvents.entries()) {
    const { key, lease } = kv
    const value = Buffer.from(kv.value ?? []).toString()
    const known = queue.get(key)
    if (type === EventType.DELETE) queue.delete(key)
    else if (known === undefined) queue.set(key, { key, token: revision, lease, value })
    else {
      known.value = value
      if (head?.key === key) head.values.push({ revision, value })
      else outOfTurn.push({ revision, key })
    }
    if (queueEvents[i + 1]?.revision === revision) continue
    const [first] = queue.values()
    if (first?.token === head?.token) continue
    if (head !== undefined) head.to = revision
    head = first && toHoldPeriod(first, revision)
    if (head !== undefined) holdPeriods.set(head.token, head)
  }
  return { holdPeriods, outOfTurn }
}

function toHoldPeriod({ key, token, lease, value }: QueuedKey, from: number): HoldPeriod {
  const values = [{ revision: from, value }]
  return { key, token, lease, from, to: Number.POSITIVE_INFINITY, values }
}

/** Bounds for the times at which revisions were created, in milliseconds of true time. */
export class RevisionTimes {
  readonly #revisions: number[] = []
  readonly #atMs: number[] = []
  /** Lower bounds. The changes of a batch's first calls are visible before its end. */
  readonly #earliestMs: number[] = []

  /** @param committed undefined if the log is not known, in which case there are no bounds. */
  constructor(committed: readonly CommittedEntry[] | undefined) {
    // A write over the quota creates a revision that only a later entry reports.
    let unreportedMs: number | undefined
    for (const { result, startedAtMs, atMs, session, overQuota } of committed ?? []) {
      if (overQuota) unreportedMs ??= atMs
      if (!result?.ok) continue
      const revision = (result.response as { header?: { revision?: number } }).header?.revision
      if (revision === undefined || revision <= (this.#revisions.at(-1) ?? 0)) continue
      this.#revisions.push(revision)
      this.#atMs.push(atMs)
      this.#earliestMs.push(unreportedMs ?? (session === undefined ? atMs : startedAtMs))
      unreportedMs = undefined
    }
  }

  /** Returns a time before which the revision was not created. */
  earliest(revision: number): number {
    const place = this.#placeOf(revision)
    const isExact = this.#revisions[place] === revision
    return (isExact ? this.#earliestMs[place] : this.#atMs[place - 1]) ?? Number.NEGATIVE_INFINITY
  }

  /** Returns a time by which the revision had been created, if it exists. */
  latest(revision: number): number {
    return this.#atMs[this.#placeOf(revision)] ?? Number.POSITIVE_INFINITY
  }

  /** Index of the first entry with at least this revision. */
  #placeOf(revision: number): number {
    let low = 0
    let high = this.#revisions.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#revisions[middle]! < revision) low = middle + 1
      else high = middle
    }
    return low
  }
}
