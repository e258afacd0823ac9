/** Tests retries, with fake members in virtual time. */

import { getEventListeners } from 'node:events'
import { describe, expect, test } from '@jest/globals'
import {
  createFakeMembers,
  flushPromises,
  neverAnswer,
} from '../../test/support/client/fake-members.js'
import { listenersMax } from '../../test/support/client/listeners-max.js'
import { expectFailure } from '../../test/support/outcome.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import { RpcError, Status } from '../wire/status.js'
import { computeAttemptTimeoutMs, mayRetry } from './retry.js'

const unavailable = () => {
  throw new RpcError(Status.UNAVAILABLE, 'the connection broke')
}

describe('a read', () => {
  test('uses the next member if the first is unavailable', async () => {
    const { client, members } = createFakeMembers(3)
    members[0]!.onRange = unavailable
    members[1]!.onRange = () => ({ kvs: [{ value: Buffer.from('b') }] })
    expect((await client.kv.get('k'))?.text()).toBe('b')
    expect(members.map((member) => member.ranges)).toEqual([1, 1, 0])
  })

  test('keeps using the member that has responded', async () => {
    const { client, members } = createFakeMembers(3)
    members[0]!.isUp = false
    for (let i = 0; i < 5; i++) await client.kv.get('k')
    expect(members.map((member) => member.ranges)).toEqual([0, 5, 0])
  })

  test('gives up on a silent member early enough to try another', async () => {
    const { client, clock, members } = createFakeMembers(3, { timeoutMs: 3_000 })
    members[0]!.onRange = neverAnswer
    const got = client.kv.get('k')
    await clock.run(999)
    expect(members[1]!.ranges).toBe(0)
    await clock.run(2)
    expect(await got).toBeNull()
    expect(members[1]!.ranges).toBe(1)
  })

  test('is not retried after a failure that every member would report', async () => {
    const { client, members } = createFakeMembers(2)
    members[0]!.onRange = () => {
      throw etcdErrors.compacted.error()
    }
    expect((await expectFailure(client.kv.get('k', { revision: 1 }))).code).toBe('compacted')
    expect(members[1]!.ranges).toBe(0)
  })

  test('is retried with increasing pauses until it times out', async () => {
    const { client, clock, first } = createFakeMembers(1, { timeoutMs: 5_000 })
    first.onRange = unavailable
    const got = expectFailure(client.kv.get('k'))
    await clock.run(5_001)
    expect(await got).toMatchObject({ code: 'unavailable', outcomeUnknown: false })
    expect(first.ranges).toBeGreaterThan(4)
    expect(first.ranges).toBeLessThan(12)
    expect(clock.timerCount).toBe(0)
  })

  test('that fails together with many others causes only one back-off', async () => {
    const { client, clock, first } = createFakeMembers(1)
    first.isUp = false
    const many = Array.from({ length: 100 }, () => client.kv.get('k'))
    await flushPromises()
    first.isUp = true
    await clock.run(60)
    expect(await Promise.all(many)).toHaveLength(100)
  })

  test('succeeds once a member is back', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members) member.isUp = false
    const got = client.kv.get('k')
    await clock.run(500)
    members[1]!.isUp = true
    await clock.run(2_000)
    expect(await got).toBeNull()
  })
})

describe('a write', () => {
  test('goes to the next member if it could not be sent to the first', async () => {
    const { client, members } = createFakeMembers(3)
    members[0]!.isUp = false
    await client.kv.put('k', 'v')
    expect(members.map((member) => member.puts)).toEqual([0, 1, 0])
  })

  test('is not retried once it has been sent, and its outcome is unknown', async () => {
    const { client, members } = createFakeMembers(3)
    members[0]!.onPut = unavailable
    const error = await expectFailure(client.kv.put('k', 'v'))
    expect(error).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    expect(error.etcd).toEqual({ status: Status.UNAVAILABLE, text: 'the connection broke' })
    expect(members.map((member) => member.puts)).toEqual([1, 0, 0])
  })

  test('may use its whole timeout, and then its outcome is unknown', async () => {
    const { client, clock, members } = createFakeMembers(3, { timeoutMs: 3_000 })
    members[0]!.onPut = neverAnswer
    const put = expectFailure(client.kv.put('k', 'v'))
    await clock.run(3_001)
    expect(await put).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    expect(members.map((member) => member.puts)).toEqual([1, 0, 0])
  })

  test('was certainly not applied if the server rejected it', async () => {
    const { client, first } = createFakeMembers(1)
    first.onPut = () => {
      throw etcdErrors.leaseNotFound.error()
    }
    expect(await expectFailure(client.kv.put('k', 'v'))).toMatchObject({
      code: 'lease-not-found',
      outcomeUnknown: false,
    })
  })

  test('may have been applied if the database is full', async () => {
    const { client, first } = createFakeMembers(1)
    first.onPut = () => {
      throw etcdErrors.noSpace.error()
    }
    expect(await expectFailure(client.kv.put('k', 'v'))).toMatchObject({
      code: 'no-space',
      message: expect.stringMatching(/quota.*memory.*revoke leases/),
      outcomeUnknown: true,
    })
  })

  test('avoids a member that has just failed', async () => {
    const { client, members } = createFakeMembers(2)
    members[0]!.onPut = unavailable
    await expectFailure(client.kv.put('k', 'v'))
    await client.kv.put('k', 'v')
    expect(members.map((member) => member.puts)).toEqual([1, 1])
  })
})

describe('aborting and closing', () => {
  test.each(['read', 'write'])(
    'an aborted %s fails with the abort reason as its cause',
    async (intent) => {
      const { client, first } = createFakeMembers(1)
      first.onRange = neverAnswer
      first.onPut = neverAnswer
      const abort = new AbortController()
      const options = { signal: abort.signal }
      const call = expectFailure(
        intent === 'read' ? client.kv.get('k', options) : client.kv.put('k', 'v', options),
      )
      await flushPromises()
      abort.abort(new Error('enough'))
      const { code, cause, outcomeUnknown } = await call
      expect({ code, outcomeUnknown }).toEqual({
        code: 'cancelled',
        outcomeUnknown: intent === 'write',
      })
      expect(cause).toEqual(new Error('enough'))
    },
  )

  test('many calls can share a signal without a leak warning', async () => {
    const { client } = createFakeMembers(1)
    const { signal } = new AbortController()
    await Promise.all(Array.from({ length: 20 }, () => client.kv.get('k', { signal })))
    expect(listenersMax(signal)).toBe(0)
    expect(getEventListeners(signal, 'abort')).toEqual([])
  })

  test('a call can be aborted during its back-off', async () => {
    const { client, clock, first } = createFakeMembers(1)
    first.isUp = false
    const abort = new AbortController()
    const got = expectFailure(client.kv.get('k', { signal: abort.signal }))
    await flushPromises()
    abort.abort()
    expect((await got).code).toBe('cancelled')
    expect(clock.timerCount).toBe(0)
  })

  test('close() makes waiting and sent calls fail, and leaves no timer', async () => {
    const { client, clock, members } = createFakeMembers(2)
    members[0]!.onPut = neverAnswer
    const sent = expectFailure(client.kv.put('k', 'v'))
    await flushPromises()
    members[0]!.isUp = false
    members[1]!.isUp = false
    const waiting = expectFailure(client.kv.get('k'))
    await flushPromises()
    client.close()
    expect(await sent).toMatchObject({ code: 'closed', outcomeUnknown: true })
    expect((await waiting).code).toBe('closed')
    expect(clock.timerCount).toBe(0)
  })
})

describe('retry rules', () => {
  const error = (code: Status, neverSent: boolean) => new RpcError(code, '', neverSent)

  test('only a read may be retried once it has been sent', () => {
    for (const code of Object.values(Status)) {
      expect(mayRetry(error(code, false), 'write')).toBe(false)
      const isEndpointFailure = code === Status.UNAVAILABLE || code === Status.DEADLINE_EXCEEDED
      expect(mayRetry(error(code, false), 'read')).toBe(isEndpointFailure)
      expect(mayRetry(error(code, true), 'write')).toBe(code !== Status.CANCELLED)
    }
  })

  test('only a read with several endpoints to choose from has a time limit per attempt', () => {
    expect(computeAttemptTimeoutMs('write', 6_000, 4_000, 3)).toBe(4_000)
    expect(computeAttemptTimeoutMs('read', 6_000, 4_000, 1)).toBe(4_000)
    expect(computeAttemptTimeoutMs('read', 6_000, 4_000, 3)).toBe(2_000)
    expect(computeAttemptTimeoutMs('read', 6_000, 1_000, 3)).toBe(1_000)
  })
})
