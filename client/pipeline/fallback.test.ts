/** Tests servers without a pipeline, guarantees, and closing a client, in virtual time. */

import { describe, expect, test } from '@jest/globals'
import { flushPromises } from '../../test/support/client/fake-members.js'
import { createFakePipeline } from '../../test/support/client/fake-pipeline.js'
import { expectFailure } from '../../test/support/outcome.js'
import { connect } from '../index.js'
import { RpcError, Status } from '../wire/status.js'
import { PIPELINED, UNARY, UNSETTLED } from './guarantees.js'

describe('a server without a pipeline', () => {
  test('gets all calls as separate requests, in order', async () => {
    const { client, first } = createFakePipeline()
    first.behavior = 'without-pipeline'
    await Promise.all([client.kv.put('a', ''), client.kv.get('a'), client.kv.put('b', '')])
    expect(first.unaryCalls).toEqual(['put a', 'range', 'put b'])
    first.behavior = 'answers'
    await client.kv.put('c', '')
    expect([first.unaryCalls.slice(3), first.streams.length]).toEqual([['put c'], 0])
    expect(client.guarantees).toEqual(UNARY)
  })

  test('does not count as failed: calls go to the same endpoint at once', async () => {
    const { client, members } = createFakePipeline(2)
    for (const member of members) member.behavior = 'without-pipeline'
    await client.kv.put('a', '')
    expect(members.map(({ unaryCalls }) => unaryCalls)).toEqual([['put a'], []])
  })

  test('does not get calls that their callers have aborted', async () => {
    const { client, clock, first } = createFakePipeline()
    first.behavior = 'deaf'
    const abort = new AbortController()
    const put = expectFailure(client.kv.put('a', '', { signal: abort.signal }))
    const other = client.kv.put('b', '')
    const third = client.kv.put('c', '')
    await clock.run(10)
    abort.abort()
    first.behavior = 'without-pipeline'
    first.breakStreams(new RpcError(Status.UNIMPLEMENTED, 'unknown service'))
    await Promise.all([other, third])
    expect([(await put).code, first.unaryCalls]).toEqual(['cancelled', ['put b', 'put c']])
  })

  test('makes calls fail if the client requires the pipeline', async () => {
    const { client, first } = createFakePipeline(1, { pipeline: 'require' })
    first.behavior = 'without-pipeline'
    const put = expectFailure(client.kv.put('a', ''))
    expect(await put).toMatchObject({ code: 'unimplemented', outcomeUnknown: false })
    expect((await expectFailure(client.ready())).code).toBe('unimplemented')
    expect(first.unaryCalls).toEqual([])
    first.behavior = 'answers'
    await client.kv.put('a', '')
  })

  test('is not used if another member has a pipeline', async () => {
    const { client, clock, cluster, first, members } = createFakePipeline(2)
    await client.kv.put('a', '')
    members[1]!.behavior = 'without-pipeline'
    first.isUp = false
    first.breakStreams()
    const put = client.kv.put('b', '')
    await clock.run(2_000)
    first.isUp = true
    await clock.run(2_000)
    await put
    expect(client.guarantees).toEqual(PIPELINED)
    expect(cluster.applied).toEqual(['put a=', 'put b='])
  })

  test('that used to have one gets the unsent calls, but not the sent writes', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '')
    first.behavior = 'mute'
    const sent = expectFailure(client.kv.put('b', ''))
    await clock.run(10)
    first.behavior = 'without-pipeline'
    first.breakStreams()
    await flushPromises()
    const unsent = client.kv.put('c', '')
    await clock.run(100)
    await unsent
    expect(await sent).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    expect(first.unaryCalls.slice(-1)).toEqual(['put c'])
    expect([client.guarantees, cluster.applied]).toEqual([UNARY, ['put a=', 'put b=']])
  })
})

describe('guarantees', () => {
  test('are unknown until a server has responded', async () => {
    const { client } = createFakePipeline()
    expect(client.guarantees).toEqual(UNSETTLED)
    await client.kv.get('a')
    expect(client.guarantees).toEqual(PIPELINED)
  })

  test('are those of unary calls if the pipeline is off', async () => {
    const { client, first } = createFakePipeline(1, { pipeline: 'off' })
    expect(client.guarantees).toEqual(UNARY)
    expect(await client.ready()).toEqual(UNARY)
    await client.kv.put('a', '')
    expect([first.unaryCalls, first.streams.length]).toEqual([['status', 'put a'], 0])
  })

  test('are known after ready(), which needs no session', async () => {
    const { client, cluster } = createFakePipeline()
    expect(await client.ready()).toEqual(PIPELINED)
    expect(cluster.leases.size).toBe(0)
    const { client: other, first } = createFakePipeline()
    first.behavior = 'without-pipeline'
    expect(await other.ready()).toEqual(UNARY)
  })

  test('are known once a member can be reached', async () => {
    const { client, clock, first } = createFakePipeline()
    first.isUp = false
    const ready = client.ready()
    await clock.run(1_000)
    first.isUp = true
    await clock.run(2_000)
    expect(await ready).toEqual(PIPELINED)
  })

  test('stay unknown if ready() times out or is aborted', async () => {
    const { client, clock, first } = createFakePipeline()
    first.isUp = false
    const ready = expectFailure(client.ready({ timeoutMs: 1_000 }))
    const abort = new AbortController()
    const aborted = expectFailure(client.ready({ signal: abort.signal }))
    await clock.run(500)
    abort.abort()
    expect((await aborted).code).toBe('cancelled')
    await clock.run(501)
    expect((await ready).code).toBe('unavailable')
    expect(client.guarantees).toEqual(UNSETTLED)
    await clock.run(10_000)
    expect(clock.timerCount).toBe(0)
  })

  test('depend on options that connect() checks', async () => {
    const rejection = (options: object) =>
      expectFailure(() => connect({ endpoints: 'a', ...options }))
    expect((await rejection({ pipeline: 'maybe' })).code).toBe('invalid-argument')
    expect((await rejection({ sessionTtlSeconds: 0.5 })).code).toBe('invalid-argument')
  })
})

describe('close()', () => {
  test('makes all calls fail; only sent writes have an unknown outcome', async () => {
    const { client, clock, first } = createFakePipeline()
    await client.kv.put('a', '')
    first.behavior = 'mute'
    const sent = expectFailure(client.kv.put('b', ''))
    const read = expectFailure(client.kv.get('b'))
    await clock.run(10)
    const unsent = expectFailure(client.kv.put('c', ''))
    const unsentRead = expectFailure(client.kv.get('c'))
    client.close()
    expect(await sent).toMatchObject({ code: 'closed', outcomeUnknown: true })
    for (const failure of [read, unsent, unsentRead])
      expect(await failure).toMatchObject({ code: 'closed', outcomeUnknown: false })
    expect((await expectFailure(client.kv.put('d', ''))).code).toBe('closed')
    expect((await expectFailure(client.ready())).code).toBe('closed')
  })

  test('makes calls to ready() and writes that wait for a session fail', async () => {
    const { client, clock, first } = createFakePipeline()
    first.onGrant = () => new Promise(() => {})
    const put = expectFailure(client.kv.put('a', ''))
    await clock.run(10)
    client.close()
    expect((await put).code).toBe('closed')
    const { client: other, clock: time, first: away } = createFakePipeline()
    away.isUp = false
    const ready = expectFailure(other.ready())
    await flushPromises()
    other.close()
    expect((await ready).code).toBe('closed')
    await Promise.all([clock.run(10), time.run(10)])
    expect([clock.timerCount, time.timerCount]).toEqual([0, 0])
  })

  test('revokes the session', async () => {
    const { client, clock, cluster } = createFakePipeline()
    await client.kv.put('a', '')
    client.close()
    await clock.run(10)
    expect([cluster.leases.size, clock.timerCount]).toEqual([0, 0])
  })

  test('does not try to revoke the session if the member cannot be reached', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '')
    first.isUp = false
    first.breakStreams(new RpcError(Status.UNAVAILABLE, 'gone'))
    await flushPromises()
    client.close()
    await clock.run(10)
    expect([cluster.leases.size, clock.timerCount]).toEqual([1, 0])
  })
})
