/** The revision checker detects a violation of each rule and accepts correct histories. */

import { describe, expect, test } from '@jest/globals'
import type { EtcdErrorName } from '../../client/wire/etcd-errors.js'
import type { RangeResponse, TxnResponse } from '../../client/wire/generated/rpc.js'
import type { Call } from '../support/model/call.js'
import { toWireEvent } from '../support/model/model.js'
import { bytesOf, compare, del, op, put, range, txn } from '../support/model/requests.js'
import { checkRevisions } from './check-revisions.js'
import {
  createRejection,
  FAILED,
  HistoryBuilder,
  type MutableOperation,
  toAnswer,
  UNKNOWN,
} from './history-builder.js'
import { createHistoryFromWatch } from './store-history.js'

const call = {
  put: (...args: Parameters<typeof put>): Call => ({ kind: 'put', request: put(...args) }),
  range: (...args: Parameters<typeof range>): Call => ({ kind: 'range', request: range(...args) }),
  del: (...args: Parameters<typeof del>): Call => ({ kind: 'deleteRange', request: del(...args) }),
  txn: (...args: Parameters<typeof txn>): Call => ({ kind: 'txn', request: txn(...args) }),
  compact: (revision: number): Call => {
    return { kind: 'compaction', request: { revision, physical: false } }
  },
  grant: (ID: bigint): Call => ({ kind: 'leaseGrant', request: { ID, TTL: 60 } }),
  revoke: (ID: bigint): Call => ({ kind: 'leaseRevoke', request: { ID } }),
}

/** Returns the names of the violated rules, without duplicates. */
function broken({
  operations,
  storeHistory,
}: Pick<HistoryBuilder, 'operations' | 'storeHistory'>): string[] {
  return [...new Set(checkRevisions(operations, storeHistory).map(({ rule }) => rule))]
}

/** Changes fields of the recorded response to an operation. */
function answered(operation: MutableOperation, change: object): void {
  if (operation.answer?.kind !== 'ok') throw new Error('The operation has no response')
  operation.answer = { kind: 'ok', response: { ...operation.answer.response, ...change } }
}

/**
 * Executes a request without recording it. Tests use its response as a wrong response to another
 * request.
 */
function seen(builder: HistoryBuilder, request: Call): object {
  const outcome = builder.model.execute(request)
  if (!outcome.ok) throw new Error(outcome.error)
  return outcome.response
}

/** Three processes put `a`, `a` and `b`, one after another. */
function plain(): HistoryBuilder {
  const builder = new HistoryBuilder()
  builder.perform('c1', call.put('a', 'c1#1'))
  builder.perform('c2', call.put('a', 'c2#1', { prevKv: true }))
  builder.perform('c3', call.put('b', 'c3#1'))
  return builder
}

describe('correct histories are accepted', () => {
  test('calls of every kind, one after another', () => {
    const builder = plain()
    builder.perform('c1', call.grant(7n))
    builder.perform('c1', call.put('l', 'c1#2', { lease: 7n }))
    builder.perform('c1', call.revoke(7n))
    builder.perform(
      'c1',
      call.txn([compare('a', { version: 2 })], [op.put('a', 'c1#3'), op.range('a', 'z')]),
    )
    builder.perform('c2', call.range('a', '\0'))
    builder.perform('c2', call.range('a', '', { revision: 2 }))
    builder.perform('c2', call.compact(4))
    builder.perform('c2', call.compact(4))
    builder.perform('c2', call.range('a', '', { revision: 2 }))
    builder.perform('c2', call.range('a', '', { revision: 99 }))
    builder.perform('c2', call.put('x', '', { ignoreValue: true }))
    builder.perform('c3', call.del('a', '\0', { prevKv: true }))
    builder.perform('c3', call.del('a', '\0'))
    builder.perform('c3', call.put('', 'c3#2'))
    expect(broken(builder)).toEqual([])
  })

  test('overlapping writes in either order', () => {
    const builder = new HistoryBuilder()
    const first = builder.begin('c1', call.put('a', 'c1#1'))
    const second = builder.begin('c2', call.put('a', 'c2#1'))
    const outcome = builder.execute(second.call)
    builder.end(first, toAnswer(builder.execute(first.call)))
    builder.end(second, toAnswer(outcome))
    expect(broken(builder)).toEqual([])
  })

  test('a write with an unknown outcome that is never applied, and one that is applied much later', () => {
    const builder = plain()
    builder.end(builder.begin('c1', call.put('a', 'c1#2')), UNKNOWN)
    const late = builder.end(builder.begin('c1', call.put('a', 'c1#3')), UNKNOWN)
    builder.perform('c2', call.range('a'))
    builder.execute(late.call)
    builder.perform('c2', call.range('a'))
    expect(broken(builder)).toEqual([])
  })

  test('a stale response to a serializable read', () => {
    const builder = plain()
    const old = plain()
    builder.perform('c1', call.put('b', 'c1#2'))
    const read = builder.begin('c2', call.range('b', '', { serializable: true }))
    builder.end(read, toAnswer(old.model.execute(read.call)))
    expect(broken(builder)).toEqual([])
  })

  test('a second, identical deletion by a client whose calls are not recorded', () => {
    const builder = plain()
    const deletion = builder.perform('c1', call.del('lock/1'))
    builder.execute(deletion.call)
    expect(broken(builder)).toEqual([])
  })

  test('a reference history from a watch instead of the log', () => {
    const builder = plain()
    builder.perform('c1', call.range('a'))
    const events = builder.storeHistory.events.map((event) => toWireEvent(event, true))
    const storeHistory = createHistoryFromWatch(events)
    expect(storeHistory.events).toEqual(builder.storeHistory.events)
    expect(checkRevisions(builder.operations, storeHistory)).toEqual([])
    answered(builder.operations[0]!, { header: { revision: 3 } })
    expect(broken({ operations: builder.operations, storeHistory })).toContain('claimedTwice')
    const short = createHistoryFromWatch(events.slice(0, 1))
    const violations = checkRevisions(builder.operations.slice(1), short)
    expect(violations.map(({ rule, undecided }) => [rule, undecided])).toContainEqual([
      'existence',
      true,
    ])
  })
})

describe('detected in writes:', () => {
  test('a revision that does not exist', () => {
    const builder = plain()
    answered(builder.operations[2]!, { header: { revision: 9 } })
    expect(broken(builder)).toContain('existence')
  })

  test('a lost update: two writes with one revision', () => {
    const builder = plain()
    builder.log.pop()
    answered(builder.operations[2]!, { header: { revision: 3 } })
    expect(broken(builder)).toEqual(['claimedTwice', 'realTime', 'write'])
  })

  test('a wrong previous value', () => {
    const builder = plain()
    const { prevKv } = seen(builder, call.put('b', 'other', { prevKv: true })) as { prevKv: object }
    answered(builder.operations[1]!, { prevKv })
    expect(broken(builder)).toEqual(['write'])
    answered(builder.operations[1]!, { prevKv: undefined })
    expect(broken(builder)).toEqual(['write'])
  })

  test('the wrong branch of a transaction', () => {
    const builder = plain()
    const guarded = call.txn(
      [compare('a', { modRevision: 3, target: 2 })],
      [op.put('a', 'c1#2')],
      [op.put('a', 'c1#3')],
    )
    const operation = builder.perform('c1', guarded)
    expect(broken(builder)).toEqual([])
    answered(operation, { succeeded: false })
    expect(broken(builder)).toEqual(['write'])
  })

  test('a wrong response in a nested transaction', () => {
    const builder = plain()
    const inner = op.txn([], [op.range('a'), op.del('b', '', { prevKv: true })])
    const operation = builder.perform('c1', call.txn([], [inner]))
    expect(broken(builder)).toEqual([])
    const wrong = structuredClone(operation.answer) as { response: TxnResponse }
    wrong.response.responses[0]!.responseTxn!.responses[0]!.responseRange!.count = 2
    answered(operation, wrong.response)
    expect(broken(builder)).toEqual(['write'])
  })

  test('a wrong number of deleted keys', () => {
    const builder = plain()
    const operation = builder.perform('c1', call.del('a', '\0'))
    answered(operation, { deleted: 3 })
    expect(broken(builder)).toEqual(['write'])
  })

  test('a change that no operation made', () => {
    const builder = plain()
    builder.execute(call.put('a', 'x#1'))
    expect(broken(builder)).toEqual(['madeUp'])
  })
})

describe('detected after unknown and failed outcomes:', () => {
  test('a write with an unknown outcome is applied twice, with or without another write in between', () => {
    for (const between of [true, false]) {
      const builder = plain()
      const { call: lost } = builder.end(builder.begin('c1', call.put('a', 'c1#2')), UNKNOWN)
      builder.execute(lost)
      if (between) builder.perform('c2', call.put('a', 'c2#2'))
      builder.execute(lost)
      expect(broken(builder)).toEqual(['once'])
    }
  })

  test('an acknowledged write is applied again', () => {
    const builder = plain()
    builder.execute(builder.operations[0]!.call)
    expect(broken(builder)).toEqual(['once'])
  })

  test('a deletion with an unknown outcome is applied twice', () => {
    const builder = plain()
    const { call: lost } = builder.end(builder.begin('c1', call.del('a')), UNKNOWN)
    builder.execute(lost)
    expect(broken(builder)).toEqual([])
    builder.perform('c2', call.put('a', 'c2#2'))
    builder.execute(lost)
    expect(broken(builder)).toEqual(['once'])
  })

  test('a failed or rejected write is applied, which is only allowed after a rejection for lack of space', () => {
    for (const answer of [FAILED, createRejection('leaseNotFound')]) {
      const builder = plain()
      builder.execute(
        builder.end(builder.begin('c1', call.put('a', 'c1#2', { lease: 0n })), answer).call,
      )
      expect(broken(builder)).toContain('never')
    }
    const builder = plain()
    builder.execute(
      builder.end(builder.begin('c1', call.put('a', 'c1#2')), createRejection('noSpace')).call,
    )
    expect(broken(builder)).toEqual([])
  })

  test('only a part of a transaction with an unknown outcome is applied', () => {
    const builder = plain()
    builder.end(
      builder.begin('c1', call.txn([], [op.put('a', 'c1#2'), op.put('b', 'c1#3')])),
      UNKNOWN,
    )
    builder.execute(call.put('a', 'c1#2'))
    expect(broken(builder)).toEqual(['unknown'])
  })

  test('a write with an unknown outcome is applied before the client sends it', () => {
    const builder = plain()
    const lost = call.put('a', 'c1#2')
    builder.execute(lost)
    builder.perform('c2', call.put('b', 'c2#2'))
    builder.end(builder.begin('c1', lost), UNKNOWN)
    expect(broken(builder)).toEqual(['realTime'])
  })

  test('an acknowledged write is lost', () => {
    const builder = plain()
    builder.perform('c1', call.del('b'))
    const deletion = builder.perform('c1', call.del('b', '', { prevKv: true }))
    expect(broken(builder)).toEqual([])
    builder.log.pop()
    expect(broken(builder)).toEqual(['lost'])
    builder.operations.splice(builder.operations.indexOf(deletion), 1)
    builder.log.pop()
    expect(broken(builder)).toEqual(['existence', 'lost'])
  })
})

describe('detected in the order of operations:', () => {
  test('a revision that is lower than that of an earlier operation', () => {
    const builder = plain()
    const [first, second] = builder.operations
    Object.assign(second!, { began: -4, ended: -3 })
    expect(broken(builder)).toEqual(['realTime'])
    Object.assign(second!, { began: first!.began + 0.1, ended: first!.ended + 0.1 })
    expect(broken(builder)).toEqual([])
  })

  test('a stale read', () => {
    const builder = plain()
    const old = seen(builder, call.range('a'))
    builder.perform('c1', call.put('a', 'c1#2'))
    const read = builder.perform('c2', call.range('a'))
    answered(read, old)
    expect(broken(builder)).toEqual(['stale'])
  })

  test('a read that returns an older revision than an earlier read', () => {
    const builder = plain()
    const old = seen(builder, call.range('a'))
    const lost = builder.end(builder.begin('c1', call.put('a', 'c1#2')), UNKNOWN)
    builder.execute(lost.call)
    builder.perform('c2', call.range('a', '', { serializable: true }))
    answered(builder.perform('c3', call.range('a')), old)
    expect(broken(builder)).toEqual(['stale'])
  })

  test('a deletion of a missing key that was executed on an old state', () => {
    const builder = new HistoryBuilder()
    const old = seen(builder, call.del('b'))
    builder.perform('c1', call.put('a', 'c1#1'))
    answered(builder.perform('c2', call.del('b')), old)
    expect(broken(builder)).toEqual(['stale'])
  })

  test('a read from the future', () => {
    const builder = plain()
    const read = builder.begin('c1', call.range('a', '', { serializable: true }))
    builder.perform('c2', call.put('a', 'c2#2'))
    builder.end(read, toAnswer(builder.execute(read.call)))
    expect(broken(builder)).toEqual([])
    Object.assign(read, { began: -2, ended: -1 })
    expect(broken(builder)).toEqual(['realTime'])
  })
})

describe('detected in reads:', () => {
  test('a dirty read of a write that was not applied', () => {
    const builder = plain()
    builder.end(builder.begin('c1', call.put('a', 'c1#2')), UNKNOWN)
    const read = builder.perform('c2', call.range('a'))
    const { kvs } = structuredClone(read.answer as { response: RangeResponse }).response
    kvs[0]!.value = bytesOf('c1#2')
    answered(read, { kvs })
    expect(broken(builder)).toEqual(['read'])
  })

  test('a wrong count, field or key', () => {
    for (const wrong of [{ count: 3 }, { more: true }, { kvs: [] }]) {
      const builder = plain()
      answered(builder.perform('c2', call.range('a', '\0')), wrong)
      expect(broken(builder)).toEqual(['read'])
    }
  })

  test('a transaction whose reads come from two different states', () => {
    const builder = plain()
    const both = call.txn([], [op.range('a'), op.range('b')])
    const { responses: old } = seen(builder, both) as TxnResponse
    builder.perform('c1', call.put('a', 'c1#2'))
    builder.perform('c1', call.put('b', 'c1#3'))
    const read = builder.perform('c2', both)
    const { responses } = (read.answer as { response: TxnResponse }).response
    answered(read, { responses: [responses[0], old[1]] })
    expect(broken(builder)).toEqual(['read'])
  })

  test('a serializable read of a state that never existed', () => {
    const builder = plain()
    const read = builder.perform('c2', call.range('a', '', { serializable: true }))
    answered(read, { header: { revision: 2 } })
    expect(broken(builder)).toEqual(['serializable'])
  })

  test('two reads of the same old revision with different results', () => {
    const builder = plain()
    builder.perform('c1', call.range('a', '', { revision: 2 }))
    const again = builder.perform('c1', call.range('a', '', { revision: 2 }))
    answered(again, { kvs: (seen(builder, call.range('a')) as RangeResponse).kvs })
    expect(broken(builder)).toEqual(['read'])
  })

  test('a read of a revision that did not exist yet', () => {
    const builder = plain()
    const old = builder.perform('c1', call.range('a', '', { revision: 4 }))
    answered(old, { header: { revision: 3 } })
    expect(broken(builder)).toEqual(['stale', 'read'])
  })
})

describe('detected in compactions:', () => {
  test('a read of a revision that had already been compacted', () => {
    const builder = plain()
    const old = seen(builder, call.range('a', '', { revision: 2 }))
    builder.perform('c1', call.compact(3))
    const read = builder.end(builder.begin('c1', call.range('a', '', { revision: 2 })), FAILED)
    read.answer = { kind: 'ok', response: old as RangeResponse }
    expect(broken(builder)).toEqual(['read'])
    Object.assign(read, { began: 0.5, ended: 99 })
    expect(broken(builder)).toEqual([])
    builder.perform('c1', call.put('a', 'c1#2'))
    answered(read, { header: { revision: 5 } })
    expect(broken(builder)).toEqual(['read'])
  })

  test('a compaction with a wrong revision, one that succeeds twice, and one that is not in the log', () => {
    const builder = plain()
    const compaction = builder.perform('c1', call.compact(3))
    builder.perform('c1', call.put('a', 'c1#2'))
    answered(compaction, { header: { revision: 5 } })
    expect(broken(builder)).toContain('compaction')
    const twice = plain()
    const outcome = toAnswer(twice.execute(call.compact(3)))
    twice.end(twice.begin('c1', call.compact(3)), outcome)
    twice.end(twice.begin('c2', call.compact(3)), outcome)
    expect(broken(twice)).toEqual(['compaction'])
    const never = plain()
    never.end(never.begin('c1', call.compact(2)), outcome)
    expect(broken(never)).toEqual(['compaction'])
  })
})

describe('detected in leases:', () => {
  test('a key that outlives its lease', () => {
    const builder = new HistoryBuilder()
    builder.perform('c1', call.grant(7n))
    builder.perform('c1', call.put('a', 'c1#1', { lease: 7n }))
    const revoke = builder.begin('c1', call.revoke(7n))
    builder.end(revoke, { kind: 'ok', response: { header: undefined } })
    answered(revoke, { header: { revision: 2 } })
    expect(broken(builder)).toEqual(['lease'])
  })

  test('a granted lease with a different id or a shorter TTL than requested', () => {
    for (const wrong of [{ ID: 8n }, { TTL: 59 }]) {
      const builder = new HistoryBuilder()
      answered(builder.perform('c1', call.grant(7n)), wrong)
      expect(broken(builder)).toEqual(['lease'])
    }
  })
})

describe('detected in rejections:', () => {
  const wrong: readonly [string, Call, EtcdErrorName][] = [
    ['compacted', call.range('a', '', { revision: 2 }), 'compacted'],
    ['compacted, for a read of the current revision', call.range('a'), 'compacted'],
    ['already compacted', call.compact(2), 'compacted'],
    ['future revision', call.range('a', '', { revision: 4 }), 'futureRev'],
    ['future compaction', call.compact(4), 'futureRev'],
    ['missing key', call.put('a', '', { ignoreValue: true }), 'keyNotFound'],
    ['missing key, for a put that does not need one', call.put('a', 'c1#2'), 'keyNotFound'],
    ['empty key', call.put('a', 'c1#2'), 'emptyKey'],
    ['duplicate key', call.txn([], [op.put('a', 'c1#2')]), 'duplicateKey'],
    ['missing lease', call.put('a', 'c1#2'), 'leaseNotFound'],
    ['existing lease', call.put('a', 'c1#2'), 'leaseExist'],
  ]
  test.each(wrong)('the wrong reason: %s', (_, request, error) => {
    const builder = plain()
    builder.end(builder.begin('c1', request), createRejection(error))
    expect(broken(builder)).toEqual(['rejection'])
  })

  test('a compaction that came later', () => {
    const builder = plain()
    const read = builder.end(
      builder.begin('c1', call.range('a', '', { revision: 2 })),
      createRejection('compacted'),
    )
    builder.perform('c1', call.compact(3))
    expect(broken(builder)).toEqual(['rejection'])
    read.ended = 99
    expect(broken(builder)).toEqual([])
  })

  test('a compaction during a read of the current revision, unless that is a stream', () => {
    const builder = plain()
    const reading = builder.begin('c1', call.range('a', 'z'))
    builder.perform('c2', call.put('a', 'c2#2'))
    builder.perform('c2', call.compact(5))
    const read = builder.end(reading, createRejection('compacted'))
    expect(broken(builder)).toEqual(['rejection'])
    read.streamed = true
    expect(broken(builder)).toEqual([])
    const later = builder.begin('c1', call.range('a', 'z'))
    builder.end(later, createRejection('compacted')).streamed = true
    expect(broken(builder)).toEqual(['rejection'])
  })

  test('an unrecorded compaction that came after a later write', () => {
    const builder = plain()
    const request = call.range('a', '', { revision: 2 })
    const read = builder.end(builder.begin('c1', request), createRejection('compacted'))
    builder.perform('c1', call.put('a', 'c1#2'))
    builder.execute(call.compact(3))
    expect(broken(builder)).toEqual(['rejection'])
    read.ended = 99
    expect(broken(builder)).toEqual([])
  })

  test('a missing key that existed throughout the operation', () => {
    const builder = plain()
    const keeping = builder.begin('c1', call.put('a', '', { ignoreValue: true }))
    builder.perform('c2', call.del('a'))
    builder.perform('c2', call.put('a', 'c2#2'))
    builder.end(keeping, createRejection('keyNotFound'))
    expect(broken(builder)).toEqual([])
    const late = call.put('a', '', { ignoreValue: true })
    builder.end(builder.begin('c1', late), createRejection('keyNotFound'))
    expect(broken(builder)).toEqual(['rejection'])
  })
})
