/** Tests which writes in a pipeline are multi-key or kept decoded, and which reads are local. */

import { describe, expect, test } from '@jest/globals'
import { encodeBytes, type Init } from '../../client/wire/codec.js'
import { PipelineCall } from '../../client/wire/generated/pipeline.js'
import fc from '../../test/support/fast-check.js'
import { compare, del, op, put, txn } from '../../test/support/model/requests.js'
import { CheckedTxns } from '../state/kv/checked-txns.js'
import { decodeCall } from '../state/pipeline/apply-pipeline.js'
import { validatePipelineCall } from './validate-pipeline-call.js'

const member = {
  admission: { admit: () => undefined },
  historyUse: { recordRead: () => {} },
  machine: { checkedTxns: new CheckedTxns() },
  minTtlSeconds: 1,
  config: { maxTxnOps: 128, maxRequestBytes: 1_000_000 },
} as unknown as Parameters<typeof validatePipelineCall>[0]

function isMultiKey(call: Init<PipelineCall>): boolean {
  return validatePipelineCall(member, encodeBytes(PipelineCall, { sequence: 1, ...call }))
    .isMultiKey
}

const nested = (inner: ReturnType<typeof txn>) =>
  txn([], [{ ...op.put('', ''), requestPut: undefined, requestTxn: inner }])

describe('a transaction that only reads', () => {
  const serializable = op.range('a', '', { serializable: true })

  test.each([
    ['only compares', [], [], false],
    ['has a linearizable range', [serializable], [op.range('a')], false],
    ['has only a serializable range if it succeeds', [serializable], [], true],
    ['has only a serializable range if it fails', [], [serializable], true],
  ])('and %s', (_, success, failure, isLocal) => {
    const bytes = encodeBytes(PipelineCall, { txn: txn([compare('a', {})], success, failure) })
    expect(validatePipelineCall(member, bytes)).toMatchObject({ isLocal, answer: undefined })
  })
})

describe('isMultiKey', () => {
  test.each<[string, Init<PipelineCall>]>([
    ['a range deletion', { deleteRange: del('a', 'b') }],
    ['a lease revocation', { leaseRevoke: { ID: 5n } }],
    ['a transaction that deletes a range', { txn: txn([], [], [op.del('a', 'b')]) }],
    ['a nested transaction that deletes a range', { txn: nested(txn([], [op.del('a', 'b')])) }],
  ])('is true for %s', (_, call) => expect(isMultiKey(call)).toBe(true))

  test.each<[string, Init<PipelineCall>]>([
    ['a put', { put: put('a', '') }],
    ['a deletion of one key', { deleteRange: del('a') }],
    [
      'a transaction on individual keys',
      { txn: txn([compare('a', {})], [op.put('a', ''), op.range('b')]) },
    ],
    ['a transaction that reads a range', { txn: txn([], [op.put('a', ''), op.range('a', 'b')]) }],
    [
      'a transaction that compares a range',
      { txn: txn([compare('a', { rangeEnd: Buffer.from('b') })], [op.put('a', '')]) },
    ],
    [
      'a nested transaction that reads a range',
      { txn: nested(txn([], [op.put('a', ''), op.range('a', 'b')])) },
    ],
    ['an invalid call', { put: put('', '') }],
  ])('is false for %s', (_, call) => expect(isMultiKey(call)).toBe(false))
})

describe('checked transactions', () => {
  const { checkedTxns } = member.machine
  const encodePuts = (keys: readonly string[], sequence = 1) =>
    encodeBytes(PipelineCall, {
      sequence,
      txn: txn(
        [],
        keys.map((key) => op.put(key, 'v'.repeat(600))),
      ),
    })

  test('are found by their bytes, equal the decoded call, and have passed the checks', async () => {
    const key = fc.constantFrom('a', 'b', 'c', '')
    await fc.assert(
      fc.property(fc.array(fc.tuple(key, key), { maxLength: 8 }), (pairs) => {
        for (const keys of pairs) validatePipelineCall(member, encodePuts(keys))
        for (const keys of [...pairs].reverse()) {
          const isValid = keys[0] !== keys[1] && !keys.includes('')
          const bytes = encodePuts(keys)
          expect(checkedTxns.take(bytes)).toEqual(isValid ? decodeCall(bytes) : undefined)
        }
      }),
    )
  })

  test('do not accumulate if they are never applied', () => {
    const calls = Array.from({ length: 100 }, (_, i) => encodePuts(['a', 'b'], i + 1))
    for (const bytes of calls) validatePipelineCall(member, bytes)
    expect(calls.filter((bytes) => checkedTxns.take(bytes))).toEqual(calls.slice(-8))
  })
})
