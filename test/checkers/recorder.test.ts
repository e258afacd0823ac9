/** The recorder numbers the starts and ends of calls, and classifies their errors. */

import { describe, expect, test } from '@jest/globals'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import {
  PutResponse,
  type RangeResponse,
  type RangeStreamResponse,
  TxnRequest,
} from '../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { createFakeMembers, flushPromises, neverAnswer } from '../support/client/fake-members.js'
import type { Call } from '../support/model/call.js'
import { latin1 } from '../support/model/history.js'
import { bytesOf, op, put, range, txn } from '../support/model/requests.js'
import { classifyError, intentOf, Recorder } from './recorder.js'

const PUT: Call = { kind: 'put', request: put('k', 'v') }
const GET: Call = { kind: 'range', request: range('k') }

/** Creates a recorder and a process whose client has `count` endpoints. */
function stage(count = 1) {
  const fakes = createFakeMembers(count, { timeoutMs: 1_000 })
  const recorder = new Recorder(() => fakes.clock.now())
  return { ...fakes, recorder, caller: { process: 'p', client: fakes.client } }
}

/** Returns the outcome of a call if the member responds with this error. */
async function outcome(call: Call, error: Error) {
  const { recorder, caller, first, clock } = stage()
  const reject = () => {
    throw error
  }
  first.onPut = reject
  first.onRange = reject
  const done = recorder.perform(caller, call)
  await clock.run(2_000)
  return (await done).answer
}

describe('an operation', () => {
  test('keeps the whole response', async () => {
    const { recorder, caller, first } = stage()
    first.onPut = () => ({ header: { revision: 7, memberId: 3n } })
    const { answer } = await recorder.perform(caller, PUT)
    expect(answer).toEqual({
      kind: 'ok',
      response: PutResponse.create({ header: { revision: 7, memberId: 3n } }),
    })
  })

  test('has a position for its start and its end', async () => {
    const { recorder, caller, first, clock } = stage()
    let answerFirst = () => {}
    first.onPut = () =>
      new Promise((resolve) => {
        answerFirst = () => resolve({})
      })
    const slow = recorder.perform(caller, PUT)
    await flushPromises()
    await clock.run(10)
    await recorder.perform(caller, GET)
    const [under] = recorder.operations
    expect(under).toMatchObject({ began: 0, ended: Number.POSITIVE_INFINITY, endedMs: undefined })
    expect(under!.answer).toBeUndefined()
    answerFirst()
    await slow
    expect(recorder.operations).toMatchObject([
      { id: 0, process: 'p', began: 0, ended: 3, beganMs: 0, endedMs: 10 },
      { id: 1, process: 'p', began: 1, ended: 2, beganMs: 10, endedMs: 10 },
    ])
    expect(recorder.nextMoment()).toEqual({ at: 4, ms: 10 })
  })

  test('has no end position if its outcome is unknown', async () => {
    const { recorder, caller, first, clock } = stage()
    first.onPut = neverAnswer
    const done = recorder.perform(caller, PUT)
    await clock.run(1_000)
    expect(await done).toMatchObject({
      ended: Number.POSITIVE_INFINITY,
      endedMs: 1_000,
      answer: { kind: 'unknown', reason: 'outcome-unknown' },
    })
  })
})

describe('a write', () => {
  test.each(['compacted', 'leaseNotFound', 'keyNotFound', 'requestTooLarge'] as const)(
    'with the error %s is rejected',
    async (name) => {
      expect(await outcome(PUT, etcdErrors[name].error())).toEqual({
        kind: 'rejected',
        error: name,
      })
    },
  )

  test.each(['noSpace', 'corrupt', 'leaderChanged', 'timeout', 'stopped'] as const)(
    'with the error %s has an unknown outcome',
    async (name) => {
      expect(await outcome(PUT, etcdErrors[name].error())).toEqual({
        kind: 'unknown',
        reason: name,
      })
    },
  )

  test('has an unknown outcome if its connection breaks', async () => {
    const error = new RpcError(Status.UNAVAILABLE, 'the connection broke')
    expect(await outcome(PUT, error)).toEqual({ kind: 'unknown', reason: 'outcome-unknown' })
  })

  test('has an unknown outcome after an internal server error', async () => {
    const answer = await outcome(PUT, new RpcError(Status.INTERNAL, 'oops'))
    expect(answer).toEqual({ kind: 'unknown', reason: 'internal' })
  })

  test.each(['requestTooManyRequests', 'noLeader'] as const)(
    'that was rejected with %s was not executed',
    async (name) => {
      expect(await outcome(PUT, etcdErrors[name].error())).toEqual({ kind: 'failed', reason: name })
    },
  )

  test('without a reachable member was not executed', async () => {
    const { recorder, caller, first, clock } = stage()
    first.isUp = false
    const done = recorder.perform(caller, PUT)
    await clock.run(2_000)
    expect((await done).answer.kind).toBe('failed')
  })

  test('that was cancelled in flight has an unknown outcome', async () => {
    const { recorder, caller, first } = stage()
    first.onPut = neverAnswer
    const controller = new AbortController()
    const done = recorder.perform(caller, PUT, { signal: controller.signal })
    await flushPromises()
    controller.abort()
    expect((await done).answer).toEqual({ kind: 'unknown', reason: 'cancelled' })
  })

  test('that was in flight when the client was closed has an unknown outcome', async () => {
    const { recorder, caller, first, client } = stage()
    first.onPut = neverAnswer
    const done = recorder.perform(caller, PUT)
    await flushPromises()
    client.close()
    expect((await done).answer.kind).toBe('unknown')
    expect((await recorder.perform(caller, PUT)).answer).toEqual({
      kind: 'failed',
      reason: 'closed',
    })
  })

  test('is not retried if it fails in flight', async () => {
    const { recorder, caller, members, clock } = stage(3)
    for (const member of members)
      member.onPut = () => {
        throw new RpcError(Status.UNAVAILABLE, 'the connection broke')
      }
    const done = recorder.perform(caller, PUT)
    await clock.run(2_000)
    await done
    expect(members.reduce((sum, { puts }) => sum + puts, 0)).toBe(1)
  })
})

describe('a read', () => {
  test.each(['compacted', 'futureRev', 'emptyKey'] as const)(
    'with the error %s is rejected',
    async (name) => {
      expect(await outcome(GET, etcdErrors[name].error())).toEqual({
        kind: 'rejected',
        error: name,
      })
    },
  )

  test.each(['noLeader', 'corrupt', 'notSupportedForLearner', 'timeout'] as const)(
    'with the error %s has failed',
    async (name) => {
      expect(await outcome(GET, etcdErrors[name].error())).toEqual({ kind: 'failed', reason: name })
    },
  )

  test('is retried by the client on another member', async () => {
    const { recorder, caller, members } = stage(3)
    members[0]!.onRange = () => {
      throw etcdErrors.noLeader.error()
    }
    members[1]!.onRange = () => ({ header: { revision: 9 } })
    const { answer } = await recorder.perform(caller, GET)
    expect(answer).toMatchObject({ kind: 'ok', response: { header: { revision: 9 } } })
  })
})

describe('a streamed range', () => {
  const pieces = async (...last: Init<RangeStreamResponse>[]) => {
    const { recorder, caller, first } = stage()
    first.onRangeStream = (stream) => {
      stream.send({ rangeResponse: { kvs: [{ key: bytesOf('a') }] } })
      for (const each of last) stream.send(each)
      stream.end()
    }
    return recorder.perform(caller, GET, { streamed: true })
  }

  test('is recorded as a plain range', async () => {
    const header = { revision: 9 }
    const { answer } = await pieces({
      rangeResponse: { header, kvs: [{ key: bytesOf('b') }], count: 2 },
    })
    const { header: recorded, kvs, count } = (answer as { response: RangeResponse }).response
    expect([recorded?.revision, kvs.map(({ key }) => latin1(key)), count]).toEqual([
      9,
      ['a', 'b'],
      2,
    ])
  })

  test('fails the run if it ends without its last part', async () => {
    await expect(pieces()).rejects.toThrow(/without its last part/)
  })

  test('has failed or is rejected if it ends with an error', async () => {
    const { recorder, caller, first } = stage()
    for (const name of ['compacted', 'noLeader'] as const) {
      first.onRangeStream = (stream) => stream.fail(etcdErrors[name].error())
      await recorder.perform(caller, GET, { streamed: true })
    }
    const answers = recorder.operations.map(({ answer }) => answer)
    expect(answers).toEqual([
      { kind: 'rejected', error: 'compacted' },
      { kind: 'failed', reason: 'noLeader' },
    ])
  })
})

test('a transaction is a read if no branch writes, including nested ones', () => {
  const inner = (...ops: Parameters<typeof txn>[1][number][]) => op.txn([], [], ops)
  const call = (...ops: Parameters<typeof txn>[1][number][]): Call => ({
    kind: 'txn',
    request: txn([], ops),
  })
  expect(intentOf(call(op.range('k'), inner(op.range('k'))))).toBe('read')
  expect(intentOf(call(op.range('k'), inner(op.put('k', 'v'))))).toBe('write')
  expect(intentOf(call(op.del('k')))).toBe('write')
  expect(intentOf({ kind: 'txn', request: TxnRequest.create() })).toBe('read')
})

test('a call that the client rejects without sending it has failed', async () => {
  const { client } = stage()
  client.close()
  const error = await client.kv.put('k', 'v').catch((thrown) => thrown)
  expect(classifyError(error, 'write')).toEqual({ kind: 'failed', reason: 'closed' })
})
