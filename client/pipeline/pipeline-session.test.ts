/** Tests how sessions on the pipeline are granted, renewed, lost and revoked, in virtual time. */

import { describe, expect, test } from '@jest/globals'
import { flushPromises } from '../../test/support/client/fake-members.js'
import { createFakePipeline } from '../../test/support/client/fake-pipeline.js'
import { expectFailure } from '../../test/support/outcome.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import { RpcError, Status } from '../wire/status.js'

const TTL_MS = 60_000

describe('a session', () => {
  test('is not granted for reads', async () => {
    const { client, cluster, first } = createFakePipeline()
    await client.kv.get('a')
    await client.txn().commit()
    expect([cluster.leases.size, first.stream.session]).toEqual([0, 0n])
  })

  test('is granted before the first write, without losing pending reads', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    first.behavior = 'mute'
    const get = client.kv.get('a')
    await clock.run(1)
    first.behavior = 'answers'
    const put = client.kv.put('a', '1')
    await Promise.all([get, put])
    expect([...cluster.leases]).toEqual([[first.stream.session, 60]])
    expect(first.stream.calls.map(({ sequence }) => sequence)).toEqual([0, 1])
  })

  test('has the configured TTL', async () => {
    const { client, cluster } = createFakePipeline(1, { sessionTtlSeconds: 15 })
    await client.kv.put('a', '1')
    expect([...cluster.leases.values()]).toEqual([15])
  })

  test('is requested again with the same id if the outcome of the grant is unknown', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    first.onGrant = () => {
      // The grant succeeds, but its response is lost.
      first.onGrant = () => {}
      cluster.grant(BigInt(first.unaryCalls[0]!.slice('grant '.length)), 60)
      throw new RpcError(Status.UNAVAILABLE, 'the connection broke')
    }
    const put = client.kv.put('a', '1')
    await clock.run(500)
    await put
    expect(first.unaryCalls).toEqual([first.unaryCalls[0], first.unaryCalls[0]])
    expect(cluster.leases.size).toBe(1)
  })

  test('uses another lease id if the first one is already in use', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    first.onGrant = () => {
      first.onGrant = () => {}
      throw etcdErrors.leaseExist.error()
    }
    const put = client.kv.put('a', '1')
    await clock.run(500)
    await put
    expect(new Set(first.unaryCalls).size).toBe(2)
    expect(cluster.leases.size).toBe(1)
  })

  test('keeps writes waiting until they time out, if it cannot be granted', async () => {
    const { client, clock, first } = createFakePipeline(1, { timeoutMs: 3_000 })
    first.onGrant = () => {
      throw etcdErrors.requestTooManyRequests.error()
    }
    const put = expectFailure(client.kv.put('a', '1'))
    await clock.run(3_001)
    expect(await put).toMatchObject({ code: 'too-many-requests', outcomeUnknown: false })
    expect(first.unaryCalls.length).toBeLessThan(10)
    await clock.run(10_000)
    const tries = first.unaryCalls.length
    await clock.run(10_000)
    expect(first.unaryCalls).toHaveLength(tries)
  })

  test('makes waiting writes fail, but not reads, if the server refuses to grant it', async () => {
    const { client, first } = createFakePipeline()
    first.onGrant = () => {
      throw etcdErrors.permissionDenied.error()
    }
    const put = expectFailure(client.kv.put('a', '1'))
    const get = client.kv.get('a')
    expect(await put).toMatchObject({ code: 'permission-denied', outcomeUnknown: false })
    await get
  })

  test('is not needed if the database is full: writes are sent as unary requests', async () => {
    const { client, first } = createFakePipeline()
    first.onGrant = () => {
      throw etcdErrors.noSpace.error()
    }
    await client.kv.compact(5)
    expect(first.unaryCalls.slice(-1)).toEqual(['compact'])
  })

  test('is renewed until the client closes', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '1')
    let renewals = 0
    first.keepAliveTtl = () => {
      renewals++
      return 60
    }
    await clock.run(10 * TTL_MS)
    expect(renewals).toBeGreaterThan(25)
    await client.kv.put('a', '2')
    expect(cluster.leases.size).toBe(1)
  })
})

/**
 * Creates a client with a pending write and a pending read. Its session will be lost after a TTL,
 * since the member no longer renews it.
 */
async function loseSession() {
  const sim = createFakePipeline(1, { timeoutMs: 4 * TTL_MS })
  const { client, clock, first } = sim
  await client.kv.put('a', '1')
  first.keepAliveTtl = () => undefined
  first.behavior = 'deaf'
  const write = expectFailure(client.kv.put('b', '2'))
  const read = client.kv.get('b')
  await clock.run(1)
  return { ...sim, write, read }
}

describe('a lost session', () => {
  test('leaves the outcome of sent writes unknown, and unsent ones use a new session', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '1')
    const [id] = cluster.leases.keys()
    first.behavior = 'deaf'
    const sent = expectFailure(client.kv.put('b', '2'))
    const read = client.kv.get('b')
    await clock.run(10)
    cluster.revoke(id!)
    first.behavior = 'answers'
    first.breakStreams()
    await flushPromises()
    const unsent = client.kv.put('c', '3')
    await clock.run(100)
    expect(await sent).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    await Promise.all([read, unsent])
    expect(cluster.applied).toEqual(['put a=1', 'put c=3'])
    expect(first.stream.session).not.toBe(id)
    expect(first.stream.calls.find(({ put }) => put)!.sequence).toBe(1)
    expect(first.unaryCalls.filter((call) => call.startsWith('revoke'))).toEqual([])
  })

  test('is detected when the client tries to renew it', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '1')
    const [id] = cluster.leases.keys()
    cluster.revoke(id!)
    await clock.run(TTL_MS)
    await client.kv.put('b', '2')
    expect(first.stream.session).not.toBe(id)
    expect(cluster.leases.size).toBe(1)
  })

  test('without unanswered writes delays no call, even if it could not be revoked', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '1')
    const [id] = cluster.leases.keys()
    first.keepAliveTtl = () => undefined
    cluster.revoke = () => {
      throw etcdErrors.noLeader.error()
    }
    await clock.run(TTL_MS + 1)
    // The endpoint that did not renew the session is blocked for its back-off.
    const calls = Promise.all([client.kv.get('a'), client.kv.put('b', '2')])
    await clock.run(30_000)
    await calls
    expect(cluster.applied).toEqual(['put a=1', 'put b=2'])
    expect(first.stream.session).not.toBe(id)
  })

  test('that may still exist is revoked before a read, which sees its late writes', async () => {
    const { clock, cluster, first, write, read } = await loseSession()
    const revoke = cluster.revoke.bind(cluster)
    cluster.revoke = (id) => {
      cluster.applied.push('put b=2')
      revoke(id)
    }
    await clock.run(TTL_MS)
    first.behavior = 'answers'
    await clock.run(10_000)
    expect(await write).toMatchObject({ code: 'outcome-unknown' })
    expect(await read).toMatchObject({ version: 3 })
  })

  test('delays reads as long as it cannot be revoked', async () => {
    const { clock, cluster, first, read } = await loseSession()
    const revoke = cluster.revoke.bind(cluster)
    cluster.revoke = () => {
      throw etcdErrors.noLeader.error()
    }
    await clock.run(TTL_MS)
    first.behavior = 'answers'
    let hasResponse = false
    void read.then(() => {
      hasResponse = true
    })
    await clock.run(10_000)
    expect(hasResponse).toBe(false)
    cluster.revoke = revoke
    await clock.run(10_000)
    await read
  })

  test('makes reads fail if the server refuses to revoke it', async () => {
    const { client, clock, cluster, read } = await loseSession()
    cluster.revoke = () => {
      throw etcdErrors.permissionDenied.error()
    }
    const rejected = expectFailure(read)
    await clock.run(TTL_MS)
    expect(await rejected).toMatchObject({ code: 'permission-denied', outcomeUnknown: false })
    expect(await expectFailure(client.ready())).toMatchObject({ code: 'permission-denied' })
  })

  test('that no longer exists does not prevent a new one', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '1')
    const [id] = cluster.leases.keys()
    first.keepAliveTtl = () => undefined
    await clock.run(TTL_MS + 1)
    cluster.revoke(id!)
    // The endpoint that did not renew the session is blocked for its back-off.
    const put = client.kv.put('b', '2')
    await clock.run(3_000)
    await put
    expect(cluster.leases.size).toBe(1)
  })

  test('is revoked and replaced if a member refuses to continue it', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '1')
    const [id] = cluster.leases.keys()
    first.behavior = 'deaf'
    const sent = expectFailure(client.kv.put('b', '2'))
    await clock.run(10)
    first.behavior = 'answers'
    first.breakStreams(new RpcError(Status.INVALID_ARGUMENT, 'write 2 is out of sequence'))
    await clock.run(10)
    expect(await sent).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    const put = client.kv.put('c', '3')
    await clock.run(100)
    await put
    expect([cluster.leases.has(id!), cluster.applied]).toEqual([false, ['put a=1', 'put c=3']])
  })

  test('is replaced if the cluster has been restored from an older state', async () => {
    const { client, clock, cluster, first, members } = createFakePipeline(2)
    await client.kv.put('a', '1')
    await client.kv.put('b', '2')
    const [id] = cluster.leases.keys()
    cluster.sessions.get(id!)!.applied = 1
    for (const { streams } of members)
      for (const { stream } of streams) stream.fail(new RpcError(Status.UNAVAILABLE, 'restored'))
    await flushPromises()
    const put = client.kv.put('c', '3')
    await clock.run(5_000)
    await put
    expect(cluster.leases.has(id!)).toBe(false)
    expect(cluster.applied).toEqual(['put a=1', 'put b=2', 'put c=3'])
    expect(first.streams.length + members[1]!.streams.length).toBeLessThan(8)
  })

  test('is replaced if a member has applied more writes than the client has sent', async () => {
    const { client, clock, cluster, first } = createFakePipeline()
    await client.kv.put('a', '1')
    const [id] = cluster.leases.keys()
    cluster.sessions.get(id!)!.applied = 7
    first.breakStreams()
    await flushPromises()
    const put = client.kv.put('b', '2')
    await clock.run(100)
    await put
    expect(cluster.leases.has(id!)).toBe(false)
    expect(cluster.applied).toEqual(['put a=1', 'put b=2'])
  })
})
