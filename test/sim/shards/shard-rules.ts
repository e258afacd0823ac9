/**
 * The model of a set of shards. It knows only what callbacks see, and what was done to their processes.
 *
 * - `one owner`: two callbacks of a shard overlap only if the first one's process was paused or cut
 *   off, or if it has outlasted its time to stop at a closing or a loss.
 * - `rising tokens`: each callback of a shard has a higher token than all before it.
 * - `even shares`: after a change, each shard runs again, and the shares differ by at most one.
 * - `no needless move`: one change stops no more healthy shards than even shares require.
 */

import type { Period } from '../../checkers/hand-over-record.js'
import type { Violation } from '../../checkers/operation.js'

/** The TTL of all instances, their time to close, and a callback's time to stop after a loss. */
export const LIMIT_MS = 5_000
/** Closing gives up on callbacks half a second before its limit. */
const CLOSING_RESERVE_MS = 600

/** An instance that runs the set. */
export interface InstanceRecord {
  readonly name: string
  /** When it was paused or cut off. */
  readonly absences: Period[]
  isPaused: boolean
  closingMs: number | undefined
  hasExited: boolean
}

/** One call of the callback. */
export interface TermRecord {
  readonly instance: InstanceRecord
  readonly shard: string
  readonly token: number
  readonly startedMs: number
  /** Whether its signal has aborted. */
  isAborted: boolean
  /** When its process has seen its loss. */
  lostMs: number | undefined
  /** Whether its work has ended. */
  hasEnded: boolean
  hasThrown: boolean
}

/** The shards, the instances and the terms of one run. */
export class ShardModel {
  readonly shards = new Set<string>()
  readonly instances: InstanceRecord[] = []
  /** The first one. */
  violation: Violation | undefined
  #terms: TermRecord[] = []
  readonly #tokens = new Map<string, number>()

  /** The instances that take shards. */
  get members(): InstanceRecord[] {
    return this.instances.filter((one) => !one.hasExited && one.closingMs === undefined)
  }

  /** The terms that do their work, and have not been told to stop. */
  get healthy(): TermRecord[] {
    return this.#listRunning().filter(({ isAborted }) => !isAborted)
  }

  recordStart(term: TermRecord): void {
    const { shard, token, instance } = term
    const subject = `${instance.name} starts ${shard} with the token ${token}`
    const last = this.#tokens.get(shard) ?? 0
    const other = this.#listRunning().find((one) => one.shard === shard && !mayOverlap(one, term))
    if (other) this.report('one owner', `${subject}, while it runs on ${other.instance.name}`)
    if (token <= last) this.report('rising tokens', `${subject}, after ${last}`)
    this.#tokens.set(shard, token)
    this.#terms.push(term)
  }

  /** Says why the set is not at rest. */
  describeUnrest(): string | undefined {
    const running = this.#listRunning()
    const odd = running.find(({ isAborted, shard }) => isAborted || !this.shards.has(shard))
    if (odd) return `${odd.shard} still runs on ${odd.instance.name}`
    if (running.length !== this.shards.size)
      return `${running.length} of ${this.shards.size} shards run`
    const shares = this.#countShares(running)
    return Math.max(...shares) - Math.min(...shares) > 1 ? `the shares are ${shares}` : undefined
  }

  /** Checks the terms that were healthy before one change, once the set is at rest again. */
  checkMoves(change: string, before: readonly TermRecord[]): void {
    const { members, shards } = this
    const kept = before.filter(
      ({ instance, shard }) => members.includes(instance) && shards.has(shard),
    )
    const shares = this.#countShares(kept).sort((a, b) => b - a)
    // The largest shares keep the remainder.
    const quotas = shares.map((_, i) => Math.ceil((shards.size - i) / members.length))
    const needed = shares.reduce((sum, share, i) => sum + Math.max(0, share - quotas[i]!), 0)
    const moved = kept.filter(({ isAborted }) => isAborted).length
    if (moved > needed)
      this.report('no needless move', `${change} has moved ${moved} shards, and ${needed} suffice`)
  }

  report(rule: string, message: string): void {
    this.violation ??= { rule, message }
  }

  #listRunning(): TermRecord[] {
    this.#terms = this.#terms.filter(({ hasEnded, instance }) => !hasEnded && !instance.hasExited)
    return this.#terms
  }

  #countShares(terms: readonly TermRecord[]): number[] {
    return this.members.map((member) => terms.filter(({ instance }) => instance === member).length)
  }
}

function mayOverlap(first: TermRecord, { instance, startedMs: nowMs }: TermRecord): boolean {
  const { absences, isPaused, closingMs = Number.NaN } = first.instance
  if (isPaused) return true
  if (!first.isAborted) return false
  if (nowMs >= closingMs + LIMIT_MS - CLOSING_RESERVE_MS) return true
  if (first.lostMs === undefined) return false
  // A process knows its own callbacks, also after a pause.
  const wasAbsent = absences.some(({ toMs }) => toMs >= first.lostMs! - LIMIT_MS)
  return nowMs >= first.lostMs + LIMIT_MS || (wasAbsent && instance !== first.instance)
}
