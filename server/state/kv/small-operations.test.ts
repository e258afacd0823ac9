/** Checks that the short paths for a few keys give the same results as the general ones. */

import { expect, test } from '@jest/globals'
import { encodeBytes, type Init } from '../../../client/wire/codec.js'
import {
  Compare,
  RangeRequest,
  RangeResponse,
  RequestOp,
  type TxnResponse,
} from '../../../client/wire/generated/rpc.js'
import fc from '../../../test/support/fast-check.js'
import { bytesOf, del, op, put, txn } from '../../../test/support/model/requests.js'
import { type BedOptions, MachineBed } from '../../../test/support/state/machine-bed.js'
import { executeRangeSteps, executeSmallRange } from '../../mvcc/range-query.js'
import { runAtOnce } from '../../mvcc/steps.js'
import { type StoredKv, toWire } from '../../mvcc/store.js'
import { encodeAnswer, TxnAnswerEncoder } from '../pipeline/pipeline-answer.js'
import { compareHolds, smallCompareHolds } from './compare.js'

const RUNS = { numRuns: 40 }
const LEASE = 5n

const name = fc.nat(25).map((at) => String.fromCharCode(0x61 + at))
const key = name.map(bytesOf)
const rangeEnd = fc.oneof(fc.constantFrom('', '\0'), name).map(bytesOf)
const value = fc.constantFrom('', '1', '2', 'x'.repeat(200))
const revision = fc.oneof({ arbitrary: fc.constant(0), weight: 8 }, fc.nat(40))
const upTo = (max: number) => fc.nat(max) as fc.Arbitrary<never>

const writes = fc.array(
  fc.oneof(
    {
      arbitrary: fc
        .tuple(name, value, fc.constantFrom(0n, LEASE))
        .map(([at, text, lease]) => ({ put: put(at, text, { lease }) })),
      weight: 5,
    },
    name.map((at) => ({ deleteRange: del(at) })),
  ),
  { maxLength: 80, size: 'max' },
)

const ranges = fc
  .record({
    key,
    rangeEnd,
    limit: fc.constantFrom(-1, 0, 1, 2, 3, 16, 17),
    sortOrder: upTo(2),
    sortTarget: upTo(4),
    keysOnly: fc.boolean(),
    minModRevision: revision,
    maxModRevision: revision,
    minCreateRevision: revision,
    maxCreateRevision: revision,
  })
  .map((init) => RangeRequest.create(init))

const compares = fc
  .record({
    key,
    rangeEnd,
    result: upTo(4),
    target: upTo(5),
    version: fc.nat(2),
    createRevision: fc.nat(40),
    modRevision: fc.nat(40),
    value: value.map(bytesOf),
    lease: fc.constantFrom(0n, LEASE),
  })
  .map((init) => Compare.create(init))

const many = <T>(item: fc.Arbitrary<T>) => fc.array(item, { minLength: 60, maxLength: 60 })

async function fill(
  commands: readonly Parameters<MachineBed['ok']>[0][],
  options?: BedOptions,
): Promise<MachineBed> {
  const bed = await MachineBed.open(options)
  bed.ok({ leaseGrant: { ID: LEASE, TTL: 60 } })
  for (const command of commands) bed.ok(command)
  return bed
}

test('ranges', async () => {
  let compared = 0
  await fc.assert(
    fc.property(writes, many(ranges), async (commands, requests) => {
      const { store } = (await fill(commands)).machine
      for (const request of requests) {
        const small = executeSmallRange(store, request)
        if (small === undefined) continue
        const kvs: StoredKv[] = []
        const sink = { stepKeys: 3, heldKeysMax: 5, add: (kv: StoredKv) => kvs.push(kv) > 0 }
        const general = { ...runAtOnce(executeRangeSteps(store, request, sink)), kvs }
        const [first, second] = [small, general].map((answer) =>
          Buffer.from(
            encodeBytes(RangeResponse, { ...answer, kvs: answer.kvs.map(toWire) }),
          ).toString('hex'),
        )
        expect(first).toBe(second)
        compared++
      }
    }),
    RUNS,
  )
  expect(compared).toBeGreaterThan(1000)
})

test('compares', async () => {
  let compared = 0
  await fc.assert(
    fc.property(writes, many(compares), async (commands, requests) => {
      const { store } = (await fill(commands)).machine
      for (const request of requests) {
        const small = smallCompareHolds(store, request)
        if (small === undefined) continue
        expect(small).toBe(runAtOnce(compareHolds(store, request, 3)))
        compared++
      }
    }),
    RUNS,
  )
  expect(compared).toBeGreaterThan(1000)
})

test('deletions of one key', async () => {
  await fc.assert(
    fc.property(writes, fc.array(name), async (commands, keys) => {
      const [small, general] = [await fill(commands), await fill(commands)]
      const deleteAll = (bed: MachineBed, end: (at: string) => string) =>
        bed.ok({
          txn: txn(
            [],
            keys.map((at) => op.del(at, end(at))),
          ),
        })
      expect(deleteAll(small, () => '')).toEqual(deleteAll(general, (at) => `${at}\0`))
      expect(await small.machine.fingerprint()).toBe(await general.machine.fingerprint())
    }),
    RUNS,
  )
})

test.each([1, 3, 1000])('transactions, with %i keys in a step', async (sliceRecords) => {
  const operations = fc.array(
    fc.oneof(
      fc.tuple(name, value).map(([at, text]) => op.put(at, text)),
      fc.tuple(name, fc.oneof(fc.constant(''), name)).map(([at, end]) => op.del(at, end)),
      ranges.map((requestRange) => RequestOp.create({ requestRange })),
    ),
    { maxLength: 6 },
  )
  const txns = fc.array(fc.tuple(fc.array(compares, { maxLength: 2 }), operations, operations))
  await fc.assert(
    fc.property(writes, txns, async (commands, requests) => {
      const [small, general] = [await fill(commands, { sliceRecords }), await fill(commands)]
      for (const parts of requests) {
        const { succeeded, responses } = small.ok<TxnResponse>({ txn: txn(...parts) })
        // A nested transaction takes the general path.
        const outer = general.ok<TxnResponse>({ txn: txn([], [op.txn(...parts)]) })
        expect({ header: {}, succeeded, responses }).toEqual(outer.responses[0]!.responseTxn)
      }
      expect(await small.machine.fingerprint()).toBe(await general.machine.fingerprint())
    }),
    RUNS,
  )
})

test('answers to transactions', async () => {
  await fc.assert(
    fc.property(writes, many(ranges), async (commands, requests) => {
      const bed = await fill(commands)
      const responses = requests.map((requestRange) =>
        bed.ok<Init<TxnResponse>>({ txn: { success: [{ requestRange }] } }),
      )
      const encoder = new TxnAnswerEncoder()
      const shared = responses.map((each, at) => encoder.encode(each, responses.length - at))
      const separate = responses.map((each) => encodeAnswer('txn', each))
      expect(Buffer.concat(shared).equals(Buffer.concat(separate))).toBe(true)
    }),
    RUNS,
  )
})
