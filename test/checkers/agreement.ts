/**
 * Checks that all members derive the same state from the same log (etcd #11651, #18667).
 *
 * - *same outcome*: during a run, applying an entry has the same result on all members, including
 *   revisions and rejections. A member over its quota reports an error even though it has applied
 *   the command (server/state/machine.ts); that result is not compared.
 * - *same hash*: when the cluster is idle, members with equal compacted revisions have the same
 *   HashKV hash at their newest common revision.
 * - *same state*: members with equal applied indexes have the same replicated state: keys, leases,
 *   members, alarms, voters.
 * - *one membership*: each member has a record of every voter and learner in its Raft
 *   configuration, and of no other member (etcd #13196, PR #21736).
 */

import type { ConfState, Entry } from '../../client/wire/generated/raft.js'
import type { MemberObserver } from '../../server/member/observer.js'
import type { AppliedEntry, ApplyResult } from '../../server/state/applied.js'
import type { Violation } from './operation.js'

/** The parts of a member's state machine that are compared. */
export interface ComparedMachine {
  readonly appliedIndex: number
  readonly store: {
    readonly revision: number
    readonly compactRevision: number
    hash(revision: number): Promise<{ readonly hash: number }>
  }
  readonly confState: Pick<ConfState, 'voters' | 'learners' | 'learnersNext'>
  readonly members: {
    list(): readonly { readonly ID: bigint; readonly isLearner: boolean }[]
  }
  fingerprint(): Promise<string>
}

/** A member to compare. */
export interface ComparedMember {
  readonly name: string
  readonly machine: ComparedMachine
}

interface Outcome {
  readonly member: string
  /** Result as text, or undefined for a quota rejection. */
  readonly text: string | undefined
}

/** Checks *same outcome* while a cluster is running. */
export class AgreementChecker {
  readonly #first = new Map<number, Outcome>()
  #violation: Violation | undefined

  /** The first violation. */
  get violation(): Violation | undefined {
    return this.#violation
  }

  /** Creates an observer for a member. Reuse it when the member restarts. */
  createObserver(member: string): MemberObserver {
    return { applied: (entry, applied) => this.#applied(member, entry, applied) }
  }

  #applied(member: string, { index }: Entry, applied: AppliedEntry | undefined): void {
    if (applied === undefined || this.#violation !== undefined) return
    const first = this.#first.get(index)
    const text = applied.raiseNoSpace ? undefined : describeOutcome(applied.result)
    if (first?.text === undefined) this.#first.set(index, { member, text })
    else if (text !== undefined && text !== first.text) {
      const message = `applying index ${index} resulted in ${text} on ${member}, but in ${first.text} on ${first.member}`
      this.#violation = { rule: 'agreement: same outcome', message }
    }
  }
}

/**
 * Compares idle members. Returns no violations if they agree. Hashes are computed in slices, so a
 * simulation must keep its clock running during the call.
 */
export async function compareMembers(members: readonly ComparedMember[]): Promise<Violation[]> {
  const hashes = await compareHashes(members)
  return [...hashes, ...(await compareStates(members)), ...members.flatMap(compareMembership)]
}

/**
 * Checks *one membership*. Skips a member that has applied nothing, because it does not know the
 * membership yet.
 */
function compareMembership({ name, machine }: ComparedMember): Violation[] {
  const { voters, learners, learnersNext } = machine.confState
  const toHex = (ids: readonly bigint[]) => ids.map((id) => id.toString(16)).sort()
  const records = (isLearner: boolean) =>
    toHex(machine.members.list().flatMap((one) => (one.isLearner === isLearner ? one.ID : [])))
  const known = `voters ${records(false)}, learners ${records(true)}`
  const raft = `voters ${toHex(voters)}, learners ${toHex([...learners, ...learnersNext])}`
  if (machine.appliedIndex === 0 || known === raft) return []
  const message = `${name} has records of ${known}; raft has ${raft}`
  return [{ rule: 'agreement: one membership', message }]
}

async function compareHashes(members: readonly ComparedMember[]): Promise<Violation[]> {
  const revision = Math.min(...members.map(({ machine }) => machine.store.revision))
  const hashes = new DifferenceFinder('same hash')
  for (const { name, machine } of members) {
    const { store } = machine
    const { compactRevision } = store
    if (revision < compactRevision) continue
    const { hash } = await store.hash(revision)
    hashes.add(`revision ${revision}, compacted ${compactRevision}`, name, String(hash))
  }
  return hashes.violations
}

async function compareStates(members: readonly ComparedMember[]): Promise<Violation[]> {
  const states = new DifferenceFinder('same state')
  for (const { name, machine } of members) {
    const at = machine.appliedIndex
    const text = await machine.fingerprint()
    if (machine.appliedIndex === at) states.add(`index ${at}`, name, text)
  }
  return states.violations
}

/**
 * Collects texts that describe members at the same revision or index, and reports those that
 * differ.
 */
class DifferenceFinder {
  readonly violations: Violation[] = []
  readonly #rule: string
  readonly #first = new Map<string, { name: string; text: string }>()

  constructor(rule: string) {
    this.#rule = `agreement: ${rule}`
  }

  add(about: string, name: string, text: string): void {
    const first = this.#first.get(about)
    if (first === undefined) this.#first.set(about, { name, text })
    else if (first.text !== text) {
      const [mine, other] = findFirstDifference(text, first.text)
      const message = `at ${about}: ${name} has ${mine}; ${first.name} has ${other}`
      this.violations.push({ rule: this.#rule, message })
    }
  }
}

/** Returns the first differing line of each text. */
function findFirstDifference(a: string, b: string): [string, string] {
  const [as, bs] = [a.split('\n'), b.split('\n')]
  const at = as.findIndex((line, i) => line !== bs[i])
  return [as[at] ?? 'nothing', bs[at] ?? 'nothing']
}

/** Formats an outcome as text. Different outcomes have different texts. */
export function describeOutcome(result: ApplyResult): string {
  if (!result.ok) return `rejected ${result.error.code}: ${result.error.details}`
  return JSON.stringify(toPlainValue(result.response))
}

/** Converts bytes and bigints to values that JSON supports, and omits undefined fields. */
function toPlainValue(value: unknown): unknown {
  if (typeof value === 'bigint') return `${value}n`
  if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1')
  if (Array.isArray(value)) return value.map(toPlainValue)
  if (typeof value !== 'object' || value === null) return value
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  return Object.fromEntries(fields.map(([name, field]) => [name, toPlainValue(field)]))
}
