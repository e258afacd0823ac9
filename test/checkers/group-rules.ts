/**
 * Checks groups: compares what members and observers received with the keys in the store.
 *
 * - *P1*: an observer receives each join, leave and update at its revision, once and in order. Only
 *   changes that were compacted before their delivery may be replaced by a summary.
 * - *P2*: an observer's first list, with all changes applied, equals its last list, and both lists
 *   match the store at their revisions.
 * - *P3*: a member is reported as present only once its key has been put at the revision of its
 *   token.
 * - *P4*: soon after `leave` has returned, the member's key is gone for good, even if a late write
 *   re-creates it.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'
import type { GroupMemberRecord, GroupObserverRecord, ObservedGroupChange } from './group-record.js'
import type { Violation } from './operation.js'
import { RevisionTimes } from './replay-lock-queue.js'
import type { StoreHistory } from './store-history.js'

/**
 * Maximum time that a key may remain after its member has left, in milliseconds. Only time during
 * which the cluster works is counted.
 */
const STRAY_MS_MAX = 30_000
/**
 * Maximum time that is counted for a period without log entries, in milliseconds. No lease can
 * expire during such a period.
 */
const SILENCE_MS_MAX = 2_000

type GroupHistory = Pick<StoreHistory, 'events' | 'log' | 'compactRevision'>
type AddViolation = (rule: string, message: string) => void

/** Checks all rules. @returns the violations. */
export function checkGroups(
  {
    stays,
    views,
  }: {
    readonly stays: readonly GroupMemberRecord[]
    readonly views: readonly GroupObserverRecord[]
  },
  storeHistory: GroupHistory,
): Violation[] {
  const violations: Violation[] = []
  const addViolation: AddViolation = (rule, message) =>
    violations.push({ rule: `group ${rule}`, message })
  for (const view of views) checkObserver(view, storeHistory, addViolation)
  const times = new RevisionTimes(storeHistory.log)
  for (const stay of stays) checkMember(stay, stays, storeHistory, times, addViolation)
  return violations
}

function checkObserver(
  { process, name, first, news, last }: GroupObserverRecord,
  { events, compactRevision }: GroupHistory,
  addViolation: AddViolation,
): void {
  if (first === undefined || last === undefined) return
  const own = events.filter(({ kv }) => parseMemberId(kv.key, name) !== undefined)
  for (const { revision, ids } of [first, last]) {
    const expected = membersAt(own, name, revision)
    if (expected.join() !== [...ids].sort().join())
      addViolation(
        'P2',
        `${process} saw ${ids} in ${name} at revision ${revision}, but the members were ${expected}`,
      )
  }
  const view = new Set(first.ids)
  for (const one of news) {
    if (one.type === 'join') view.add(one.id)
    if (one.type === 'leave') view.delete(one.id)
  }
  if ([...view].sort().join() !== [...last.ids].sort().join())
    addViolation('P2', `${process} received ${[...view]} in ${name}, but listed ${last.ids}`)
  checkChanges(
    news.map((one) => ({ ...one, shown: describeChange(one) })),
    own
      .flatMap((event) => toGroupChanges(event, name))
      .filter(({ revision }) => revision > first.revision && revision <= last.revision),
    { firstRevision: first.revision, compactRevision },
    (message) => addViolation('P1', `${process} in ${name}: ${message}`),
  )
}

/**
 * Checks that the delivered changes happened and are in order, and that only compacted ones are
 * missing.
 */
function checkChanges(
  received: readonly (ObservedGroupChange & { readonly shown: string })[],
  expected: readonly ObservedGroupChange[],
  { firstRevision, compactRevision }: { firstRevision: number; compactRevision: number },
  addViolation: (message: string) => void,
): void {
  let at = 0
  let revision = 0
  for (const one of received) {
    if (one.revision < revision)
      addViolation(`${one.shown} was delivered after revision ${revision}`)
    revision = one.revision
    if (one.synthetic) {
      // Skip the changes that the observer did not get. They may be missing only if they were
      // compacted, which is checked below.
      while (at < expected.length && expected[at]!.revision <= one.revision) skip(expected[at++]!)
      continue
    }
    while (at < expected.length && expected[at]!.revision < one.revision) skip(expected[at++]!)
    if (at < expected.length && describeChange(expected[at]!) === one.shown) at++
    else addViolation(`${one.shown} was delivered, but did not happen at that revision`)
  }
  for (const one of expected.slice(at)) skip(one)

  function skip(missed: ObservedGroupChange): void {
    // After a compaction the observer lists the group again, and reports the differences as
    // synthetic changes. They sum up all changes up to the revision of the list.
    const wasSummedUp = received.some((one) => one.synthetic && one.revision >= missed.revision)
    // If the new list equals the old one, the observer reports nothing, even if members joined and
    // left in between.
    const before = received.filter((one) => one.revision < missed.revision).at(-1)
    const mayHaveRelisted = compactRevision > (before?.revision ?? firstRevision)
    if (!wasSummedUp && !mayHaveRelisted)
      addViolation(`${describeChange(missed)} was not delivered`)
  }
}

function checkMember(
  stay: GroupMemberRecord,
  stays: readonly GroupMemberRecord[],
  { events, log = [] }: GroupHistory,
  times: RevisionTimes,
  addViolation: AddViolation,
): void {
  const { process, key, present, left } = stay
  const own = events.filter(({ kv }) => kv.key === key)
  for (const { moment, token } of present) {
    const put = own.find(({ type, revision }) => revision === token && type === EventType.PUT)
    if (put === undefined || times.earliest(token) > moment.ms)
      addViolation(
        'P3',
        `${process} was reported as present before ${key} was put with token ${token}`,
      )
  }
  if (left === undefined || !stay.isAlone) return
  const next = stays.find((one) => one.key === key && one.asked.at > left.at)
  const untilMs = next?.asked.ms ?? Number.POSITIVE_INFINITY
  for (const [i, { type, revision }] of own.entries()) {
    const sinceMs = Math.max(times.earliest(revision), left.ms)
    if (type === EventType.DELETE || sinceMs >= untilMs) continue
    const goneMs = Math.min(untilMs, own[i + 1] ? times.latest(own[i + 1]!.revision) : untilMs)
    if (workingMs(log, sinceMs, goneMs) > STRAY_MS_MAX)
      addViolation(
        'P4',
        `${process} left at ${left.ms} ms, but ${key} was not deleted in time after revision ${revision}`,
      )
  }
}

/** Returns how long the cluster was working between two times, judged by the growth of its log. */
function workingMs(log: readonly CommittedEntry[], fromMs: number, toMs: number): number {
  let sum = 0
  let lastMs = fromMs
  for (const { atMs } of log) {
    if (atMs <= lastMs) continue
    sum += Math.min(SILENCE_MS_MAX, Math.min(atMs, toMs) - lastMs)
    lastMs = atMs
    if (atMs >= toMs) break
  }
  return sum
}

/** Ids of the members at a revision. */
function membersAt(events: readonly ModelEvent[], name: string, revision: number): string[] {
  const ids = new Set<string>()
  for (const event of events) {
    if (event.revision > revision) break
    const id = parseMemberId(event.kv.key, name)!
    if (event.type === EventType.DELETE) ids.delete(id)
    else ids.add(id)
  }
  return [...ids].sort()
}

/** The changes that an observer must receive for an event; none if only the lease differs. */
function toGroupChanges(
  { type, kv, prev, revision }: ModelEvent,
  name: string,
): ObservedGroupChange[] {
  const id = parseMemberId(kv.key, name)!
  const at = { id, revision, synthetic: false }
  if (type === EventType.DELETE) return [{ type: 'leave', ...at }]
  if (prev === undefined) return [{ type: 'join', ...at }]
  const isSame = Buffer.compare(prev.value, kv.value) === 0
  return isSame ? [] : [{ type: 'update', ...at }]
}

function parseMemberId(key: string, name: string): string | undefined {
  if (!key.startsWith(`${name}/`)) return undefined
  const id = key.slice(name.length + 1)
  return id === '' || id.includes('/') ? undefined : id
}

function describeChange({ type, id, revision }: ObservedGroupChange): string {
  return `${type} of ${id} at revision ${revision}`
}
