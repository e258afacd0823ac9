/**
 * Compares what each member says about the times of revisions with the time at which the first
 * member applied them. A member may say that it does not know, but it may not be wrong.
 */

import type { RevisionMap } from '../../server/member/times/revision-map.js'
import type { Violation } from './operation.js'

/** Distance between the times that each member is asked about, in milliseconds. */
const STEP_MS = 250

interface MachineClock {
  readonly name: string
  readonly clock: { wall(): number }
}

/** Records when revisions are written, and checks the members' maps against that. */
export class RevisionTimesChecker {
  readonly #listMachines: () => readonly MachineClock[]
  /** For each machine, the time of each revision on its clock, which runs while it is down. */
  readonly #times = new Map<string, Map<number, number>>()
  #revision = 1

  constructor(listMachines: () => readonly MachineClock[]) {
    this.#listMachines = listMachines
  }

  /** Notes that some member has reached a revision. */
  onApplied(revision: number): void {
    if (revision <= this.#revision) return
    this.#revision = revision
    for (const { name, clock } of this.#listMachines()) {
      const times = this.#times.get(name) ?? new Map<number, number>()
      this.#times.set(name, times.set(revision, clock.wall()))
    }
  }

  /** Returns the first answer that is further off than the manual allows. */
  check(
    members: readonly { readonly name: string; readonly map: RevisionMap }[],
    electionTimeoutMs: number,
  ): Violation | undefined {
    for (const { name, map } of members) {
      const message = this.#findWrongAnswer(name, map, 2_000 + 2 * electionTimeoutMs)
      if (message !== undefined) return { rule: 'revision times', message: `${name} ${message}` }
    }
    return undefined
  }

  #findWrongAnswer(name: string, map: RevisionMap, errorMaxMs: number): string | undefined {
    const times = this.#times.get(name) ?? new Map<number, number>()
    for (const [revision, writtenMs] of times) {
      const errorMs = Math.round((map.timeOf(revision) ?? writtenMs) - writtenMs)
      if (Math.abs(errorMs) > errorMaxMs) return `is off by ${errorMs} ms for revision ${revision}`
    }
    const [firstMs = 0] = times.values()
    for (let atMs = firstMs; atMs < (times.get(this.#revision) ?? 0); atMs += STEP_MS) {
      const revision = map.revisionAt(atMs, this.#revision)
      if (revision === undefined) continue
      const earlyMs = (times.get(revision) ?? atMs) - atMs
      const lateMs = atMs - (times.get(revision + 1) ?? atMs)
      const errorMs = Math.round(Math.max(earlyMs, lateMs))
      if (errorMs > errorMaxMs)
        return `names revision ${revision} for a time ${errorMs} ms from when it was current`
    }
    return undefined
  }
}
