/**
 * Checks leases: compares the lifetimes that clients were guaranteed with the log.
 *
 * Each response guarantees that the lease exists for some time. The response to a grant guarantees
 * the TTL from the moment when the grant is applied. The response to a keep-alive guarantees the
 * TTL, and the response to a time-to-live request the remaining time, both from the moment when the
 * request was sent, because the leader read its clock after that. Leaders' clocks run up to
 * `rateMax` times as fast as true time, so one of their seconds may take only `1 / rateMax`
 * seconds.
 *
 * - *L1*: no lease expires, or is reported as gone, before its guaranteed time is over, unless a
 *   client revoked it;
 * - *L2*, *L4*: see replay-leases.ts;
 * - *L3*: no lease is reported as alive in response to a request that was sent after the lease had
 *   ended;
 * - *L5*: L1 for guarantees given by earlier leaders; also, a reported remaining time is not less
 *   than the guaranteed one;
 * - *L6*: the log entry that expires a lease is from the term of the leader that proposed it;
 * - *L7*: while there are no faults, an abandoned lease expires at most `boundMs` after its TTL, or
 *   after the grace period that follows the leader's last stall.
 */

import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'
import type { LeaseRecord } from './lease-record.js'
import type { Violation } from './operation.js'
import { type LeaseEnd, type LeaseLifetime, replayLeases } from './replay-leases.js'

/** A period in which all members and clients are connected. */
export interface CalmPeriod {
  readonly fromMs: number
  readonly toMs: number
  /**
   * Maximum time from the end of the TTL to the expiration, in milliseconds. It covers detection,
   * an election and pending requests.
   */
  readonly boundMs: number
  /** Time from `fromMs` in which a leader that was stalled may keep all leases. Default 0. */
  readonly graceMs?: number
}

/** Input of the checker. */
export interface LeaseMaterial {
  readonly records: readonly LeaseRecord[]
  readonly committed: readonly CommittedEntry[]
  /** Every event of the store in order. */
  readonly events: readonly ModelEvent[]
  /** Highest rate of a member's clock relative to true time. */
  readonly rateMax: number
  /** Lowest rate of a member's clock. */
  readonly rateMin: number
  /** If undefined, L7 is not checked. */
  readonly calm?: CalmPeriod | undefined
}

/** A time until which a response guarantees that the lease exists, in milliseconds of true time. */
interface GuaranteedExpiry {
  readonly untilMs: number
  /** Position at which the client received the response. */
  readonly ended: number
  readonly madeAtMs: number
  /** The response, as text. */
  readonly source: string
}

/** Checks all rules. @returns the violations. */
export function checkLeases(material: LeaseMaterial): Violation[] {
  const { lives, violations } = replayLeases(material.committed, material.events)
  const checker = new LeaseChecker(material)
  const records = groupByLease(material.records)
  for (const [id, ofId] of lives) checker.checkLease(ofId, records.get(id) ?? [])
  for (const [id, ofId] of records) if (!lives.has(id)) checker.checkNeverGranted(ofId)
  return [...violations, ...checker.violations]
}

class LeaseChecker {
  readonly violations: Violation[] = []
  readonly #material: LeaseMaterial
  /** When the first entry of each term was applied, ordered by term. */
  readonly #terms: readonly { readonly term: number; readonly atMs: number }[]

  constructor(material: LeaseMaterial) {
    this.#material = material
    const terms = new Map<number, number>()
    for (const { term, startedAtMs } of material.committed)
      if (!terms.has(term)) terms.set(term, startedAtMs)
    this.#terms = [...terms].map(([term, atMs]) => ({ term, atMs }))
  }

  /** Checks all leases with one id. */
  checkLease(lives: readonly LeaseLifetime[], records: readonly LeaseRecord[]): void {
    const ofLife = new Map<LeaseLifetime, LeaseRecord[]>(lives.map((life) => [life, []]))
    for (const record of records) {
      const possible = lives.filter((life) => overlaps(life, record))
      if (possible.length === 0) this.#checkNotAlive(record)
      // If the id was granted twice, the record does not show which lease it is about.
      else if (possible.length === 1) ofLife.get(possible[0]!)!.push(record)
    }
    for (const [life, lifeRecords] of ofLife) this.#checkLifetime(life, lifeRecords)
  }

  /** Checks the records of an id that was never granted. */
  checkNeverGranted(records: readonly LeaseRecord[]): void {
    for (const record of records) this.#checkNotAlive(record)
  }

  #checkNotAlive(record: LeaseRecord): void {
    if (!saysAlive(record)) return
    this.#addViolation('L3', `${describeRecord(record)}; this lease did not exist at that time`)
  }

  #checkLifetime(life: LeaseLifetime, records: readonly LeaseRecord[]): void {
    const guarantees = this.#collectGuarantees(life, records)
    if (life.end !== undefined) this.#checkExpiry(life, life.end, guarantees)
    this.#checkAnswers(life, records, guarantees)
    this.#checkCalmPeriod(life, records)
  }

  /** Returns the guarantees in order of the responses. */
  #collectGuarantees(life: LeaseLifetime, records: readonly LeaseRecord[]): GuaranteedExpiry[] {
    const guarantees = [
      this.#createGuarantee(life.startedAtMs, life.ttlSeconds, Number.NEGATIVE_INFINITY),
    ]
    for (const record of records) {
      const { kind, answer, beganMs, ended } = record
      if (answer?.kind !== 'ok' || (kind !== 'keepAlive' && kind !== 'timeToLive')) continue
      guarantees.push(this.#createGuarantee(beganMs, answer.ttlSeconds, ended, record))
    }
    return guarantees.sort((a, b) => a.ended - b.ended)
  }

  #createGuarantee(
    fromMs: number,
    seconds: number,
    ended: number,
    record?: LeaseRecord,
  ): GuaranteedExpiry {
    const untilMs = fromMs + (seconds * 1000) / this.#material.rateMax
    const source = record === undefined ? `granted at ${fromMs} ms` : describeRecord(record)
    return { untilMs, ended, madeAtMs: fromMs, source: `${source}, ${seconds} s` }
  }

  #checkExpiry(
    { id }: LeaseLifetime,
    end: LeaseEnd,
    guarantees: readonly GuaranteedExpiry[],
  ): void {
    const { leaderTerm, term, index, atMs } = end
    if (leaderTerm === 0) return
    const expired = `lease ${id} expired at index ${index}, ${atMs} ms`
    if (leaderTerm !== term)
      this.#addViolation(
        'L6',
        `${expired}, in term ${term}, but the leader of term ${leaderTerm} had proposed the revocation`,
      )
    // Tolerance for rounding: half a millisecond.
    const early = guarantees.find(({ untilMs }) => untilMs > atMs + 0.5)
    if (early === undefined) return
    const rule = this.#termAt(early.madeAtMs) < term ? 'L5' : 'L1'
    this.#addViolation(
      rule,
      `${expired}; it was guaranteed until ${early.untilMs.toFixed(1)} ms: ${early.source}`,
    )
  }

  /**
   * Checks that each response is consistent with the guarantees that the client had received before
   * it sent the request.
   */
  #checkAnswers(
    life: LeaseLifetime,
    records: readonly LeaseRecord[],
    guarantees: readonly GuaranteedExpiry[],
  ): void {
    let next = 0
    let best: GuaranteedExpiry | undefined
    const asked = records.toSorted((a, b) => a.began - b.began)
    for (const record of asked) {
      for (; next < guarantees.length && guarantees[next]!.ended <= record.began; next++)
        if (best === undefined || guarantees[next]!.untilMs > best.untilMs) best = guarantees[next]
      if (best !== undefined) this.#checkAnswer(life, record, best)
    }
  }

  #checkAnswer(
    { id, end, grantedAtMs }: LeaseLifetime,
    record: LeaseRecord,
    guaranteed: GuaranteedExpiry,
  ): void {
    const { kind, answer, beganMs, endedMs } = record
    if (answer === undefined || endedMs === undefined) return
    const leftMs = guaranteed.untilMs - endedMs
    const description = `${describeRecord(record)}; lease ${id} was guaranteed until ${guaranteed.untilMs.toFixed(1)} ms: ${guaranteed.source}`
    const asked = end !== undefined && end.leaderTerm === 0 && end.startedAtMs <= endedMs
    if (answer.kind === 'gone' && !asked && beganMs > grantedAtMs && leftMs > 0.5)
      this.#addViolation('L1', description)
    if (kind !== 'timeToLive' || answer.kind !== 'ok') return
    const least = Math.floor((leftMs * this.#material.rateMin - 0.5) / 1000)
    if (answer.ttlSeconds < least)
      this.#addViolation('L5', `only ${answer.ttlSeconds} s remaining: ${description}`)
  }

  #checkCalmPeriod(life: LeaseLifetime, records: readonly LeaseRecord[]): void {
    const { calm, rateMin } = this.#material
    // A client that does not record the grant, such as a session, does not record renewals either,
    // so it is unknown whether the lease was abandoned.
    if (!records.some(({ kind }) => kind === 'grant')) return
    if (calm === undefined || (life.end !== undefined && life.end.atMs < calm.fromMs)) return
    // A new leader restarts the TTL of every lease.
    const untilMs = Math.min(calm.toMs, life.end?.atMs ?? calm.toMs)
    const lastTermMs = this.#terms.findLast(({ atMs }) => atMs <= untilMs)?.atMs ?? 0
    let lastMs = Math.max(calm.fromMs, lastTermMs, life.grantedAtMs)
    for (const { kind, beganMs, endedMs } of records)
      if (kind === 'keepAlive') lastMs = Math.max(lastMs, endedMs ?? beganMs)
    const graceEndMs = calm.fromMs + (calm.graceMs ?? 0) / rateMin
    const dueMs = Math.max(lastMs + (life.ttlSeconds * 1000) / rateMin, graceEndMs) + calm.boundMs
    if (dueMs > calm.toMs || (life.end !== undefined && life.end.atMs <= dueMs)) return
    const ended = life.end === undefined ? 'still exists' : `ended at ${life.end.atMs} ms`
    this.#addViolation(
      'L7',
      `lease ${life.id} of ${life.ttlSeconds} s, abandoned at ${lastMs} ms, ${ended}`,
    )
  }

  #termAt(ms: number): number {
    return this.#terms.findLast(({ atMs }) => atMs <= ms)?.term ?? 0
  }

  #addViolation(rule: `L${number}`, message: string): void {
    this.violations.push({ rule: `lease ${rule}`, message })
  }
}

function groupByLease(records: readonly LeaseRecord[]): Map<bigint, LeaseRecord[]> {
  const grouped = new Map<bigint, LeaseRecord[]>()
  for (const record of records) {
    const ofLease = grouped.get(record.leaseId)
    if (ofLease === undefined) grouped.set(record.leaseId, [record])
    else ofLease.push(record)
  }
  return grouped
}

/** Whether the record can be about this lease: they overlap in time. */
function overlaps({ startedAtMs, end }: LeaseLifetime, { beganMs, endedMs }: LeaseRecord): boolean {
  const began = startedAtMs <= (endedMs ?? Number.POSITIVE_INFINITY)
  return began && beganMs <= (end?.atMs ?? Number.POSITIVE_INFINITY)
}

function saysAlive({ kind, answer }: LeaseRecord): boolean {
  return answer?.kind === 'ok' && (kind === 'keepAlive' || kind === 'timeToLive')
}

function describeRecord({ process, kind, leaseId, beganMs, endedMs }: LeaseRecord): string {
  return `${process} ${kind} ${leaseId} at ${beganMs.toFixed(1)}..${endedMs?.toFixed(1)} ms`
}
