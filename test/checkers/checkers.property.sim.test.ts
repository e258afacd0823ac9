/** The checkers accept random correct histories and detect a single wrong response in them. */

import { describe, expect, test } from '@jest/globals'
import { CompareTarget } from '../../client/wire/generated/rpc.js'
import type { Call } from '../support/model/call.js'
import type { Model } from '../support/model/model.js'
import { compare, del, op, put, range, txn } from '../support/model/requests.js'
import { SeededRandom } from '../support/random.js'
import { isSerializable } from './call-parts.js'
import { checkRevisions } from './check-revisions.js'
import { type GenerateHistoryOptions, generateHistory } from './generate-history.js'
import type { HistoryBuilder } from './history-builder.js'
import { historyMutations } from './history-mutations.js'
import { checkLinearizability } from './linearizability/check-linearizability.js'
import { toRegisterCalls } from './linearizability/register-calls.js'
import { registerSpec } from './linearizability/register-spec.js'
import { storeSpec, toStoreCalls } from './linearizability/store-spec.js'
import type { Violation } from './operation.js'

const SEEDS = Array.from({ length: 16 }, (_, i) => i + 1)
/**
 * Number of seeds whose history is also tested with a wrong response. Some kinds of wrong responses
 * do not apply to every history, so the tests require that a fifth of the histories were changed.
 */
const MUTATED_SEEDS = 10

describe('revision checker', () => {
  test.each(SEEDS)('accepts correct histories (seed %i)', (seed) => {
    const { operations, storeHistory } = generateHistory(seed, { operations: 250, unknown: 0.1 })
    expect(checkRevisions(operations, storeHistory)).toEqual([])
  })

  test.each(Object.keys(historyMutations))('detects: %s', (name) => {
    const checked = countDetected(name, { operations: 120 }, ({ operations, storeHistory }) =>
      checkRevisions(operations, storeHistory),
    )
    expect(checked).toBeGreaterThan(MUTATED_SEEDS / 5)
  })
})

describe('linearizability checker on the whole store', () => {
  const check = ({ operations }: HistoryBuilder) =>
    checkLinearizability(storeSpec, toStoreCalls(operations))

  test.each(SEEDS)('accepts correct histories (seed %i)', (seed) => {
    const builder = generateHistory(seed, { operations: 80, processes: 4, unknown: 0.05 })
    expect(check(builder)).toEqual([])
    expect(toStoreCalls(builder.operations).length).toBeGreaterThan(40)
  })

  // Without the log, a write that is wrongly reported as failed is detected only if a later
  // response shows its value.
  const shown = Object.keys(historyMutations).filter((name) => !name.includes('reported as failed'))
  test.each(shown)('detects: %s', (name) => {
    const options = { operations: 50, processes: 4, unknown: 0, staleReads: false }
    expect(countDetected(name, options, check)).toBeGreaterThan(MUTATED_SEEDS / 5)
  })
})

describe('linearizability checker on registers', () => {
  const weights = { txn: 30, compaction: 0, leaseGrant: 0, leaseRevoke: 0 }
  const options = {
    operations: 250,
    weights,
    keys: ['a', 'b', 'c'],
    leases: [0n],
    invalid: 0,
    rewrite,
  }
  const check = ({ operations }: HistoryBuilder) =>
    checkLinearizability(registerSpec, toRegisterCalls(operations))

  test.each(SEEDS)('accepts correct histories (seed %i)', (seed) => {
    const builder = generateHistory(seed, options)
    expect(check(builder)).toEqual([])
    expect(toRegisterCalls(builder.operations).length).toBeGreaterThan(150)
  })

  test('detects a wrong value', () => {
    expect(countDetected('a wrong value', options, check)).toBeGreaterThan(MUTATED_SEEDS / 5)
  })
})

/**
 * Converts a call to one that a register supports: on a single key, at the current revision, and
 * with a compare-and-swap as the only kind of transaction.
 */
function rewrite(call: Call, random: SeededRandom, model: Model): Call {
  const key = random.pick(['a', 'b', 'c'])
  if (call.kind === 'range') return { kind: 'range', request: range(key) }
  if (call.kind === 'deleteRange') return { kind: 'deleteRange', request: del(key) }
  if (call.kind !== 'txn') return { kind: 'put', request: put(key, 'x') }
  const kv = model.state.get(key)
  const guard =
    kv !== undefined && random.chance(0.5)
      ? compare(key, { target: CompareTarget.VALUE, value: kv.value })
      : compare(key, { target: CompareTarget.MOD, modRevision: kv?.modRevision ?? 0 })
  return { kind: 'txn', request: txn([guard], [op.put(key, 'x')], [op.range(key)]) }
}

/**
 * For each seed, applies the mutation to one operation in the history, if possible, and runs the
 * checker. Returns the number of modified histories. @throws if a modified history was accepted.
 */
function countDetected(
  name: string,
  options: GenerateHistoryOptions,
  check: (builder: HistoryBuilder) => readonly Violation[],
): number {
  let modified = 0
  for (const seed of SEEDS.slice(0, MUTATED_SEEDS)) {
    const builder = generateHistory(seed, options)
    const random = new SeededRandom(seed)
    for (let tries = 0; tries < 400; tries++) {
      const operation = random.pick(builder.operations)
      if (options.staleReads === false && isSerializable(operation.call)) continue
      if (!historyMutations[name]!(operation, builder)) continue
      if (check(builder).length === 0) throw new Error(`seed ${seed}: operation ${operation.id}`)
      modified++
      break
    }
  }
  return modified
}
