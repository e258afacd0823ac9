/** The checkers that observe members while a run is in progress. */

import type { Entry } from '../../../client/wire/generated/raft.js'
import type { MemberObserver } from '../../../server/member/observer.js'
import type { RaftStatus, Ready } from '../../../server/raft/raft.js'
import type { AppliedEntry } from '../../../server/state/applied.js'
import { AgreementChecker } from '../../checkers/agreement.js'
import type { CommittedEntry } from '../../checkers/committed.js'
import type { Violation } from '../../checkers/operation.js'
import { RaftChecker } from '../../checkers/raft-rules.js'
import { RevisionTimesChecker } from '../../checkers/revision-times.js'
import type { MemberExit, StateReplacement } from '../../checkers/safe-halt.js'
import { SessionStateChecker } from '../../checkers/session-state.js'
import type { Machine } from '../../simulator/simulation.js'

/** Creates the observers of all members and collects the results. */
export class LiveCheckers {
  readonly #raft: RaftChecker
  readonly #agreement = new AgreementChecker()
  readonly #sessions = new SessionStateChecker()
  /** Number of `committed` records that the session checker has seen. */
  #checkedCount = 0
  readonly #nowMs: () => number
  /** The highest index that each member has applied, in any of its processes. */
  readonly #appliedIndexes = new Map<bigint, number>()
  #restartViolation: Violation | undefined
  /** Restarts and installed snapshots, after which a member responds from a different state. */
  readonly turns: StateReplacement[] = []
  /** Members that shut down after a fatal error. */
  readonly ends: MemberExit[] = []
  /** Knows when each revision was written. */
  readonly times: RevisionTimesChecker

  /**
   * @param nowMs returns the true time, not that of a member's clock.
   * @param listMachines returns those whose times of revisions are checked. Default: none.
   */
  constructor(nowMs: () => number, listMachines: () => readonly Machine[] = () => []) {
    this.times = new RevisionTimesChecker(listMachines)
    this.#nowMs = nowMs
    this.#raft = new RaftChecker(nowMs)
  }

  /** Creates the observer for the next member process on a machine. */
  createObserver(machine: Machine): MemberObserver {
    const { name } = machine
    const raft = this.#raft.createObserver(name)
    const agreement = this.#agreement.createObserver(name)
    let id = 0n
    return {
      ready: (ready: Ready, status: RaftStatus) => {
        id = status.id
        raft.ready!(ready, status)
      },
      recovered: (memberId: bigint, index: number) => {
        const before = this.#appliedIndexes.get(memberId) ?? 0
        if (index >= before) return
        const message = `${name} serves clients at index ${index}, but had applied ${before} before its restart`
        this.#restartViolation ??= { rule: 'restart', message }
      },
      applying: (entry: Entry) => raft.applying!(entry),
      applied: (entry: Entry, applied: AppliedEntry | undefined) => {
        this.#appliedIndexes.set(id, Math.max(entry.index, this.#appliedIndexes.get(id) ?? 0))
        raft.applied!(entry, applied)
        agreement.applied!(entry, applied)
        this.#checkSessions(machine, entry.index)
        this.times.onApplied(machine.member?.machine.store.revision ?? 0)
      },
      installed: (index: number) => {
        raft.installed!(index)
        this.recordStateReplacement('installed', machine)
      },
    }
  }

  /** Records that from this time on, a member responds from a different state. */
  recordStateReplacement(kind: StateReplacement['kind'], { member }: Machine): void {
    if (member !== undefined) this.turns.push({ memberId: member.id, kind, atMs: this.#nowMs() })
  }

  /** The first violation. */
  get violation(): Violation | undefined {
    return (
      this.#raft.violation ??
      this.#agreement.violation ??
      this.#sessions.violation ??
      this.#restartViolation
    )
  }

  /** Number of times that a member's sessions were compared with the log. */
  get sessionChecks(): number {
    return this.#sessions.checkCount
  }

  /** Committed entries in log order. */
  get committed(): readonly CommittedEntry[] {
    return this.#raft.committed
  }

  /** Number of terms that had a leader. */
  get leaders(): number {
    return this.#raft.leaders
  }

  /**
   * Compares the pipeline sessions of a member with the log. Skips a member that is starting; it is
   * checked after the next batch.
   */
  #checkSessions({ name, member }: Machine, index: number): void {
    const { committed } = this.#raft
    for (; this.#checkedCount < committed.length; this.#checkedCount++)
      this.#sessions.addCommitted(committed[this.#checkedCount]!)
    if (member?.machine.appliedIndex === index)
      this.#sessions.applied(name, index, member.machine.sessions)
  }
}
