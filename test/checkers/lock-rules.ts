/**
 * Checks locks, elections and semaphores: compares their holders with the queues in the store.
 *
 * - *M1*: fencing tokens increase: a lock requested after another grant has a higher token, and no
 *   two grants share one, except when a process that holds a lock gets it a second time;
 * - *M2*: a register that rejects lower tokens accepts writes in the order of their tokens;
 * - *M3*: at some moment between the call and its return, the caller held the lock and its lease
 *   existed (etcd #11456): its key was the oldest in the queue, or held a read-write lock or
 *   semaphore by the rules of that recipe;
 * - *E1*: only the leader proclaims, and acknowledged proclamations are in the store;
 * - *E2*: an observer reports only real leaders and the values that they set, in order.
 *
 * Two processes may consider themselves the holder at the same time. No lock can prevent that, so
 * it is not a violation; {@link measureOverlap} measures how often it happens.
 */

import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'
import type {
  ElectionObservation,
  FencedWrite,
  LockMaterial,
  LockRecord,
  Moment,
  Proclamation,
} from './lock-record.js'
import type { Operation, Violation } from './operation.js'
import {
  type HoldPeriod,
  type LockQueueHistory,
  RevisionTimes,
  replayLockQueue,
} from './replay-lock-queue.js'
import { replaySharedLocks } from './replay-shared-locks.js'

/** The reference history. */
export interface LockHistory {
  /** Every event of the store in order. */
  readonly events: readonly ModelEvent[]
  /** Undefined if the log is not known, in which case times are not checked. */
  readonly log: readonly CommittedEntry[] | undefined
}

/**
 * Checks all rules. @param operations all operations by id, including the fenced writes. @returns
 * the violations.
 */
export function checkLocks(
  material: LockMaterial,
  operations: readonly Operation[],
  storeHistory: LockHistory,
): Violation[] {
  const checker = new LockChecker(storeHistory)
  const byName = (grants: readonly LockRecord[]) =>
    groupBy(grants, ({ recipe, name }) => `${recipe} ${name}`)
  for (const grants of byName(material.grants).values()) checker.checkTokens(grants)
  for (const grant of material.grants) checker.checkHeld(grant)
  for (const writes of groupBy(material.writes, ({ register }) => register).values())
    checker.checkWriteOrder(writes, operations)
  for (const proclamation of material.proclamations) checker.checkProclamation(proclamation)
  const elections = new Set(material.proclamations.map(({ name }) => name))
  for (const name of elections) checker.checkLeaderWrites(name)
  for (const observation of material.observations) checker.checkObservation(observation)
  return checker.violations
}

class LockChecker {
  readonly violations: Violation[] = []
  readonly #storeHistory: LockHistory
  readonly #times: RevisionTimes
  readonly #queues = new Map<string, LockQueueHistory>()
  readonly #shared = new Map<string, ReadonlyMap<number, HoldPeriod>>()

  constructor(storeHistory: LockHistory) {
    this.#storeHistory = storeHistory
    this.#times = new RevisionTimes(storeHistory.log)
  }

  /** Checks M1 for all grants of one lock. */
  checkTokens(grants: readonly LockRecord[]): void {
    const holders = new Map<number, string>()
    for (const { fencingToken, process, name } of grants) {
      const other = holders.get(fencingToken) ?? process
      holders.set(fencingToken, process)
      if (other === process) continue
      this.#addViolation('M1', `${process} and ${other} both got token ${fencingToken} of ${name}`)
    }
    const granted = grants.toSorted((a, b) => a.granted.at - b.granted.at)
    let next = 0
    let best: LockRecord | undefined
    for (const grant of grants.toSorted((a, b) => a.asked.at - b.asked.at)) {
      for (; granted[next]!.granted.at < grant.asked.at; next++)
        if ((best?.fencingToken ?? 0) <= granted[next]!.fencingToken) best = granted[next]
      if (best === undefined || best.fencingToken < grant.fencingToken) continue
      if (!isSharedGrant(best, grant))
        this.#addViolation('M1', `${describeGrant(grant)} after ${describeGrant(best)}`)
    }
  }

  /** Checks M3. */
  checkHeld(grant: LockRecord): void {
    const { fencingToken, key, leaseId, asked, granted } = grant
    const period = this.#findHoldPeriods(grant).get(fencingToken)
    if (period === undefined || period.key !== key)
      this.#addViolation('M3', `${describeGrant(grant)}, but its key never held the lock`)
    else if (period.lease !== leaseId)
      this.#addViolation(
        'M3',
        `${describeGrant(grant)}, but its key belongs to lease ${period.lease}`,
      )
    else if (!this.#mayOverlap(period.from, period.to, asked, granted))
      this.#addViolation(
        'M3',
        `${describeGrant(grant)}, but held it only at ${this.#describePeriod(period)}`,
      )
  }

  /** Checks M2 for the writes to one register. */
  checkWriteOrder(writes: readonly FencedWrite[], operations: readonly Operation[]): void {
    const accepted: { write: FencedWrite; revision: number }[] = []
    for (const write of writes) {
      const answer = operations[write.operation]?.answer
      if (!write.accepted || answer?.kind !== 'ok') continue
      accepted.push({ write, revision: answer.response.header?.revision ?? 0 })
    }
    accepted.sort((a, b) => a.revision - b.revision)
    for (const [i, { write, revision }] of accepted.entries()) {
      const before = accepted[i - 1]?.write
      if (before === undefined || before.fencingToken <= write.fencingToken) continue
      const description = `${write.register} accepted token ${write.fencingToken} of ${write.process} at revision ${revision}`
      this.#addViolation(
        'M2',
        `${description}, after token ${before.fencingToken} of ${before.process}`,
      )
    }
  }

  /** Checks E1 for an acknowledged proclamation. */
  checkProclamation({
    process,
    name,
    fencingToken,
    value,
    began,
    ended,
    outcome,
  }: Proclamation): void {
    if (outcome !== 'done') return
    const reported = this.#replayQueue(name).holdPeriods.get(fencingToken)?.values ?? []
    const isConfirmed = reported.some(
      (one) => one.value === value && this.#mayOverlap(one.revision, one.revision, began, ended),
    )
    if (isConfirmed) return
    const description = `${process} proclaimed ${JSON.stringify(value)} in ${name} with token ${fencingToken}`
    this.#addViolation(
      'E1',
      `${description} at ${began.ms}..${ended.ms} ms, but the value is not in the store at that time`,
    )
  }

  /** Checks E1 for the store: only the leader may change its key. */
  checkLeaderWrites(name: string): void {
    for (const { revision, key } of this.#replayQueue(name).outOfTurn)
      this.#addViolation(
        'E1',
        `${key} changed at revision ${revision}, when it was not the leader's key`,
      )
  }

  /** Checks E2. */
  checkObservation({ process, name, sightings }: ElectionObservation): void {
    const { holdPeriods } = this.#replayQueue(name)
    let last = { token: 0, place: 0 }
    for (const { leader, moment } of sightings) {
      if (leader === undefined) continue
      const { fencingToken: token, key, value } = leader
      const description = `${process} reported ${key}, token ${token}, value ${JSON.stringify(value)}, at ${moment.ms} ms`
      const period = holdPeriods.get(token)
      const from = token === last.token ? last.place : 0
      const place = period?.values.findIndex((one, i) => i >= from && one.value === value) ?? -1
      if (token < last.token) this.#addViolation('E2', `${description}, after token ${last.token}`)
      if (period?.key !== key || place < 0)
        this.#addViolation('E2', `${description}, but it never led with this value`)
      else if (this.#times.earliest(period.values[place]!.revision) > moment.ms)
        this.#addViolation('E2', `${description}, before that value was put`)
      last = { token, place: Math.max(0, place) }
    }
  }

  #findHoldPeriods({ recipe, name }: LockRecord): ReadonlyMap<number, HoldPeriod> {
    if (recipe === 'mutex' || recipe === 'election') return this.#replayQueue(name).holdPeriods
    const id = `${recipe} ${name}`
    const known = this.#shared.get(id) ?? replaySharedLocks(recipe, name, this.#storeHistory.events)
    this.#shared.set(id, known)
    return known
  }

  #replayQueue(name: string): LockQueueHistory {
    const known = this.#queues.get(name)
    if (known !== undefined) return known
    const history = replayLockQueue(name, this.#storeHistory.events)
    this.#queues.set(name, history)
    return history
  }

  /** Whether the time between two revisions may overlap the time between two moments. */
  #mayOverlap(from: number, to: number, began: Moment, ended: Moment): boolean {
    return this.#times.earliest(from) <= ended.ms && this.#times.latest(to) >= began.ms
  }

  #describePeriod({ from, to }: HoldPeriod): string {
    const ms = `${this.#times.earliest(from)}..${this.#times.latest(to)} ms`
    return `revisions ${from} to ${to}, ${ms}`
  }

  #addViolation(rule: string, message: string): void {
    this.violations.push({ rule: `lock ${rule}`, message })
  }
}

/** How often and how long two processes considered themselves the holder of the same lock. */
export interface HoldOverlap {
  /** Number of grants that were made while an earlier holder still considered itself the holder. */
  readonly grants: number
  readonly longestMs: number
}

/**
 * Measures how much holders overlap, which is not a violation. A process counts as a holder until
 * it starts to release the lock.
 */
export function measureOverlap(all: readonly LockRecord[]): HoldOverlap {
  const grants = all.filter(({ recipe }) => recipe === 'mutex' || recipe === 'election')
  let count = 0
  let longestMs = 0
  const lastMs = Math.max(0, ...grants.map(endOf).filter(Number.isFinite))
  for (const ofName of groupBy(grants, ({ recipe, name }) => `${recipe} ${name}`).values()) {
    let untilMs = 0
    for (const grant of ofName.toSorted((a, b) => a.granted.ms - b.granted.ms)) {
      const endMs = Math.min(endOf(grant), Math.max(lastMs, grant.granted.ms))
      const commonMs = Math.min(untilMs, endMs) - grant.granted.ms
      if (commonMs > 0) count++
      longestMs = Math.max(longestMs, commonMs)
      untilMs = Math.max(untilMs, endMs)
    }
  }
  return { grants: count, longestMs }
}

function endOf({ end }: LockRecord): number {
  if (end === undefined) return Number.POSITIVE_INFINITY
  return end.kind === 'released' ? end.began.ms : end.moment.ms
}

/** Whether a process got a lock a second time while it held it. */
function isSharedGrant(first: LockRecord, second: LockRecord): boolean {
  const same = first.fencingToken === second.fencingToken && first.process === second.process
  return same && (first.end === undefined || first.end.moment.at > second.asked.at)
}

function describeGrant({
  process,
  recipe,
  name,
  fencingToken,
  asked,
  granted,
}: LockRecord): string {
  return `${process} got ${recipe} ${name}, token ${fencingToken}, at ${asked.ms}..${granted.ms} ms`
}

function groupBy<T>(list: readonly T[], keyOf: (one: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>()
  for (const one of list) {
    const key = keyOf(one)
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [one])
    else group.push(one)
  }
  return groups
}
