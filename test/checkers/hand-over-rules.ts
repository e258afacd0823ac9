/**
 * Checks that work stays with a process that is only slow, and leaves one that is dead. Work is
 * *freed* when the log deletes a key of its callback's guard.
 *
 * - *H1*: work is not freed while its callback runs, and no other callback starts it before that.
 *   Excused are the last second of `close()`, a handler that has had its time to stop, and a lease
 *   that has expired because its process was paused, cut off, or blocked beyond `blockedMsMax`;
 * - *H2*: work is freed about a TTL after its process has stopped renewing, and soon after its
 *   callback has ended or has had its time to stop. Outages of the cluster do not count;
 * - *H3*: the work of a callback that returns after it has seen its signal abort does not count as
 *   done. That of one that has never read its signal does, if it returns in time and its key stands;
 * - *H4*: no callback believes that it holds work that was freed, unless `outageMsMax` applies;
 * - *H5*: no signal aborts because of a block within `blockedMsMax`, or an outage within
 *   `outageMsMax`;
 * - *H6*: no lock or leadership stays with a caller that has not received it, also during a block.
 *
 * All clocks must run at the same rate. The limits are the documented ones, not imported.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import { latin1 } from '../support/model/history.js'
import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'
import {
  type CallbackRecord,
  type HandOverMaterial,
  type HolderRecord,
  type Period,
  subtractPeriods,
  touchesAny,
} from './hand-over-record.js'
import type { Violation } from './operation.js'

/** Time that a handler has to stop after its time limit. */
const STOP_MS = 5_000
/** Time in a block after which the waiters of a process have left their queues. */
const WITHDRAW_MS = 6_000
/** The end of the time limit of `close()`, in which it frees all work. */
const CLOSING_MS = 1_000
/** Time in which a client finds a cluster that is back, and for which the leader waits for it. */
const RECONNECT_MS = 5_000
/** Time for a few requests and the leader's check for expired leases. */
const REQUESTS_MS = 1_500
const ROUNDING_MS = 1
const NEVER = Number.POSITIVE_INFINITY

/** What the cluster did. */
export interface HandOverLog {
  readonly events: readonly ModelEvent[]
  readonly committed: readonly CommittedEntry[]
  /** The entry that created each revision. */
  readonly applied: readonly CommittedEntry[]
  readonly electionTimeoutMs: number
}

/** A callback, and when its work was freed. */
interface Hold extends CallbackRecord {
  readonly freedMs: number
  readonly hasExpired: boolean
}

/** Checks all rules. @returns the violations. */
export function checkHandOvers(material: HandOverMaterial, log: HandOverLog): Violation[] {
  if (material.callbacks.length === 0) return []
  const { outages } = material
  const holds = material.callbacks.map((callback) => toHold(callback, log))
  const outcomes = log.events.filter(isOutcome).map(({ kv }) => latin1(kv.value))
  const rules: Record<string, (hold: Hold) => string | undefined> = {
    H1: (hold) => findEarlyHandOver(hold, outages, log) ?? findOverlap(hold, holds),
    H2: (hold) => findDeadHolder(hold, outages, log) ?? findLateRelease(hold, outages, log),
    H3: (hold) => findWrongOutcome(hold, outcomes),
    H4: findFalseBelief,
    H5: (hold) => findNeedlessAbort(hold, outages),
  }
  const violations = Object.entries(rules).flatMap(([rule, find]) =>
    holds.flatMap((hold) => {
      const problem = find(hold)
      return problem ? { rule: `hand-over ${rule}`, message: describe(hold, problem) } : []
    }),
  )
  const unused = listGrants(log).flatMap((grant) => findUnusedGrant(grant, material) ?? [])
  return [...violations, ...unused.map((message) => ({ rule: 'hand-over H6', message }))]
}

/** A key of a lock or an election, while it is the first of its queue. */
interface Grant extends Period {
  readonly key: string
  readonly token: number
  readonly owner: string
}

function listGrants({ events, applied, committed }: HandOverLog): Grant[] {
  const queues = new Map<string, Grant[]>()
  const grants: Grant[] = []
  for (const { type, kv, revision } of events) {
    const [name] = /^.*\/(locks|leaders)\/s\/a\//.exec(kv.key) ?? []
    if (name === undefined) continue
    const [before, atMs] = [queues.get(name) ?? [], applied[revision]!.atMs]
    const key = { key: kv.key, token: revision, owner: latin1(kv.value), fromMs: 0, toMs: 0 }
    const queue =
      type === EventType.PUT ? [...before, key] : before.filter((one) => one.key !== kv.key)
    queues.set(name, queue)
    if (queue[0] === before[0]) continue
    if (before[0]) before[0].toMs = atMs
    if (queue[0])
      grants.push(Object.assign(queue[0], { fromMs: atMs, toMs: committed.at(-1)!.atMs }))
  }
  return grants
}

function findUnusedGrant(grant: Grant, { callbacks, holders, outages }: HandOverMaterial) {
  const holder = holders.find(({ name }) => name === grant.owner)!
  const used = callbacks.find(
    ({ token, keys }) => token === grant.token && keys.includes(grant.key),
  )
  const faults = [...listSilences(holder), ...outages].map(({ fromMs, toMs }) => ({
    fromMs,
    toMs: toMs + RECONNECT_MS + holder.ttlMs,
  }))
  // Each block starts the time again.
  const turns = holder.blocks.map(({ toMs }) => ({ fromMs: toMs, toMs }))
  const idle = { fromMs: grant.fromMs, toMs: Math.min(grant.toMs, used?.startedMs ?? NEVER) }
  const late = subtractPeriods(idle, [...faults, ...turns]).find(
    (one) => one.toMs - one.fromMs > WITHDRAW_MS + REQUESTS_MS,
  )
  return (
    late &&
    `${grant.key} stayed unused with ${holder.name} from ${Math.round(late.fromMs)} to ${Math.round(late.toMs)} ms`
  )
}

/** Returns when the time to stop ends. */
function findOverdueMs({ holder, isObeyingLeader, timesOutMs, abortedMs }: Hold): number {
  const { closing } = holder
  if (isObeyingLeader && closing && abortedMs >= closing.fromMs) return closing.toMs
  // That time begins when the signal aborts.
  return isObeyingLeader
    ? abortedMs + holder.leaderStopMs
    : Math.max(timesOutMs, abortedMs) + STOP_MS
}

function findWrongOutcome(hold: Hold, outcomes: readonly string[]): string | undefined {
  const { holder, output, abortedMs, endedMs, freedMs } = hold
  if (outcomes.some((one) => one.includes(output)))
    return abortedMs < NEVER ? 'counts as done although its signal had aborted' : undefined
  const isFinished = hold.isUnaware && hold.hasReturned && endedMs < hold.timesOutMs
  const closesMs = (holder.closing?.toMs ?? NEVER) - CLOSING_MS
  return isFinished && !hold.hasExpired && freedMs + ROUNDING_MS < closesMs
    ? 'was freed without its result, although it had finished'
    : undefined
}

function toHold(callback: CallbackRecord, { events, applied }: HandOverLog): Hold {
  const deletion = events.find(
    ({ type, revision, kv }) =>
      type === EventType.DELETE && revision > callback.token && callback.keys.includes(kv.key),
  )
  const entry = deletion && applied[deletion.revision]
  const hasExpired = (entry?.command?.leaseRevoke?.leaderTerm ?? 0) > 0
  return { ...callback, freedMs: entry?.atMs ?? NEVER, hasExpired }
}

/** Whether an event stores the result of an item or of `once`, or a successful tick. */
function isOutcome({ kv: { key, value } }: ModelEvent): boolean {
  return key.includes('/history/')
    ? latin1(value).includes('"success"')
    : /\/(once|result)\//.test(key)
}

/** Returns the periods in which a process cannot renew its leases, or is not meant to. */
function listSilences({ pauses, cuts, blocks, blockedMsMax, exitedMs }: HolderRecord): Period[] {
  const overlong = blocks.map(({ fromMs, toMs }) => ({ fromMs: fromMs + blockedMsMax, toMs }))
  return [...pauses, ...cuts, ...overlong, { fromMs: exitedMs, toMs: NEVER }].filter(
    ({ fromMs, toMs }) => fromMs < toMs,
  )
}

function isTolerant({ holder, kind }: Hold): boolean {
  return holder.toleratesOutages && ['item', 'tick', 'once'].includes(kind)
}

/** Returns when the member that led at this time was elected. */
function findElectionMs(committed: readonly CommittedEntry[], timeMs: number): number {
  const term = committed.findLast(({ atMs }) => atMs <= timeMs)?.term
  return committed.find((entry) => entry.term === term)?.atMs ?? 0
}

function findEarlyHandOver(
  hold: Hold,
  outages: readonly Period[],
  { committed }: HandOverLog,
): string | undefined {
  const { holder, freedMs, endedMs, timesOutMs } = hold
  const closesMs = (holder.closing?.toMs ?? NEVER) - CLOSING_MS
  // Only a loss limits the time of a leader, and closing does not.
  const faults = [...listSilences(holder), ...outages]
  const isOnlyClosing =
    hold.abortedMs >= (holder.closing?.fromMs ?? NEVER) &&
    !touchesAny(faults, hold.abortedMs - holder.ttlMs, freedMs)
  const keptUntilMs = Math.min(
    endedMs,
    holder.exitedMs,
    closesMs,
    hold.isObeyingLeader && !isOnlyClosing
      ? hold.abortedMs + holder.leaderStopMs
      : timesOutMs + STOP_MS,
  )
  if (freedMs + ROUNDING_MS >= keptUntilMs) return undefined
  if (!hold.hasExpired) return 'was freed by a client while its callback ran'
  // The last TTL in which the cluster was up.
  let fromMs = freedMs - holder.ttlMs
  for (const outage of outages.toReversed())
    if (touchesAny([outage], fromMs, freedMs))
      fromMs -= Math.min(outage.toMs, freedMs) - outage.fromMs
  // A new leader starts each TTL again, so renewals before its election make no difference.
  fromMs = Math.max(fromMs, findElectionMs(committed, freedMs))
  const silences = listSilences(holder)
  const chances = subtractPeriods({ fromMs, toMs: freedMs }, [...silences, ...outages])
  const hadTime = chances.some((one) => one.toMs - one.fromMs > RECONNECT_MS + REQUESTS_MS)
  if (touchesAny(silences, fromMs, freedMs) && !hadTime) return undefined
  return 'expired although its process could have renewed the lease'
}

function findOverlap(hold: Hold, holds: readonly Hold[]): string | undefined {
  const { kind, name, limit, startedMs, freedMs } = hold
  const running = holds.filter(
    (one) =>
      one.kind === kind &&
      one.name === name &&
      one.startedMs <= startedMs &&
      Math.min(one.endedMs, one.freedMs) > startedMs,
  )
  if (running.length <= limit || freedMs <= startedMs) return undefined
  return `is one of ${running.length} at a time, with the tokens ${running.map((one) => one.token)}`
}

function findDeadHolder(
  hold: Hold,
  outages: readonly Period[],
  { committed, electionTimeoutMs }: HandOverLog,
): string | undefined {
  const { holder, startedMs, freedMs } = hold
  for (const silence of listSilences(holder)) {
    const toMs = Math.min(silence.toMs, freedMs, committed.at(-1)!.atMs)
    // A new leader starts each TTL again, and adds an election timeout.
    const electedMs = findElectionMs(committed, toMs)
    // A renewal that is sent into a cut link can arrive when the cut ends, even after an exit.
    const cut = holder.cuts.find((one) => one.fromMs < silence.fromMs && silence.fromMs < one.toMs)
    const silentMs = cut?.toMs ?? silence.fromMs
    const fromMs = Math.max(silentMs, startedMs, electedMs + electionTimeoutMs)
    const parts = subtractPeriods({ fromMs, toMs }, outages)
    const keptMs = parts.reduce((sum, one) => sum + one.toMs - one.fromMs, 0)
    const graceMs = touchesAny(outages, fromMs - RECONNECT_MS, toMs) ? RECONNECT_MS : 0
    if (keptMs > holder.ttlMs + graceMs + REQUESTS_MS)
      return `stayed for ${Math.round(keptMs)} ms with a process that was not to renew it`
  }
  return undefined
}

function findLateRelease(
  hold: Hold,
  outages: readonly Period[],
  { committed }: HandOverLog,
): string | undefined {
  const { holder, startedMs, endedMs, freedMs } = hold
  const fromMs = Math.min(endedMs, findOverdueMs(hold))
  const toMs = Math.min(freedMs, committed.at(-1)!.atMs)
  const faults = [...listSilences(holder), ...holder.blocks, ...outages]
  // A lost session whose last callback has ended may leave its lease to expire.
  const recoveryMs = RECONNECT_MS + holder.ttlMs
  const limitMs = REQUESTS_MS + (touchesAny(faults, startedMs - recoveryMs, toMs) ? recoveryMs : 0)
  const late = subtractPeriods({ fromMs, toMs }, faults).find(
    (one) => one.toMs - one.fromMs > limitMs,
  )
  return late && `was kept for ${Math.round(late.toMs - late.fromMs)} ms without need`
}

function findFalseBelief(hold: Hold): string | undefined {
  const { holder, believedMs, abortedMs, endedMs, freedMs } = hold
  if (isTolerant(hold) || hold.isUnaware) return undefined
  if (believedMs > freedMs) return `was believed to be held at ${Math.round(believedMs)} ms`
  if (Math.min(abortedMs, endedMs, holder.exitedMs) <= freedMs) return undefined
  return touchesAny([...holder.pauses, ...holder.blocks], freedMs)
    ? undefined
    : 'was freed before its signal aborted'
}

function findNeedlessAbort(hold: Hold, outages: readonly Period[]): string | undefined {
  const { holder, startedMs, abortedMs, timesOutMs, freedMs } = hold
  if (abortedMs + ROUNDING_MS >= Math.min(timesOutMs, freedMs, holder.closing?.fromMs ?? NEVER))
    return undefined
  const causes = [...listSilences(holder), ...(isTolerant(hold) ? [] : outages)]
  return touchesAny(causes, startedMs - holder.ttlMs, abortedMs)
    ? undefined
    : 'was aborted without need'
}

function describe(hold: Hold, problem: string): string {
  const times = (['started', 'aborted', 'ended', 'freed'] as const)
    .filter((event) => hold[`${event}Ms`] < NEVER)
    .map((event) => `${event} at ${Math.round(hold[`${event}Ms`])} ms`)
  return `${hold.kind} ${hold.name} of ${hold.holder.name}, token ${hold.token}, ${problem}: ${times.join(', ')}`
}
