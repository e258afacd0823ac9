/**
 * Checks a cluster after faults that no algorithm can survive.
 *
 * After a disk has lost durable data, or a majority was wiped, acknowledged writes may be lost,
 * because a member cannot know what it has forgotten. If checksums have detected all damage, no
 * data is lost silently, and the ordinary checkers apply, except for liveness.
 *
 * These rules always apply:
 *
 * - *H1*, no invented data: each returned value was put to its key by a client; damage is never
 *   returned as data.
 * - *H2*, consistent members: while a member runs, the revisions in its responses do not decrease,
 *   and a returned version of a key keeps its value. Once a snapshot has been installed, only
 *   revisions are compared.
 * - *H3*, failures have a reason: a member that exits reports a reason, which is not a programming
 *   error.
 */

import type { KeyValue } from '../../client/wire/generated/kv.js'
import type { RangeResponse, ResponseOp } from '../../client/wire/generated/rpc.js'
import type { Call, Calls } from '../support/model/call.js'
import { latin1 } from '../support/model/history.js'
import { collectPuts, collectRanges, isSerializable } from './call-parts.js'
import type { Operation, Violation } from './operation.js'

/** A member starts to respond from another state: it was restarted, or installed a snapshot. */
export interface StateReplacement {
  readonly memberId: bigint
  readonly kind: 'started' | 'installed'
  readonly atMs: number
}

/** A member exited on its own. */
export interface MemberExit {
  readonly member: string
  readonly reason: Error
}

/** Input of the checker. */
export interface HaltMaterial {
  readonly operations: readonly Operation[]
  /** In order of time. */
  readonly turns: readonly StateReplacement[]
  readonly ends: readonly MemberExit[]
}

/** A response, and the state of the member that it came from. */
interface MemberAnswer {
  readonly operation: Operation
  readonly response: Calls[Call['kind']][1]
  readonly memberId: bigint
}

/** Names of programming errors. */
const PROGRAMMING_ERRORS: ReadonlySet<string> = new Set([
  'TypeError',
  'ReferenceError',
  'SyntaxError',
])

/** Checks all rules. @returns the violations. */
export function checkSafeHalt({ operations, turns, ends }: HaltMaterial): Violation[] {
  return [
    ...findInventedValues(operations),
    ...findRetractedAnswers(operations, turns),
    ...findProgrammingErrors(ends),
  ]
}

/** Checks H1. Keys without recorded puts belong to unrecorded clients and are skipped. */
function findInventedValues(operations: readonly Operation[]): Violation[] {
  const put = new Map<string, Set<string>>()
  for (const { call } of operations)
    for (const { key, value, ignoreValue } of collectPuts(call)) {
      const values = put.get(latin1(key)) ?? new Set()
      if (!ignoreValue) values.add(latin1(value))
      put.set(latin1(key), values)
    }
  const violations: Violation[] = []
  for (const { operation, response } of toMemberAnswers(operations)) {
    if (collectRanges(operation.call).some(({ keysOnly }) => keysOnly)) continue
    for (const { key, value } of collectKeyValues(response)) {
      if (put.get(latin1(key))?.has(latin1(value)) !== false) continue
      const message = `${describeCall(operation)} returns a value of ${latin1(key)} that was never put: ${latin1(value)}`
      violations.push({ rule: 'safe halt H1', message })
    }
  }
  return violations
}

/** Checks H2. */
function findRetractedAnswers(
  operations: readonly Operation[],
  turns: readonly StateReplacement[],
): Violation[] {
  const violations: Violation[] = []
  const addViolation = (message: string) => violations.push({ rule: 'safe halt H2', message })
  const starts = turns.filter(({ kind }) => kind === 'started')
  for (const answers of groupByState(toMemberAnswers(operations), starts).values())
    checkRevisionOrder(answers, addViolation)
  for (const answers of groupByState(toMemberAnswers(operations), turns).values())
    checkVersions(answers, addViolation)
  return violations
}

/** Of two consecutive responses, the later one must not have a lower revision. */
function checkRevisionOrder(
  answers: readonly MemberAnswer[],
  addViolation: (message: string) => void,
): void {
  const present = answers.filter(({ operation }) => !isSerializable(operation.call))
  const ended = present.toSorted((a, b) => a.operation.ended - b.operation.ended)
  let next = 0
  let newest: MemberAnswer | undefined
  for (const answer of present.toSorted((a, b) => a.operation.began - b.operation.began)) {
    for (; ended[next]!.operation.ended < answer.operation.began; next++)
      if (newest === undefined || revisionOf(ended[next]!) > revisionOf(newest))
        newest = ended[next]
    if (newest === undefined || revisionOf(answer) >= revisionOf(newest)) continue
    const before = `revision ${revisionOf(newest)} to ${describeCall(newest.operation)}`
    addViolation(
      `${describeCall(answer.operation)} returned revision ${revisionOf(answer)}, but the same member had already returned ${before}`,
    )
  }
}

/** A key must have one value per mod revision. */
function checkVersions(
  answers: readonly MemberAnswer[],
  addViolation: (message: string) => void,
): void {
  const known = new Map<string, { value: string; operation: Operation }>()
  for (const { operation, response } of answers) {
    if (collectRanges(operation.call).some(({ keysOnly }) => keysOnly)) continue
    for (const kv of collectKeyValues(response)) {
      const version = `${latin1(kv.key)}@${kv.modRevision}`
      const value = latin1(kv.value)
      const first = known.get(version)
      if (first === undefined) known.set(version, { value, operation })
      else if (first.value !== value) {
        const other = `${describeCall(first.operation)} returned ${first.value}`
        addViolation(
          `${describeCall(operation)} returns ${version} as ${value}; ${other}, from the same member`,
        )
      }
    }
  }
}

/** Checks H3. */
function findProgrammingErrors(ends: readonly MemberExit[]): Violation[] {
  const bad = ends.filter(
    ({ reason }) => PROGRAMMING_ERRORS.has(reason.name) || reason.message === '',
  )
  return bad.map(({ member, reason }) => {
    return {
      rule: 'safe halt H3',
      message: `${member} exited with ${reason.name}: ${reason.message}`,
    }
  })
}

function toMemberAnswers(operations: readonly Operation[]): MemberAnswer[] {
  return operations.flatMap((operation) => {
    if (operation.answer?.kind !== 'ok') return []
    const { response } = operation.answer
    return [{ operation, response, memberId: response.header?.memberId ?? 0n }]
  })
}

/**
 * Groups responses by member and state. Skips responses that overlap with a replacement of the
 * state.
 */
function groupByState(
  answers: readonly MemberAnswer[],
  turns: readonly StateReplacement[],
): Map<string, MemberAnswer[]> {
  const ofMember = new Map<bigint, number[]>()
  for (const { memberId, atMs } of turns) {
    const times = ofMember.get(memberId)
    if (times === undefined) ofMember.set(memberId, [atMs])
    else times.push(atMs)
  }
  const groups = new Map<string, MemberAnswer[]>()
  for (const answer of answers) {
    const { beganMs, endedMs } = answer.operation
    const times = ofMember.get(answer.memberId) ?? []
    const place = times.findLastIndex((atMs) => atMs < beganMs)
    const during = times[place + 1] !== undefined && times[place + 1]! <= endedMs!
    if (during) continue
    const name = `${answer.memberId} ${place}`
    const group = groups.get(name)
    if (group === undefined) groups.set(name, [answer])
    else group.push(answer)
  }
  return groups
}

function collectKeyValues(response: Calls[Call['kind']][1]): KeyValue[] {
  const { kvs, prevKv, prevKvs, responses } = response as Partial<RangeResponse> & {
    readonly prevKv?: KeyValue
    readonly prevKvs?: KeyValue[]
    readonly responses?: ResponseOp[]
  }
  const inner = responses?.flatMap((op) => {
    const one = op.responseRange ?? op.responsePut ?? op.responseDeleteRange ?? op.responseTxn
    return one === undefined ? [] : collectKeyValues(one)
  })
  return [...(kvs ?? []), ...(prevKvs ?? []), ...(prevKv ? [prevKv] : []), ...(inner ?? [])]
}

function revisionOf({ response }: MemberAnswer): number {
  return response.header?.revision ?? 0
}

function describeCall({ id, process, call, beganMs, endedMs }: Operation): string {
  return `operation ${id} (${call.kind} by ${process} at ${beganMs}..${endedMs} ms)`
}
