/**
 * Checks Raft while a cluster is running, using the output that members pass to their observers.
 *
 * Combines three checkers: raft-promise-checker.ts (votes, terms and durable entries across
 * restarts), raft-commit-checker.ts (leaders and committed entries), and the log checker of the
 * Raft simulation (an index and a term identify one content and one previous entry). This module
 * adds two rules and collects the committed entries:
 *
 * - *state-machine safety*: all members apply the same entry at an index, and it is the committed
 *   one;
 * - *apply order*: a member applies entries without gaps, and starts only from snapshots of applied
 *   entries.
 *
 * Observers must not throw, because that would stop the member. Instead, the first violation is
 * kept, and nothing is checked after it.
 */

import { Command } from '../../client/wire/generated/command.js'
import { ConfigChange, type Entry, EntryType } from '../../client/wire/generated/raft.js'
import type { MemberObserver } from '../../server/member/observer.js'
import type { RaftStatus, Ready } from '../../server/raft/raft.js'
import type { AppliedEntry } from '../../server/state/applied.js'
import type { CommittedEntry } from './committed.js'
import { assertInvariant, InvariantViolation as Broken } from './invariant-violation.js'
import { LogChecker } from './log-checker.js'
import type { Violation } from './operation.js'
import { RaftCommitChecker } from './raft-commit-checker.js'
import { type ObservedRaftStatus, RaftPromiseChecker } from './raft-promise-checker.js'

/**
 * Initial nesting depth for decoding a command, so that the request inside it starts at depth 0, as
 * if it were decoded on its own.
 */
const COMMAND_DEPTH = -1

/** A member's process from its start to its end. */
interface MemberRun {
  /** Undefined before its first output. */
  status: ObservedRaftStatus | undefined
  /** Undefined until it has applied an entry or installed a snapshot. */
  applied: number | undefined
}

/** Runs all Raft checkers. */
export class RaftChecker {
  /** The committed entries so far. */
  readonly committed: CommittedEntry[] = []
  readonly #nowMs: () => number
  readonly #logs = new LogChecker()
  readonly #promises = new RaftPromiseChecker()
  readonly #choices = new RaftCommitChecker()
  readonly #runs = new Map<string, MemberRun>()
  /** Raw entries of `committed`, for comparisons. */
  readonly #entries: Entry[] = []
  /** When a member first started to apply the entry that follows `committed`. */
  #nextStartedAtMs: number | undefined
  #violation: Violation | undefined

  /** @param nowMs returns true time, for {@link CommittedEntry.atMs}. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** The first violation. */
  get violation(): Violation | undefined {
    return this.#violation
  }

  /** Number of terms that had a leader. */
  get leaders(): number {
    return this.#choices.leaders
  }

  /**
   * Creates the observer of a member, for its current process and for those that follow a
   * {@link recordRestart}.
   */
  createObserver(member: string): MemberObserver {
    this.recordRestart(member)
    const guarded = (work: () => void) => this.#guarded(member, work)
    return {
      ready: (ready, status) => guarded(() => this.#ready(member, ready, status)),
      applying: (entry) => this.#applying(entry),
      applied: (entry, applied) => guarded(() => this.#applied(member, entry, applied)),
      installed: (index) => guarded(() => this.#installed(member, index)),
    }
  }

  /** Records the end of a member's process and the start of a new one. */
  recordRestart(member: string): void {
    const last = this.#runs.get(member)?.status
    if (last !== undefined) {
      this.#promises.recordEnd(last)
      this.#choices.recordEnd(last.id)
    }
    this.#runs.set(member, { status: undefined, applied: undefined })
  }

  #guarded(member: string, work: () => void): void {
    if (this.#violation !== undefined) return
    try {
      work()
    } catch (error) {
      const message = `at ${member}: ${(error as Error).message}`
      const rule = error instanceof Broken ? error.invariant : 'checker failed'
      this.#violation = { rule: `raft: ${rule}`, message }
    }
  }

  #ready(member: string, ready: Ready, shown: RaftStatus): void {
    const run = this.#runs.get(member)!
    const status = toObservedStatus(shown)
    if (run.status === undefined) this.#promises.checkRestart(status, ready)
    run.status = status
    const { persist } = ready
    if (persist !== undefined && persist.snapshot === undefined)
      this.#logs.checkWritten(status.id, status.log, persist.entries)
    this.#promises.recordSent(status, ready.messages)
    this.#choices.observe(status)
  }

  #applying({ index }: Entry): void {
    if (index > (this.committed.at(-1)?.index ?? 0)) this.#nextStartedAtMs ??= this.#nowMs()
  }

  #applied(member: string, entry: Entry, applied: AppliedEntry | undefined): void {
    const { index, term } = entry
    const run = this.#runs.get(member)!
    assertInvariant(index <= (run.applied ?? index) + 1, 'apply order', () => {
      return `${member} applied ${index} after ${run.applied}`
    })
    run.applied = Math.max(index, run.applied ?? 0)
    const chosen = this.#choices.termAt(index)
    assertInvariant(chosen === undefined || chosen === term, 'state-machine safety', () => {
      return `${member} applied ${index} of term ${term}, but the committed entry is of term ${chosen}`
    })
    const next = (this.committed.at(-1)?.index ?? index - 1) + 1
    assertInvariant(
      index <= next,
      'apply order',
      () => `${member} applied ${index}, but no member has applied ${next}`,
    )
    if (index < next) this.#compare(member, entry)
    else this.#add(member, entry, applied)
  }

  #compare(member: string, entry: Entry): void {
    const first = this.#entries[entry.index - this.#entries[0]!.index]
    if (first === undefined) return
    const same =
      first.term === entry.term &&
      first.type === entry.type &&
      Buffer.compare(first.data, entry.data) === 0
    assertInvariant(same, 'state-machine safety', () => {
      const by = this.committed[entry.index - this.#entries[0]!.index]!.member
      return `${member} and ${by} applied different entries at ${entry.index}`
    })
  }

  #add(member: string, entry: Entry, applied: AppliedEntry | undefined): void {
    const { index, term, type, data } = entry
    const isCommand = type === EntryType.NORMAL && data.length > 0
    this.#entries.push(entry)
    this.committed.push({
      index,
      term,
      command: isCommand ? Command.decode(data, undefined, COMMAND_DEPTH) : undefined,
      change: type === EntryType.CONFIG_CHANGE ? ConfigChange.decode(data) : undefined,
      result: applied?.result,
      overQuota: applied?.raiseNoSpace ?? false,
      startedAtMs: this.#nextStartedAtMs ?? this.#nowMs(),
      atMs: this.#nowMs(),
      member,
    })
    this.#nextStartedAtMs = undefined
  }

  #installed(member: string, index: number): void {
    const last = this.committed.at(-1)?.index ?? 0
    assertInvariant(index <= last, 'apply order', () => {
      return `${member} installed a snapshot of ${index}, but no member has applied more than ${last}`
    })
    this.#runs.get(member)!.applied = index
  }
}

/** Adds the log to the status. Raft passes its internal log to observers. */
function toObservedStatus(status: RaftStatus): ObservedRaftStatus {
  const shown = status as Partial<ObservedRaftStatus>
  if (typeof shown.log?.term !== 'function') throw new Error('The status has no log')
  return status as ObservedRaftStatus
}
