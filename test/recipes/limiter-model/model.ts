/**
 * A rate limiter as docs/reference/recipes/rate-limiter.md describes it: a process may grant its limit,
 * less the permits that still count. Times and lost responses are uncertain, so it computes bounds.
 */

import { ok } from 'node:assert'
import { INTERVAL_MS, type Settings } from './plans.js'

/** A call, and what has come of it. */
export interface Outcome {
  readonly process: ProcessModel
  /** The limit in effect for it. */
  readonly limit: number
  /** 0 for `available`. */
  readonly permits: number
  readonly askedMs: number
  /** The request of a call that has failed may arrive until the cluster has recovered. */
  answeredMs: number
  readonly answer: 'granted' | 'refused' | 'failed'
  readonly remaining: number | undefined
  /** Whether it may have taken permits that it has not granted. */
  readonly mayWaste: boolean
  /** Whether the process has counted by itself. */
  readonly isLocal: boolean
}

/** Permits that count for certain, and those that may. */
interface Used {
  readonly certain: readonly Outcome[]
  readonly possible: readonly Outcome[]
}

const NONE: Used = { certain: [], possible: [] }

/** What one process has in its memory. */
export class ProcessModel {
  /** The shared permits when it last looked, and what it has granted by itself. */
  seen = NONE
  own = NONE
  seenOverride: number | undefined
  /** Whether a failed call may have shown it a later count. */
  mayKnowMore = false

  /** @param limit its option. */
  constructor(public limit: number) {}
}

/** The shared count. */
export class LimiterModel {
  override: number | undefined
  readonly #settings: Settings
  #shared = NONE

  constructor(settings: Settings) {
    this.#settings = settings
  }

  getLimit(process: ProcessModel, isLocal: boolean): number {
    return (isLocal ? process.seenOverride : this.override) ?? process.limit
  }

  setLimit(process: ProcessModel, limit: number): void {
    this.override = limit
    this.#look(process, this.#shared)
  }

  reset(process: ProcessModel): void {
    this.override = undefined
    this.#shared = NONE
    process.own = NONE
    this.#look(process, NONE)
  }

  /** Checks calls that have overlapped, and counts their permits. @throws if no order explains them. */
  apply(outcomes: readonly Outcome[]): void {
    const before = this.#shared
    const shared = outcomes.filter(({ isLocal }) => !isLocal)
    this.#shared = add(before, toUsed(shared, outcomes))
    for (const process of new Set(outcomes.map((one) => one.process))) {
      const mine = outcomes.filter((one) => one.process === process)
      const [local, asked] = [mine.filter((one) => one.isLocal), mine.filter((one) => !one.isLocal)]
      const possible = process.mayKnowMore ? this.#shared.possible : process.seen.possible
      const known = add({ ...process.seen, possible }, process.own)
      for (const one of mine)
        if (one.isLocal) this.#check(one, known, local, local)
        else this.#check(one, before, shared, outcomes)
      process.own = add(process.own, toUsed(local, local))
      // Its permits refill after these, even if another process resets the bucket.
      if (this.#settings.form === 'bucket' && local.length > 0)
        process.own = add(process.own, { certain: [], possible })
      if (asked.some((one) => one.answer !== 'failed'))
        this.#look(process, {
          ...this.#shared,
          certain: [...before.certain, ...asked.filter(isGrant)],
        })
    }
  }

  #look(process: ProcessModel, seen: Used): void {
    const isNews =
      seen.certain.at(-1) !== process.seen.certain.at(-1) || this.override !== process.seenOverride
    // A bucket does not show when it has changed, so it has refilled beside the process's own.
    if (this.#settings.form === 'bucket' && isNews) process.own = { ...process.own, certain: [] }
    process.seen = seen
    process.seenOverride = this.override
  }

  /** @param peers use the same count. @param rivals may have used it. */
  #check(one: Outcome, before: Used, peers: readonly Outcome[], rivals: readonly Outcome[]): void {
    const { limit, permits, answer, remaining } = one
    if (answer === 'failed') return
    const others = rivals.filter((other) => other !== one && (isGrant(other) || other.mayWaste))
    const most = limit - this.#count(before.certain, one.answeredMs, limit, true)
    const least = limit - this.#count([...before.possible, ...others], one.askedMs, limit, false)
    const text = `${answer} ${permits} of ${limit}, leaving ${remaining}; it had ${least} to ${most}`
    if (answer === 'refused') ok(permits > least || one.mayWaste, `Too strict: ${text}`)
    const taken = answer === 'granted' ? permits : 0
    ok(taken <= Math.max(0, most), `Too generous: ${text}`)
    if (remaining !== undefined && !one.mayWaste)
      ok(remaining >= Math.floor(least) - taken && remaining <= Math.max(0, most - taken), text)
    // The last of the grants has seen all others.
    const grants = peers.filter(isGrant)
    const endMs = Math.max(...peers.map((peer) => peer.answeredMs))
    const highest = Math.max(...peers.map((peer) => peer.limit))
    const total = this.#count([...before.certain, ...grants], endMs, highest, true)
    ok(taken === 0 || total <= highest, `Together they have ${total} of ${highest}`)
  }

  /** Returns a lower or an upper bound on the permits that count at `nowMs`. */
  #count(all: readonly Outcome[], nowMs: number, limit: number, isLower: boolean): number {
    const getMs = (one: Outcome) => (isLower ? one.askedMs - 2 : one.answeredMs + 2)
    if (this.#settings.form !== 'bucket') {
      // A permit may count a twentieth too long.
      const sinceMs = nowMs - INTERVAL_MS * (isLower ? 1 : 1.05)
      return all.reduce((sum, one) => sum + (getMs(one) > sinceMs ? one.permits : 0), 0)
    }
    // A bucket has refilled at its present rate or slower, since plans only raise that.
    const perMs = (isLower ? limit : this.#settings.limit) / INTERVAL_MS
    let [used, atMs] = [0, 0]
    for (const one of all.toSorted((a, b) => getMs(a) - getMs(b))) {
      const nextMs = Math.min(nowMs, getMs(one))
      used = Math.max(0, used - (nextMs - atMs) * perMs) + one.permits
      atMs = nextMs
    }
    return Math.max(0, used - (nowMs - atMs) * perMs)
  }
}

function isGrant({ answer }: Outcome): boolean {
  return answer === 'granted'
}

/** Returns the permits that `calls` have taken, and that the failures among `all` may have. */
function toUsed(calls: readonly Outcome[], all: readonly Outcome[]): Used {
  const certain = calls.filter(isGrant)
  return { certain, possible: [...new Set([...certain, ...all.filter((one) => one.mayWaste)])] }
}

function add(a: Used, b: Used): Used {
  return {
    certain: [...a.certain, ...b.certain],
    possible: [...new Set([...a.possible, ...b.possible])],
  }
}
