/** Tests pipelined calls whose stream breaks or is silent, or that are aborted, in virtual time. */

import { getEventListeners } from 'node:events'
import { describe, expect, test } from '@jest/globals'
import { flushPromises } from '../../test/support/client/fake-members.js'
import { createFakePipeline } from '../../test/support/client/fake-pipeline.js'
import { expectFailure } from '../../test/support/outcome.js'
import { channelClosed } from '../host/calls/failure.js'
import { RpcError, Status } from '../wire/status.js'
import { RESPONSE_TIMEOUT_MS_MAX, RESPONSE_TIMEOUT_MS_MIN } from './response-timeout.js'

const numbers = (count: number) => Array.from({ length: count }, (_, i) => i)

/** Creates a client with a session. The first member then applies calls without responding. */
async function withMute(count = 2, options = {}) {
  const sim = createFakePipeline(count, { timeoutMs: 30_000, ...options })
  await sim.client.kv.put('first', '')
  sim.first.behavior = 'mute'
  return sim
}

describe('a stream that breaks', () => {
  test('has its calls sent to another member, which does not apply them twice', async () => {
    const { client, clock, cluster, first, members } = await withMute()
    const puts = numbers(5).map((i) => client.kv.put(`k${i}`, ''))
    await clock.run(10)
    expect(cluster.applied).toHaveLength(6)
    first.breakStreams()
    await Promise.all(puts)
    expect(members[1]!.stream.calls.map(({ sequence }) => sequence)).toEqual([2, 3, 4, 5, 6])
    expect(cluster.applied).toHaveLength(6)
    expect((await client.kv.put('next', '')).revision).toBe(8)
  })

  test('is replaced by one with the same session', async () => {
    const { client, cluster, first, members } = await withMute()
    const put = client.kv.put('a', '1')
    first.breakStreams()
    await put
    expect(members[1]!.stream.session).toBe(first.stream.session)
    expect(cluster.leases.size).toBe(1)
  })

  test('does not change the order of sent and unsent calls', async () => {
    const { client, clock, cluster, first } = await withMute()
    first.behavior = 'deaf'
    const before = numbers(3).map((i) => client.kv.put(`before${i}`, ''))
    await clock.run(10)
    first.breakStreams()
    const after = numbers(3).map((i) => client.kv.put(`after${i}`, ''))
    await Promise.all([...before, ...after])
    expect(cluster.applied.slice(1)).toEqual([
      ...numbers(3).map((i) => `put before${i}=`),
      ...numbers(3).map((i) => `put after${i}=`),
    ])
  })

  test('is replaced by one that carries no calls before the server has accepted it', async () => {
    const { client, clock, first, members } = await withMute()
    members[1]!.behavior = 'deaf'
    first.breakStreams()
    // The call would be sent at the end of this turn, when there is already another stream.
    const put = client.kv.put('a', '1')
    await flushPromises()
    expect(members[1]!.stream.calls).toEqual([])
    first.behavior = 'answers'
    await clock.run(RESPONSE_TIMEOUT_MS_MIN + 100)
    await put
  })

  test('is reopened if the server rejected its first message', async () => {
    const { client, first, members } = createFakePipeline(2)
    first.rejectHello = () => new RpcError(Status.UNAVAILABLE, 'etcdserver: not ready')
    await client.kv.put('a', '1')
    expect(members[1]!.streams).toHaveLength(2)
  })

  test('keeps calls waiting until they time out; unsent calls have no effect', async () => {
    const { client, clock, cluster, first } = createFakePipeline(1, { timeoutMs: 3_000 })
    first.isUp = false
    const put = expectFailure(client.kv.put('a', '1'))
    const later = client.kv.put('b', '2', { timeoutMs: 6_000 })
    await clock.run(3_001)
    expect(await put).toMatchObject({ code: 'unavailable', outcomeUnknown: false })
    first.isUp = true
    await clock.run(2_500)
    await later
    expect(cluster.applied).toEqual(['put b=2'])
  })

  test('because its connection is closed does not make calls fail with cancelled', async () => {
    const { client, clock, first } = await withMute(1)
    first.behavior = 'deaf'
    first.breakStreams(channelClosed(false))
    await clock.run(10)
    const put = expectFailure(client.kv.put('a', '1', { timeoutMs: 1_000 }))
    await clock.run(1_001)
    expect(await put).toMatchObject({ code: 'unavailable', outcomeUnknown: false })
  })

  test('is replaced if the server sends a response that belongs to no call', async () => {
    const { client, first, members } = createFakePipeline(2)
    await client.kv.put('a', '1')
    first.stream.stream.send({ answers: [new Uint8Array(0)] })
    await client.kv.put('b', '2')
    expect(members[1]!.stream.calls).toHaveLength(1)
  })

  test('is replaced if its member lacks writes that have already succeeded', async () => {
    const { client, clock, cluster, first, members } = createFakePipeline(2)
    await client.kv.put('a', '1')
    await client.kv.put('b', '2')
    first.breakStreams()
    members[1]!.applied = () => 1
    const put = client.kv.put('c', '3')
    await clock.run(100)
    await put
    expect(members[1]!.streams.flatMap(({ calls }) => calls)).toEqual([])
    expect(members[1]!.streams.length).toBeGreaterThan(0)
    expect(cluster.applied).toEqual(['put a=1', 'put b=2', 'put c=3'])
  })
})

describe('a long queue', () => {
  test('is checked once for several timeouts', async () => {
    const { client, clock } = await withMute(1)
    const long = numbers(20_000).map((i) => client.kv.put(`k${i}`, '').catch(() => undefined))
    /** The times at which calls have timed out. */
    const times = new Set<number>()
    const short = []
    for (let i = 0; i < 15; i++) {
      const get = expectFailure(client.kv.get('a', { timeoutMs: 1 }))
      short.push(get.then(() => times.add(clock.now())))
      await clock.run(1)
    }
    await clock.run(50)
    await Promise.all(short)
    expect(times.size).toBeLessThan(4)
    client.close()
    await Promise.all(long)
  })
})

describe('a stream that gets no responses', () => {
  test('is replaced, and nothing is applied twice', async () => {
    const { client, clock, cluster, members } = await withMute()
    const put = client.kv.put('a', '1')
    await clock.run(RESPONSE_TIMEOUT_MS_MIN - 10)
    expect(members[1]!.streams).toHaveLength(0)
    await clock.run(20)
    await put
    expect(cluster.applied).toEqual(['put first=', 'put a=1'])
  })

  test('is also replaced if the server has not accepted it yet', async () => {
    const { client, clock, first, members } = createFakePipeline(2)
    first.behavior = 'deaf'
    const put = client.kv.put('a', '1')
    await clock.run(RESPONSE_TIMEOUT_MS_MIN + 10)
    await put
    expect(members[1]!.stream.calls).toHaveLength(1)
  })

  test('makes calls fail with no-leader if that is what its member reports', async () => {
    const { client, clock, members } = createFakePipeline(3, { timeoutMs: 5_000 })
    for (const member of members) member.isUp = false
    // Its status reports no leader.
    Object.assign(members[1]!, { isUp: true, behavior: 'deaf' })
    const calls = [client.kv.get('a'), client.kv.put('a', '1')].map(expectFailure)
    await clock.run(5_100)
    for (const error of await Promise.all(calls))
      expect(error).toMatchObject({ code: 'no-leader', outcomeUnknown: false })
  })

  test('is kept while no call is pending', async () => {
    const { client, clock, first, members } = await withMute()
    first.behavior = 'answers'
    await client.kv.put('a', '1')
    await clock.run(60_000)
    for (let i = 0; i < 5; i++) {
      await clock.run(RESPONSE_TIMEOUT_MS_MIN - 500)
      await client.kv.put('a', `${i}`)
    }
    expect(first.streams).toHaveLength(2)
    expect(members[1]!.streams).toHaveLength(0)
  })

  test('is not replaced sooner after an idle period', async () => {
    const { client, clock, first, members } = await withMute()
    await clock.run(60_000)
    const put = client.kv.put('a', '1')
    await clock.run(RESPONSE_TIMEOUT_MS_MIN - 500)
    first.sendWithheld()
    await put
    expect(members[1]!.streams).toHaveLength(0)
  })

  test('is replaced after the shortest time limit if earlier calls had responses', async () => {
    const { client, clock, members } = await withMute(2)
    for (const member of members) member.behavior = 'deaf'
    const put = client.kv.put('a', '1')
    await clock.run(3 * RESPONSE_TIMEOUT_MS_MIN)
    for (const member of members) member.behavior = 'answers'
    await clock.run(2 * RESPONSE_TIMEOUT_MS_MAX)
    await put
    for (const member of members) member.behavior = 'mute'
    const count = () => members.reduce((sum, { streams }) => sum + streams.length, 0)
    const before = count()
    const next = client.kv.put('b', '2')
    await clock.run(RESPONSE_TIMEOUT_MS_MIN + 100)
    expect(count()).toBe(before + 1)
    for (const member of members) member.behavior = 'answers'
    await clock.run(2 * RESPONSE_TIMEOUT_MS_MAX)
    await next
  })

  test('is replaced less and less often while no member responds', async () => {
    const { client, clock, members } = await withMute(3, { timeoutMs: 60_000 })
    for (const member of members) member.behavior = 'deaf'
    const put = client.kv.put('a', '1')
    const opened: number[] = []
    for (let ms = 0; ms < 28_000; ms += 100) {
      const count = members.reduce((sum, { streams }) => sum + streams.length, 0)
      await clock.run(100)
      const now = members.reduce((sum, { streams }) => sum + streams.length, 0)
      if (now > count) opened.push(clock.now())
    }
    const pauses = opened.slice(1).map((at, i) => at - opened[i]!)
    expect(opened[0]).toBeLessThanOrEqual(RESPONSE_TIMEOUT_MS_MIN + 100)
    expect(pauses.every((pause) => pause <= RESPONSE_TIMEOUT_MS_MAX + 100)).toBe(true)
    expect(pauses[0]).toBeGreaterThanOrEqual(2 * RESPONSE_TIMEOUT_MS_MIN - 100)
    expect(opened.length).toBeLessThan(6)
    for (const member of members) member.behavior = 'answers'
    await clock.run(RESPONSE_TIMEOUT_MS_MAX)
    await put
  })
})

describe('a call that is aborted or times out', () => {
  test('has an unknown outcome and keeps its sequence number if it is a sent write', async () => {
    const { client, clock, cluster, first, members } = await withMute()
    const put = expectFailure(client.kv.put('a', '1', { timeoutMs: 500 }))
    await clock.run(501)
    expect(await put).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    first.breakStreams()
    await client.kv.put('b', '2')
    expect(members[1]!.stream.calls.map(({ sequence }) => sequence)).toEqual([2, 3])
    expect(cluster.applied.slice(1)).toEqual(['put a=1', 'put b=2'])
  })

  test('is removed if it is an unsent write, which has no sequence number', async () => {
    const { client, clock, cluster, first } = await withMute(1)
    first.window = { callsMax: 1, bytesMax: 1_000 }
    first.breakStreams()
    const one = client.kv.put('one', '')
    await clock.run(100)
    const two = expectFailure(client.kv.put('two', '', { timeoutMs: 500 }))
    const three = client.kv.put('three', '')
    await clock.run(501)
    expect(await two).toMatchObject({ code: 'deadline-exceeded', outcomeUnknown: false })
    first.sendWithheld()
    await Promise.all([one, three])
    expect(cluster.applied.slice(1)).toEqual(['put one=', 'put three='])
  })

  test('is not sent again if it is a read', async () => {
    const { client, clock, first, members } = await withMute()
    const get = expectFailure(client.kv.get('a', { timeoutMs: 500 }))
    const other = client.kv.get('b')
    await clock.run(501)
    expect((await get).code).toBe('deadline-exceeded')
    first.breakStreams()
    await other
    expect(members[1]!.stream.calls.map(({ range }) => Buffer.from(range!.key).toString())).toEqual(
      ['b'],
    )
  })

  test('does not cause a new stream to be opened if no other call is pending', async () => {
    const { client, clock, first, members } = await withMute()
    const get = expectFailure(client.kv.get('a', { timeoutMs: 500 }))
    await clock.run(501)
    await get
    first.breakStreams()
    await clock.run(10_000)
    expect(members[1]!.streams).toHaveLength(0)
  })

  test('fails at its own deadline', async () => {
    const { client, clock } = await withMute()
    const ended: number[] = []
    const times = [700, 100, 400, 900, 300]
    const gets = times.map((timeoutMs) =>
      expectFailure(client.kv.get('a', { timeoutMs })).then(() => ended.push(clock.now())),
    )
    await clock.run(1_000)
    await Promise.all(gets)
    expect(ended).toEqual([100, 300, 400, 700, 900])
  })

  test('fails at once when its signal is aborted', async () => {
    const { client, clock, cluster, first } = await withMute()
    const abort = new AbortController()
    const { signal } = abort
    const calls = [client.kv.put('a', '1', { signal }), client.kv.get('a', { signal })]
    const ends = calls.map(expectFailure)
    await clock.run(10)
    const unsent = expectFailure(client.kv.put('b', '2', { signal }))
    abort.abort(new Error('enough'))
    const [put, get] = await Promise.all(ends)
    expect(put).toMatchObject({
      code: 'cancelled',
      outcomeUnknown: true,
      cause: { message: 'enough' },
    })
    expect(get).toMatchObject({ code: 'cancelled', outcomeUnknown: false })
    expect(await unsent).toMatchObject({ code: 'cancelled', outcomeUnknown: false })
    first.sendWithheld()
    await client.kv.put('c', '3')
    expect(cluster.applied.slice(1)).toEqual(['put a=1', 'put c=3'])
  })

  test('leaves no listener on its signal', async () => {
    const { client, first } = createFakePipeline()
    const { signal } = new AbortController()
    await Promise.all([client.kv.put('a', '1', { signal }), client.kv.get('a', { signal })])
    expect(getEventListeners(signal, 'abort')).toHaveLength(0)
    first.behavior = 'mute'
    const get = expectFailure(client.kv.get('a', { signal }))
    client.close()
    await get
    expect(getEventListeners(signal, 'abort')).toHaveLength(0)
  })

  test('is not sent if its signal is already aborted', async () => {
    const { client, cluster } = createFakePipeline()
    const { code } = await expectFailure(client.kv.put('a', '1', { signal: AbortSignal.abort() }))
    expect([code, cluster.applied]).toEqual(['cancelled', []])
  })
})

describe('a message that is too large for the server', () => {
  const tooLarge = new RpcError(
    Status.RESOURCE_EXHAUSTED,
    'grpc: received message larger than max (700000 vs. 600000)',
  )

  test('makes its call fail, and an empty call takes over the sequence number', async () => {
    const { client, clock, cluster, first } = await withMute(1)
    first.behavior = 'deaf'
    const large = expectFailure(client.kv.put('large', Buffer.alloc(700_000)))
    const small = client.kv.put('small', '')
    await clock.run(10)
    first.behavior = 'answers'
    first.breakStreams(tooLarge)
    expect(await large).toMatchObject({ code: 'request-too-large', outcomeUnknown: false })
    await clock.run(100)
    await small
    expect(cluster.applied.slice(1)).toEqual(['empty', 'put small='])
    expect(first.stream.calls.map(({ sequence }) => sequence)).toEqual([2, 3])
  })

  test('has an unknown outcome if it has already been sent to another member', async () => {
    const { client, clock, cluster, first, members } = await withMute()
    members[1]!.behavior = 'mute'
    const large = expectFailure(client.kv.put('large', Buffer.alloc(700_000)))
    await clock.run(10)
    first.breakStreams()
    await clock.run(100)
    members[1]!.behavior = 'answers'
    members[1]!.breakStreams(tooLarge)
    expect(await large).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    await clock.run(100)
    await client.kv.put('next', '')
    expect(cluster.applied.slice(1).map((reported) => reported.slice(0, 9))).toEqual([
      'put large',
      'put next=',
    ])
  })
})

describe('rejected credentials', () => {
  test('make all calls fail; the outcome of sent writes is unknown', async () => {
    const { client, clock, cluster, first } = await withMute(1)
    const write = expectFailure(client.kv.put('sent', ''))
    await clock.run(10)
    const read = expectFailure(client.kv.get('a'))
    first.breakStreams(new RpcError(Status.PERMISSION_DENIED, 'etcdserver: permission denied'))
    await clock.run(10)
    expect(await write).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    expect(await read).toMatchObject({ code: 'permission-denied', outcomeUnknown: false })
    first.behavior = 'answers'
    await client.kv.put('next', '')
    expect(cluster.applied.slice(1)).toEqual(['put sent=', 'put next='])
  })
})
