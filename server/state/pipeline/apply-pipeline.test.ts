/** Tests how a session's batches of writes are applied. */

import { describe, expect, test } from '@jest/globals'
import { encodeBytes } from '../../../client/wire/codec.js'
import { answerTooLarge } from '../../../client/wire/etcd-errors.js'
import { Command } from '../../../client/wire/generated/command.js'
import { PipelineCall } from '../../../client/wire/generated/pipeline.js'
import {
  AlarmAction,
  AlarmType,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from '../../../client/wire/generated/rpc.js'
import { Status } from '../../../client/wire/status.js'
import fc from '../../../test/support/fast-check.js'
import { compare, del, op, put, range, txn } from '../../../test/support/model/requests.js'
import { MachineBed } from '../../../test/support/state/machine-bed.js'
import { SessionBed } from '../../../test/support/state/session-bed.js'
import {
  SESSION_ANSWERS_BYTES_MAX,
  SESSION_ANSWERS_MAX,
  SESSION_REFUSALS_MAX,
} from '../../config/limits.js'
import { sessionErrors } from './pipeline-answer.js'

async function session(): Promise<SessionBed> {
  return SessionBed.granted(await MachineBed.founded(3))
}

/** The live keys with their values. */
function content({ bed }: SessionBed): Record<string, string> {
  const { kvs } = bed.machine.store.range({ from: '', to: undefined }, {})
  return Object.fromEntries(kvs.map(({ key, value }) => [key, Buffer.from(value).toString()]))
}

describe('batch', () => {
  test('applies calls in order, each with its own revision and response', async () => {
    const client = await session()
    const answers = client.send(
      { put: put('a', '1') },
      { put: put('a', '2', { prevKv: true }) },
      { deleteRange: del('a', 'b', { prevKv: true }) },
      { txn: txn([compare('a', { version: 0 })], [op.put('b', '1'), op.range('b')]) },
      { leaseGrant: { ID: 9n, TTL: 30 } },
      { compaction: { revision: 3, physical: false } },
      { leaseRevoke: { ID: 9n } },
    )
    expect(answers.map(({ revision }) => revision)).toEqual([2, 3, 4, 5, 5, 5, 5])
    const [, second, deletion, branch, grant] = answers
    expect(second?.put).toMatchObject({ header: undefined, prevKv: { version: 1 } })
    expect(deletion?.deleteRange).toMatchObject({ deleted: 1, prevKvs: [{ modRevision: 3 }] })
    expect(branch?.txn?.succeeded).toBe(true)
    expect(branch?.txn?.responses[1]?.responseRange?.count).toBe(1)
    expect(grant?.leaseGrant).toEqual({ header: undefined, ID: 9n, TTL: 30, error: '' })
    expect(answers.map(({ error }) => error)).toEqual(Array(7).fill(undefined))
    expect(client.bed.machine.store.compactRevision).toBe(3)
  })

  test('keeps its first answers if it is retried', async () => {
    const client = await session()
    const calls = [{ put: put('a', '1') }, { put: put('a', '2', { prevKv: true }) }]
    const answers = client.send(...calls)
    const { revision } = client.bed.machine.store
    client.batch(calls, { first: 1 })
    expect(client.bed.machine.store.revision).toBe(revision)
    expect([client.answer(1), client.answer(2)]).toEqual(answers)
  })

  test('skips calls that have already been applied', async () => {
    const client = await session()
    client.send({ put: put('a', '1') }, { put: put('b', '1') })
    client.batch([{ put: put('b', 'x') }, { put: put('c', '1') }, { put: put('d', '1') }], {
      first: 2,
    })
    expect(content(client)).toEqual({ a: '1', b: '1', c: '1', d: '1' })
    expect(client.view?.applied).toBe(4)
  })

  test('is skipped if there is a gap in the sequence numbers before it', async () => {
    const client = await session()
    client.batch([{ put: put('a', '1') }], { first: 2 })
    expect(content(client)).toEqual({})
    expect([client.view?.applied, client.records]).toEqual([0, 0])
    client.send({ put: put('a', '1') })
    client.batch([{ put: put('b', '1') }], { first: 3, acknowledged: 1 })
    expect(content(client)).toEqual({ a: '1' })
    expect(client.view).toMatchObject({ applied: 1, acknowledged: 1 })
  })

  test('is rejected if its lease has been revoked, even if a new lease has the same id', async () => {
    const client = await session()
    const { grantedIndex } = client.view!
    client.send({ put: put('a', '1') })
    client.bed.ok({ leaseRevoke: { ID: client.id } })
    const late = () => client.batch([{ put: put('b', '1') }], { grantedIndex, first: 2 }).result
    expect(late()).toMatchObject({ ok: false, error: { code: Status.NOT_FOUND } })
    client.bed.ok({ leaseGrant: { ID: client.id, TTL: 60 } })
    expect(late()).toMatchObject({ ok: false, error: { code: Status.NOT_FOUND } })
    expect(content(client)).toEqual({ a: '1' })
    expect(client.view).toMatchObject({ applied: 0, answerCount: 0 })
  })
})

describe('call', () => {
  test('uses up its sequence number and gets an answer even if it is rejected', async () => {
    const client = await session()
    const answers = client.send(
      { put: put('a', '1') },
      { put: put('b', '1', { lease: 99n }) },
      { put: put('c', '1') },
    )
    expect(answers[1]).toMatchObject({ revision: 2, error: { status: Status.NOT_FOUND } })
    expect(content(client)).toEqual({ a: '1', c: '1' })
    client.bed.ok({ leaseGrant: { ID: 99n, TTL: 60 } })
    client.batch([{ put: put('b', '1', { lease: 99n }) }], { first: 2 })
    expect(content(client)).toEqual({ a: '1', c: '1' })
  })

  test('is rejected if it is invalid, even if request validation has missed the error', async () => {
    const client = await session()
    const twice: TxnRequest = txn([], [op.put('a', '1'), op.put('a', '2')])
    expect(client.rejected({ put: put('', 'v') })).toBe('emptyKey')
    expect(client.rejected({ deleteRange: del('', '\0') })).toBe('emptyKey')
    expect(client.rejected({ txn: twice })).toBe('duplicateKey')
    expect(client.rejected({ leaseGrant: { ID: 0n, TTL: 5 } })).toBe('leaseNotFound')
    expect(client.rejected({ leaseGrant: { ID: 7n, TTL: 5 } })).toBe('leaseExist')
    expect(client.rejected({ leaseRevoke: { ID: 8n } })).toBe('leaseNotFound')
    expect(client.rejected({ compaction: { revision: 9, physical: false } })).toBe('futureRev')
    expect(client.bed.machine.store.revision).toBe(1)
  })

  test('can be a transaction with more operations than this member accepts from clients', async () => {
    const client = await session()
    const many = Array.from({ length: 300 }, (_, i) => op.put(`k${i}`, ''))
    expect(client.send({ txn: txn([], many) })[0]?.txn?.responses).toHaveLength(300)
  })

  test('is rejected if its bytes are invalid or its sequence number is wrong', async () => {
    const client = await session()
    const text = sessionErrors.invalidCall.text
    // An incomplete field tag, and a put without its length.
    expect(client.rejected(Uint8Array.of(255))).toBe(text)
    expect(client.rejected(Uint8Array.of(90, 200))).toBe(text)
    expect(client.rejected({})).toBe(text)
    expect(client.rejected({ sequence: 9, put: put('a', '1') })).toBe(text)
    expect(client.send({ sequence: 5, put: put('a', '1') })[0]?.put).toBeDefined()
    expect(client.view?.applied).toBe(5)
  })

  test('gets an answer whatever its bytes are, and the next call is applied', async () => {
    const valid = [
      { put: put('a', '1', { prevKv: true }) },
      { txn: txn([compare('a', { version: 0 })], [op.put('b', '1'), op.range('a')]) },
      { deleteRange: del('a', '\0') },
      { leaseGrant: { ID: -1n, TTL: -5 } },
      { refusal: { status: 3, text: 'no' } },
    ].map((call) => encodeBytes(PipelineCall, call))
    const damaged = fc
      .tuple(fc.constantFrom(...valid), fc.nat(), fc.nat(255))
      .map(([bytes, at, byte]) =>
        Uint8Array.from(bytes).fill(byte, at % bytes.length, (at % bytes.length) + 1),
      )
    const calls = fc.array(fc.oneof(fc.uint8Array(), damaged), { minLength: 1, maxLength: 20 })
    const client = await session()
    const replica = await session()
    await fc.assert(
      fc.property(calls, (calls) => {
        const before = client.view!.applied
        const options = { acknowledged: before }
        expect(client.batch(calls, options).result.ok).toBe(true)
        replica.batch(calls, options)
        expect(client.view?.applied).toBe(before + calls.length)
      }),
    )
    expect(await client.bed.machine.fingerprint()).toBe(await replica.bed.machine.fingerprint())
  })

  test('is rejected if it is a read with a sequence number', async () => {
    const client = await session()
    const text = sessionErrors.numberedRead.text
    expect(client.rejected({ range: range('a') })).toBe(text)
    expect(client.rejected({ txn: txn([], [op.range('a')]) })).toBe(text)
    // As clients of 0.6 send it.
    expect(client.send({ txn: txn([], [op.txn([], [op.range('a')])]) })[0]?.txn).toBeDefined()
  })

  test('returns an error from the proposer unchanged', async () => {
    const client = await session()
    const refusal = { status: Status.RESOURCE_EXHAUSTED, text: 'no room here' }
    expect(client.send({ refusal })[0]).toMatchObject({ revision: 1, error: refusal })
  })

  test('can be a transaction that is nested 500 levels deep, but no deeper', async () => {
    const nested = (levels: number): TxnRequest => {
      let request = txn([], [op.put('deep', '')])
      for (let i = 1; i < levels; i++)
        request = txn([], [{ ...op.put('', ''), requestPut: undefined, requestTxn: request }])
      return request
    }
    const client = await session()
    client.batch([{ txn: nested(500) }])
    expect(content(client)).toEqual({ deep: '' })
    expect(client.rejected({ txn: nested(502) })).toBe(sessionErrors.invalidCall.text)
  })
})

describe('alarms', () => {
  const raise = (client: SessionBed, alarm: AlarmType) =>
    client.bed.ok({ alarm: { action: AlarmAction.ACTIVATE, memberID: 1n, alarm } })

  test('NOSPACE blocks calls that need space, and CORRUPT all writes, but each call gets an answer', async () => {
    const client = await session()
    raise(client, AlarmType.NOSPACE)
    expect(client.rejected({ put: put('a', '1') })).toBe('noSpace')
    expect(client.rejected({ leaseGrant: { ID: 9n, TTL: 5 } })).toBe('noSpace')
    expect(client.send({ deleteRange: del('a') })[0]?.deleteRange).toBeDefined()
    raise(client, AlarmType.CORRUPT)
    expect(client.rejected({ deleteRange: del('a') })).toBe('corrupt')
    expect(client.view?.applied).toBe(4)
  })

  test('a member over its quota requests an alarm, but its answers do not change', async () => {
    const bed = await MachineBed.founded(3, { quotaBytes: 1 })
    bed.apply({ leaseGrant: { ID: 7n, TTL: 60 } })
    const client = new SessionBed(bed)
    const { raiseNoSpace, result } = client.batch([{ put: put('a', '1') }])
    expect([raiseNoSpace, result.ok]).toEqual([true, true])
    expect(client.answer(1).put).toBeDefined()
    const retried = client.batch([{ put: put('a', '1') }], { first: 1 })
    const deletion = client.batch([{ deleteRange: del('a') }])
    expect([retried.raiseNoSpace, deletion.raiseNoSpace]).toEqual([false, false])
  })
})

describe('limits', () => {
  const call = encodeBytes(PipelineCall, { put: put('a', '1') })

  test('if a session keeps too many answers, its next calls are rejected, and later ones have to wait', async () => {
    const client = await session()
    client.batch(Array(SESSION_ANSWERS_MAX).fill(call))
    const { revision } = client.bed.machine.store
    client.batch(Array(SESSION_REFUSALS_MAX + 5).fill(call))
    expect(client.bed.machine.store.revision).toBe(revision)
    expect(client.answer(SESSION_ANSWERS_MAX).put).toBeDefined()
    const last = SESSION_ANSWERS_MAX + SESSION_REFUSALS_MAX
    expect(client.answer(last).error?.text).toBe('etcdserver: too many requests')
    expect(client.view?.applied).toBe(last)
    client.batch([call], { acknowledged: last })
    expect(client.answer(last + 1).put).toBeDefined()
    expect(client.view).toMatchObject({ answerCount: 1, applied: last + 1 })
  })

  test('if the kept answers are too large, calls wait until the client acknowledges some', async () => {
    const client = await session()
    const value = 'v'.repeat(1 << 20)
    const get = { txn: txn([], [op.put('b', '1'), op.range('a', 'b')]) }
    client.send({ put: put('a', value) })
    const count = Math.ceil(SESSION_ANSWERS_BYTES_MAX / (1 << 20))
    let waits = 0
    const observer = { applied: () => {}, lost: () => {}, waiting: () => waits++ }
    client.bed.machine.sessions.observe(client.id, observer)
    client.batch(Array(count).fill(get))
    expect([client.view?.applied, waits]).toEqual([count + 1, 0])
    client.batch([get, get])
    expect([client.view?.applied, waits]).toEqual([count + 1, 1])
    client.batch([get], { acknowledged: 3 })
    expect(client.answer(count + 2).txn).toBeDefined()
  })

  test('if an answer is too large, the call is applied, but an error replaces its answer', async () => {
    const client = await session()
    client.send({ put: put('a', 'v'.repeat(1 << 20)) })
    const reads = Array(17).fill(op.range('a'))
    expect(client.rejected({ txn: txn([], [op.put('b', '1'), ...reads]) })).toBe(
      answerTooLarge.text,
    )
    expect(content(client)).toHaveProperty('b', '1')
  })
})

describe('steps', () => {
  const newest = { sortOrder: SortOrder.DESCEND, sortTarget: SortTarget.CREATE, limit: 1 }

  /** Applies copies of a transaction in one batch. Returns the most that ran in one step. */
  function countTxnsPerStep(client: SessionBed, request: TxnRequest, count = 20): number {
    const { bed, id: session } = client
    const { applied, grantedIndex } = client.view!
    const calls = Array(count).fill(encodeBytes(PipelineCall, { txn: request }))
    const pipeline = { session, grantedIndex, first: applied + 1, calls }
    const steps = bed.machine.applySteps(bed.entry(encodeBytes(Command, { pipeline })))
    let most = 0
    for (let isDone = false; !isDone;) {
      const before = client.view!.applied
      isDone = steps.next().done!
      most = Math.max(most, client.view!.applied - before)
    }
    expect(client.view!.applied).toBe(applied + count)
    return most
  }

  test.each([
    ['sort keys', txn([], [op.put('x', ''), op.range('k', 'l', newest)])],
    [
      'compare keys',
      txn([compare('k', { rangeEnd: Buffer.from('l'), result: 1 })], [op.put('x', '')]),
    ],
  ])('transactions that %s share the budget of a step', async (_, request) => {
    const client = SessionBed.granted(await MachineBed.founded(3, { sliceRecords: 100 }))
    expect(countTxnsPerStep(client, request)).toBe(20)
    for (let i = 0; i < 40; i++) client.bed.ok({ put: put(`k${i}`, '') })
    expect(countTxnsPerStep(client, request)).toBeLessThanOrEqual(3)
  })

  test('deleted keys use the budget of a step only in reads from before their deletion', async () => {
    const client = SessionBed.granted(await MachineBed.founded(3, { sliceRecords: 100 }))
    for (let i = 0; i < 40; i++) client.bed.ok({ put: put(`k${i}`, '') })
    client.bed.ok({ deleteRange: del('k', 'l') })
    const readAt = (revision: number) =>
      txn([], [op.put('x', ''), op.range('k', 'l', { revision })])
    expect(countTxnsPerStep(client, readAt(0))).toBe(20)
    expect(countTxnsPerStep(client, readAt(2))).toBeLessThanOrEqual(3)
  })

  test('the first half of a hundred transactions is answered before the rest runs', async () => {
    expect(countTxnsPerStep(await session(), txn([], [op.put('x', '')]), 100)).toBe(50)
  })

  test('a transaction with many operations is answered before the next one runs', async () => {
    const puts = Array.from({ length: 30 }, (_, i) => op.put(`k${i}`, ''))
    expect(countTxnsPerStep(await session(), txn([], puts), 3)).toBe(1)
  })
})
