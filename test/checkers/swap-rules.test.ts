/** The compare-and-swap checker accepts correct histories and detects each violation. */

import { expect, test } from '@jest/globals'
import { Model, type ModelEvent } from '../support/model/model.js'
import { op, txn } from '../support/model/requests.js'
import { BANK_PREFIX, COUNTER_NAME, type SwapMaterial, type TransferRecord } from './swap-record.js'
import { checkSwaps } from './swap-rules.js'

const NOTHING: SwapMaterial = { transfers: [], adds: [], numbers: [], workerIds: [] }
const TRANSFER: TransferRecord = { id: 'a#1', from: '1', to: '2', amount: 5, outcome: 'done' }

type Put = readonly [key: string, value: number]

/** Creates the events of a store, with one revision for each list of puts. */
function eventsOf(...revisions: readonly (readonly Put[])[]): readonly ModelEvent[] {
  const model = new Model()
  for (const puts of revisions) {
    const request = txn(
      [],
      puts.map(([key, value]) => op.put(key, String(value))),
    )
    model.execute({ kind: 'txn', request })
  }
  return model.events(0, Number.POSITIVE_INFINITY, '', '\0')
}
const account = (name: string, value: number): Put => [`${BANK_PREFIX}/account/${name}`, value]
const done = (id: string): Put => [`${BANK_PREFIX}/done/${id}`, 1]
const moved = [account('1', 995), account('2', 1_005), done('a#1')]
const again = [account('1', 990), account('2', 1_010), done('a#1')]

const rules = (material: Partial<SwapMaterial>, events: readonly ModelEvent[] = []) =>
  checkSwaps({ ...NOTHING, ...material }, events).map(({ rule }) => rule)
const transfers = (outcome: TransferRecord['outcome']) => ({
  transfers: [{ ...TRANSFER, outcome }],
})

test('accepts transfers that were executed as often as their outcomes allow', () => {
  expect(rules(transfers('done'), eventsOf(moved))).toEqual([])
  expect(rules(transfers('unknown'), eventsOf(moved))).toEqual([])
  expect(rules(transfers('unknown'))).toEqual([])
  expect(rules(transfers('failed'))).toEqual([])
})

test('detects transfers that were executed twice, not at all, or despite a failure', () => {
  for (const outcome of ['done', 'unknown', 'failed'] as const)
    expect(rules(transfers(outcome), eventsOf(moved, again))).toContain('swap B2')
  expect(rules(transfers('done'))).toEqual(['swap B2'])
  expect(rules(transfers('failed'), eventsOf(moved))).toEqual(['swap B2'])
  expect(rules({}, eventsOf(moved))).toEqual(['swap B2'])
})

test('detects a changed total', () => {
  const lost = [account('1', 990), account('2', 1_005), done('a#1')]
  expect(rules(transfers('done'), eventsOf(lost))).toContain('swap B1')
  const elsewhere = [account('3', 995), account('2', 1_005), done('a#1')]
  expect(rules(transfers('done'), eventsOf(elsewhere))).toEqual(['swap B2'])
})

test('accepts additions that were counted once, and detects lost and duplicate ones', () => {
  const counted = (value: number) => eventsOf([[`${COUNTER_NAME}/value`, value]])
  const add = (amount: number, outcome: number | 'unknown', began = 0, ended = 9) => ({
    process: 'a',
    amount,
    outcome,
    began,
    ended,
  })
  expect(rules({ adds: [add(3, 3), add(4, 7)] }, counted(7))).toEqual([])
  expect(rules({ adds: [add(3, 3), add(2, 'unknown'), add(4, 9)] }, counted(9))).toEqual([])
  expect(rules({ adds: [add(3, 3), add(4, 5)] }, counted(7))).toContain('swap C1')
  expect(rules({ adds: [add(3, 3), add(4, 7)] }, counted(8))).toEqual(['swap C1'])
  expect(rules({ adds: [add(3, 3)] }, counted(0))).toEqual(['swap C1'])
  const backwards = { adds: [add(3, 3, 5, 6), add(4, 7, 1, 2)] }
  expect(rules(backwards, counted(7))).toEqual(['swap C1'])
})

test('detects numbers that were returned twice or decrease', () => {
  const gave = (handle: string, first: number, count = 1) => ({ handle, first, count })
  expect(rules({ numbers: [gave('a', 1, 3), gave('b', 4), gave('a', 7)] })).toEqual([])
  expect(rules({ numbers: [gave('a', 1, 3), gave('b', 3)] })).toEqual(['swap S1'])
  expect(rules({ numbers: [gave('a', 5), gave('a', 1)] })).toEqual(['swap S1'])
})

test('detects a worker id that was granted twice or never created', () => {
  const events = eventsOf([['swap/ids/ids/0', 1]])
  const id = { process: 'a', key: 'swap/ids/ids/0', leaseId: 0n, fencingToken: 2 }
  expect(rules({ workerIds: [id] }, events)).toEqual([])
  expect(rules({ workerIds: [id, { ...id, process: 'b' }] }, events)).toEqual(['swap W1'])
  expect(rules({ workerIds: [{ ...id, fencingToken: 3 }] }, events)).toEqual(['swap W1'])
  expect(rules({ workerIds: [{ ...id, leaseId: 7n }] }, events)).toEqual(['swap W1'])
})
