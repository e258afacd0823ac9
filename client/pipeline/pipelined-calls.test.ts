/** Tests batches, order and limits of pipelined calls, with fake members in virtual time. */

import { describe, expect, test } from '@jest/globals'
import { createFakePipeline } from '../../test/support/client/fake-pipeline.js'
import { expectFailure } from '../../test/support/outcome.js'
import { op } from '../index.js'
import { encodeBytes } from '../wire/codec.js'
import { answerTooLarge, etcdErrors } from '../wire/etcd-errors.js'
import { PipelineAnswer, PipelineCall, PipelineRequest } from '../wire/generated/pipeline.js'
import { KV } from '../wire/methods.js'
import { RpcError, Status } from '../wire/status.js'
import { encodeBatch } from './batch.js'
import { CALLS_BYTES_MAX } from './call-queue.js'
import { ACKNOWLEDGE_BYTES, ACKNOWLEDGE_CALLS } from './pipeline-batcher.js'

const numbers = (count: number) => Array.from({ length: count }, (_, i) => i)

describe('pipelined calls', () => {
  test('are applied in the order in which they were made, awaited or not', async () => {
    const { client, cluster } = createFakePipeline()
    await Promise.all([
      client.kv.put('a', '1'),
      client.kv.delete('a'),
      client.txn().then(op.put('b', '2')).commit(),
      client.kv.put('a', '3'),
    ])
    expect(cluster.applied).toEqual(['put a=1', 'delete a', 'txn of 1', 'put a=3'])
  })

  test('each get their own response and header', async () => {
    const { client } = createFakePipeline()
    const [one, two, kv, { deleted }] = await Promise.all([
      client.kv.put('a', '1'),
      client.kv.put('b', '2'),
      client.kv.get('c'),
      client.kv.delete('a'),
    ])
    expect([one.revision, two.revision]).toEqual([2, 3])
    expect(one.header).toEqual({ clusterId: 7n, memberId: 8n, revision: 2, raftTerm: 9 })
    expect([kv?.keyString, kv?.version, deleted]).toEqual(['c', 3, 1])
  })

  test('see the effects of earlier calls', async () => {
    const { client } = createFakePipeline()
    void client.kv.put('a', '1')
    const kv = client.kv.get('a')
    void client.kv.put('a', '2')
    expect((await kv)?.version).toBe(2)
  })

  test('made in the same turn share messages of up to 128 calls', async () => {
    const { client, first } = createFakePipeline()
    await client.kv.put('first', '')
    await Promise.all(numbers(300).map((i) => client.kv.put(`k${i}`, 'v')))
    expect(first.stream.batches).toEqual([1, 128, 128, 44])
  })

  test.each([
    ['leaves at once', {}, [1, 1, 1, 1]],
    ['waits if it can be aborted', { signal: new AbortController().signal }, [1, 3]],
  ])('that start with a large transaction: it %s', async (_, options, batches) => {
    const { client, first } = createFakePipeline()
    await client.kv.put('first', '')
    const txn = client.txn().then(op.put('k', 'x'.repeat(4096)))
    await Promise.all(numbers(3).map(() => txn.commit(options)))
    expect(first.stream.batches).toEqual(batches)
  })

  test('share messages of up to 256 KiB, except for larger calls', async () => {
    const { client, first } = createFakePipeline()
    await client.kv.put('first', '')
    const value = 'x'.repeat(100 * 1024)
    await Promise.all(numbers(4).map((i) => client.kv.put(`k${i}`, value)))
    await client.kv.put('large', 'x'.repeat(300 * 1024))
    expect(first.stream.batches).toEqual([1, 2, 2, 1])
  })

  test('that exceed the byte limit are rejected at once', async () => {
    const { client, cluster, first } = createFakePipeline()
    await client.kv.put('first', '')
    const small = client.kv.put('small', '')
    const error = await expectFailure(client.kv.put('huge', Buffer.alloc(CALLS_BYTES_MAX)))
    expect(error).toMatchObject({ code: 'request-too-large', outcomeUnknown: false })
    expect(error.message).toMatch(/^The request has 671088\d\d bytes, but at most 67108864 may/)
    await small
    expect(cluster.applied).toEqual(['put first=', 'put small='])
    expect(first.stream.batches).toEqual([1, 1])
  })

  test('do not change if the caller modifies the value afterwards', async () => {
    const { client, cluster } = createFakePipeline()
    const value = Buffer.from('before')
    const put = client.kv.put('a', value)
    value.write('after ')
    await put
    expect(cluster.applied).toEqual(['put a=before'])
  })

  test('that the server rejects have a known outcome', async () => {
    const { client, cluster, first } = createFakePipeline()
    cluster.reject = (call) =>
      call.put?.lease === 5n ? etcdErrors.leaseNotFound.error() : undefined
    const rejected = expectFailure(client.kv.put('a', '1', { lease: 5n }))
    const next = client.kv.put('b', '2')
    expect(await rejected).toMatchObject({
      code: 'lease-not-found',
      outcomeUnknown: false,
      etcd: { text: 'etcdserver: requested lease not found' },
    })
    await next
    cluster.reject = () => etcdErrors.noSpace.error()
    expect(await expectFailure(client.kv.put('c', '3'))).toMatchObject({
      code: 'no-space',
      outcomeUnknown: false,
    })
    expect(first.stream.calls.map(({ sequence }) => sequence)).toEqual([1, 2, 3])
  })

  test('that were applied but have too large a response are not reported as rejected', async () => {
    const { client, cluster } = createFakePipeline()
    cluster.reject = () => answerTooLarge.error()
    expect(await expectFailure(client.kv.delete('a', { prevKv: true }))).toMatchObject({
      code: 'answer-too-large',
      outcomeUnknown: true,
      etcd: { text: answerTooLarge.text },
    })
  })

  test('that the pipeline does not support are sent separately', async () => {
    const { client, first } = createFakePipeline()
    await client.kv.put('a', '1')
    await client.kv.get('a', { serializable: true })
    await client.kv.compact(1, { physical: true })
    await client.kv.put('b', '2', { metadata: { mine: 'yes' } })
    expect(first.unaryCalls.slice(1)).toEqual(['range', 'compact', 'put b'])
    await client.kv.compact(1)
    expect(first.stream.calls).toHaveLength(2)
  })

  test('have a sequence number if the server treats them as writes', async () => {
    const { client, first } = createFakePipeline()
    const read = op.txn({ success: [op.get('a')] })
    await client.txn().then(op.get('a')).commit()
    await client.txn().then(read).commit()
    await client.rpc(KV.range, { key: Buffer.from('a') }, { intent: 'write' })
    await client.rpc(KV.put, { key: Buffer.from('a') }, { intent: 'read' })
    const calls = first.streams.flatMap(({ calls }) => calls)
    expect(calls.map(({ sequence }) => sequence)).toEqual([0, 0, 0, 1])
  })

  test('that grant a lease choose its id, so that they can be retried', async () => {
    const { client, cluster } = createFakePipeline()
    const lease = await client.lease.grant(30)
    expect(lease.id).toBeGreaterThan(0n)
    expect(cluster.applied).toEqual([`grant ${lease.id}`])
    await client.lease.revoke(lease.id)
    expect(cluster.applied[1]).toBe(`revoke ${lease.id}`)
  })
})

describe('the window', () => {
  test('limits the number of calls without a response', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    first.window = { callsMax: 3, bytesMax: 1_000_000 }
    await client.kv.put('first', '')
    first.behavior = 'mute'
    const puts = numbers(8).map((i) => client.kv.put(`k${i}`, ''))
    await clock.run(10)
    expect(cluster.applied).toHaveLength(4)
    first.sendWithheld()
    await Promise.all(puts)
    expect(cluster.applied.slice(1)).toEqual(numbers(8).map((i) => `put k${i}=`))
  })

  test('limits the size of calls without a response, except for a single larger call', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    first.window = { callsMax: 100, bytesMax: 1_000 }
    await client.kv.put('large', 'x'.repeat(5_000))
    first.behavior = 'mute'
    const puts = numbers(5).map((i) => client.kv.put(`k${i}`, 'x'.repeat(400)))
    await clock.run(10)
    expect(cluster.applied).toHaveLength(3)
    first.sendWithheld()
    await Promise.all(puts)
  })

  test('makes calls wait in a queue, which rejects more calls once it is full', async () => {
    const { client, clock, first } = createFakePipeline()
    first.behavior = 'deaf'
    const value = Buffer.alloc(24 * 1024 * 1024)
    const puts = numbers(2).map((i) => expectFailure(client.kv.put(`k${i}`, value)))
    expect(await expectFailure(client.kv.put('k3', value))).toMatchObject({
      code: 'too-many-requests',
      outcomeUnknown: false,
    })
    await clock.run(5_001)
    expect((await Promise.all(puts)).map(({ code }) => code)).toEqual(
      numbers(2).map(() => 'no-leader'),
    )
    // Calls that have failed no longer count.
    const put = expectFailure(client.kv.put('k4', value))
    client.close()
    expect((await put).code).toBe('closed')
  })
})

describe('responses', () => {
  test('are acknowledged with the next message', async () => {
    const { client, cluster } = createFakePipeline()
    for (let i = 0; i < 4; i++) await client.kv.put('a', `${i}`)
    expect([...cluster.sessions.values()][0]).toMatchObject({ applied: 4, acknowledged: 3 })
  })

  test('are acknowledged separately if there are many', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await Promise.all(numbers(ACKNOWLEDGE_CALLS).map((i) => client.kv.put(`k${i}`, '')))
    await clock.run(1)
    expect([...cluster.sessions.values()][0]!.acknowledged).toBe(ACKNOWLEDGE_CALLS)
    await client.kv.get('a')
    const received = first.stream.stream.received.map(({ acknowledged }) => acknowledged)
    expect(received.filter((sequence) => sequence > 0)).toEqual([ACKNOWLEDGE_CALLS])
  })

  test('are acknowledged separately if they are large', async () => {
    const { client, clock, cluster } = createFakePipeline()
    cluster.reject = () => new RpcError(Status.FAILED_PRECONDITION, 'x'.repeat(ACKNOWLEDGE_BYTES))
    await expectFailure(client.kv.put('a', ''))
    await clock.run(1)
    expect([...cluster.sessions.values()][0]!.acknowledged).toBe(1)
  })

  test('are acknowledged again after the stream has broken', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '')
    await client.kv.put('b', '')
    first.behavior = 'deaf'
    const put = client.kv.put('c', '')
    await clock.run(10)
    first.behavior = 'answers'
    first.breakStreams()
    await clock.run(100)
    await put
    expect([...cluster.sessions.values()][0]!.acknowledged).toBe(2)
  })

  test('that are of the wrong kind or invalid make only their own call fail', async () => {
    const { client, clock, first } = createFakePipeline()
    await client.kv.put('a', '')
    first.behavior = 'mute'
    const puts = [expectFailure(client.kv.put('b', '')), expectFailure(client.kv.put('c', ''))]
    const get = client.kv.get('d')
    await clock.run(10)
    const wrong = encodeBytes(PipelineAnswer, { revision: 3, deleteRange: {} })
    first.stream.withheld.splice(0, 2, wrong, new Uint8Array([0xff]))
    first.sendWithheld()
    for (const put of puts)
      expect(await put).toMatchObject({ code: 'internal', outcomeUnknown: true })
    expect((await get)?.keyString).toBe('d')
  })
})

describe('a message', () => {
  test('can be decoded by the generated codec', () => {
    const parts = [
      { put: { key: Buffer.from('k'), value: Buffer.alloc(300, 1) }, sequence: 0x7f },
      { range: { key: Buffer.from('r') }, sequence: 0 },
      { put: { key: Buffer.from('k') }, sequence: 0x80 },
      { deleteRange: { key: Buffer.alloc(20_000) }, sequence: 2 ** 53 - 1 },
    ]
    const calls = parts.map(({ sequence, ...call }) => ({
      sequence,
      bytes: encodeBytes(PipelineCall, call),
    }))
    for (const acknowledged of [0, 1, 300, 2 ** 40]) {
      const request = PipelineRequest.decode(encodeBatch(calls, acknowledged))
      expect(request.acknowledged).toBe(acknowledged)
      const decoded = request.calls.map((bytes) => PipelineCall.decode(bytes))
      expect(decoded).toEqual(
        parts.map((part) => PipelineCall.decode(encodeBytes(PipelineCall, part))),
      )
    }
  })
})
