/**
 * Checks a prefix of each register's history that is short enough for the linearizability checker.
 *
 * Every prefix of a linearizable history is linearizable. For each key, the checker gets the calls
 * that began before a certain moment. The outcome of a call that was still pending at that moment
 * counts as unknown.
 */

import type { Operation, Violation } from '../operation.js'
import { checkLinearizability } from './check-linearizability.js'
import { toRegisterCalls } from './register-calls.js'
import { type RegisterInput, type RegisterOutput, registerSpec } from './register-spec.js'
import type { TimedCall } from './spec.js'

type RegisterCall = TimedCall<RegisterInput, RegisterOutput>

/** Prefix of the keys that are used as registers. They have no leases. */
const PREFIX = 'r/'
/** Maximum number of calls per key. */
const CALLS_MAX = 120
/**
 * A prefix with this number of calls, or fewer, is not shortened further. A search on so few calls
 * should never reach its limit.
 */
const CALLS_MIN = 15
const LIMITS = { stepsMax: 300_000 }

/**
 * Checks the samples. If many outcomes are unknown, the search may reach its limit, in which case a
 * shorter prefix is checked. If even the shortest one is undecided, that is a violation.
 */
export function checkRegisterSample(operations: readonly Operation[]): Violation[] {
  const byKey = new Map<string, RegisterCall[]>()
  for (const call of toRegisterCalls(operations)) {
    const { key } = call.input
    if (key.startsWith(PREFIX)) byKey.set(key, [...(byKey.get(key) ?? []), call])
  }
  return [...byKey.values()].flatMap(checkKey)
}

function checkKey(calls: readonly RegisterCall[]): Violation[] {
  for (let count = CALLS_MAX; ; count = Math.floor(count / 2)) {
    const violations = checkLinearizability(registerSpec, takeBeginning(calls, count), LIMITS)
    const isUndecided = violations.some(({ undecided }) => undecided)
    if (!isUndecided || count <= CALLS_MIN) return violations
  }
}

/**
 * Selects the first `countMax` calls. A call that is still pending when the next one begins gets an
 * unknown outcome, or is dropped if it is a read.
 */
export function takeBeginning(calls: readonly RegisterCall[], countMax: number): RegisterCall[] {
  const inOrder = [...calls].sort((a, b) => a.began - b.began)
  const moment = inOrder[countMax]?.began ?? Number.POSITIVE_INFINITY
  return inOrder.slice(0, countMax).flatMap((call) => {
    if (call.ended < moment || call.output === undefined) return [call]
    return call.input.kind === 'read' ? [] : [{ ...call, output: undefined }]
  })
}
