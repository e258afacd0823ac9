/** Tests the validation of requests, with etcd's codes and messages. */

import { describe, expect, test } from '@jest/globals'
import { LeaseGrantRequest, RequestOp } from '../../../client/wire/generated/rpc.js'
import { compare, del, op, put, range, txn } from '../../../test/support/model/requests.js'
import { checkDeleteRange, checkPut, checkRange, checkTxn, prepareLeaseGrant } from './check.js'

const DUPLICATE = 'duplicate key given in txn request'

describe('validation of single requests', () => {
  test('requires a key', () => {
    expect(() => checkPut(put('', ''))).toThrow('etcdserver: key is not provided')
    expect(() => checkRange(range(''))).toThrow('etcdserver: key is not provided')
    expect(() => checkDeleteRange(del(''))).toThrow('etcdserver: key is not provided')
  })

  test('rejects unknown sort orders and targets', () => {
    expect(() => checkRange(range('a', '', { sortOrder: 3 as 0 }))).toThrow('invalid sort option')
    expect(() => checkRange(range('a', '', { sortTarget: 5 as 0 }))).toThrow('invalid sort option')
    checkRange(range('a', '', { sortOrder: 2, sortTarget: 4 }))
  })

  test('rejects a value or lease in a put that ignores it', () => {
    expect(() => checkPut(put('a', 'v', { ignoreValue: true }))).toThrow('value is provided')
    expect(() => checkPut(put('a', '', { ignoreLease: true, lease: 1n }))).toThrow(
      'lease is provided',
    )
    checkPut(put('a', '', { ignoreValue: true, ignoreLease: true }))
  })

  test('fills in the id and the minimum TTL of a lease grant', () => {
    const propose = (ID: bigint, TTL: number) => {
      return prepareLeaseGrant(LeaseGrantRequest.create({ ID, TTL }), 2, () => 42n)
    }
    expect(propose(0n, -5)).toEqual({ ID: 42n, TTL: 2 })
    expect(propose(7n, 60)).toEqual({ ID: 7n, TTL: 60 })
    expect(() => propose(7n, 9_000_000_001)).toThrow('too large lease TTL')
  })
})

describe('validation of transactions', () => {
  const puts = (count: number, prefix = 'k') =>
    Array.from({ length: count }, (_, i) => op.put(`${prefix}${i}`, ''))
  const nest = (...ops: RequestOp[]) => RequestOp.create({ requestTxn: txn([], ops) })

  test('allows 128 operations per branch, including those in nested transactions', () => {
    checkTxn(txn([], puts(128)))
    expect(() => checkTxn(txn([], puts(129)))).toThrow('too many operations')
    const compares = Array.from({ length: 129 }, () => compare('a', {}))
    expect(() => checkTxn(txn(compares, []))).toThrow('too many operations')
    checkTxn(txn([], [nest(...puts(127))]))
    expect(() => checkTxn(txn([], [nest(...puts(128))]))).toThrow('too many operations')
    checkTxn(txn([], [nest(...puts(127))], puts(1)))
  })

  test('rejects an operation without a request and a compare without a key', () => {
    expect(() => checkTxn(txn([], [RequestOp.create()]))).toThrow('etcdserver: key not found')
    expect(() => checkTxn(txn([compare('', {})], []))).toThrow('key is not provided')
    expect(() => checkTxn(txn([], [nest(op.put('', ''))]))).toThrow('key is not provided')
  })

  test('rejects a put that conflicts with a put or deletion in the same branch', () => {
    expect(() => checkTxn(txn([], [op.put('a', ''), op.put('a', '')]))).toThrow(DUPLICATE)
    expect(() => checkTxn(txn([], [op.put('b', ''), op.del('a', 'c')]))).toThrow(DUPLICATE)
    checkTxn(txn([], [op.put('c', ''), op.del('a', 'c')]))
    checkTxn(txn([], [op.del('a', 'c'), op.del('a', 'c')]))
    checkTxn(txn([], [op.put('a', '')], [op.put('a', '')]))
  })

  test('checks nested branches, but both branches of a transaction may put the same key', () => {
    const both = RequestOp.create({ requestTxn: txn([], [op.put('a', '')], [op.put('a', '')]) })
    checkTxn(txn([], [both]))
    expect(() => checkTxn(txn([], [both, op.put('a', '')]))).toThrow(DUPLICATE)
    expect(() => checkTxn(txn([], [both, both]))).toThrow(DUPLICATE)
    expect(() => checkTxn(txn([], [op.del('a'), nest(op.put('a', ''))]))).toThrow(DUPLICATE)
  })

  test('misses the same conflicts as etcd: open-ended deletions, and deletions after a sibling put', () => {
    checkTxn(txn([], [op.del('a', '\0'), op.put('b', '')]))
    expect(() => checkTxn(txn([], [nest(op.del('a')), nest(op.put('a', ''))]))).toThrow(DUPLICATE)
    checkTxn(txn([], [nest(op.put('a', '')), nest(op.del('a'))]))
  })

  test('finds conflicts in deletions that overlap or touch', () => {
    const deletions = [op.del('c', 'e'), op.del('a', 'c'), op.del('g', 'i'), op.del('d', 'f')]
    for (const key of ['a', 'b', 'c', 'd', 'e', 'g', 'h'])
      expect(() => checkTxn(txn([], [...deletions, op.put(key, '')]))).toThrow(DUPLICATE)
    for (const key of ['0', 'f', 'i']) checkTxn(txn([], [...deletions, op.put(key, '')]))
  })
})
