/** Tests `conclave/testing` the way users' tests use it, with the real client and recipes. */

import { describe, expect, test } from '@jest/globals'
import type { Client, ConnectOptions } from '../client/index.js'
import { Status } from '../client/wire/status.js'
import { Mutex, Session } from '../recipes/index.js'
import { cleanups } from '../test/support/cleanups.js'
import { connectPatiently } from '../test/support/client/patient.js'
import { expectFailure } from '../test/support/outcome.js'
import { startTestCluster, type TestCluster, type TestClusterOptions } from './index.js'

async function start(options: TestClusterOptions = {}): Promise<TestCluster> {
  const cluster = await startTestCluster(options)
  cleanups.push(() => cluster.stop())
  return cluster
}

function clientOf(cluster: TestCluster, options: Partial<ConnectOptions> = {}): Client {
  const { endpoints, transport } = cluster
  const client = connectPatiently({ endpoints, transport, ...options })
  cleanups.push(() => client.close())
  return client
}

const text = async (client: Client, key: string): Promise<string | undefined> =>
  (await client.kv.get(key))?.text()

test('a session with releaseOn reports that its TTL applies', async () => {
  const client = clientOf(await start({ size: 1 }))
  expect((await Session.create(client, { releaseOn: 'disconnect' })).releaseOn).toBe('expiry')
})

describe('a killed member', () => {
  test('is replaced as leader', async () => {
    const cluster = await start()
    const client = clientOf(cluster)
    await client.kv.put('k', 'before')
    const old = await cluster.leader()
    await old.kill()
    expect([old.isUp, old.isLeader]).toEqual([false, false])
    const leader = await cluster.leader()
    expect(leader.name).not.toBe(old.name)
    await client.kv.put('k', 'after')
    expect(await text(client, 'k')).toBe('after')
  })

  test('fails open calls with an unknown outcome', async () => {
    const cluster = await start()
    const leader = await cluster.leader()
    // With a pipeline, the client would wait for a message from the member before sending the call.
    const client = clientOf(cluster, { endpoints: [leader.endpoint], pipeline: 'off' })
    leader.pause()
    const put = expectFailure(client.kv.put('k', 'v'))
    // Give the client time to send the call.
    await new Promise(setImmediate)
    await leader.kill()
    const error = await put
    expect(error).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    expect(error.etcd).toEqual({ status: Status.UNAVAILABLE, text: 'the connection broke' })
  })

  test('restarts with its data', async () => {
    const cluster = await start()
    const client = clientOf(cluster)
    await client.kv.put('k', 'kept')
    for (const member of cluster.members) await member.kill()
    for (const member of cluster.members) await member.restart()
    await cluster.leader()
    expect(await text(client, 'k')).toBe('kept')
    for (const member of cluster.members) await member.restart()
    expect(await text(client, 'k')).toBe('kept')
  })

  test('keeps acknowledged writes when it is the only member', async () => {
    const cluster = await start({ size: 1 })
    const client = clientOf(cluster)
    await client.kv.put('k', 'kept')
    await cluster.members[0]!.kill()
    await cluster.members[0]!.restart()
    expect(await text(client, 'k')).toBe('kept')
  })

  test('accepts calls when restart() resolves, also without a majority', async () => {
    const cluster = await start()
    const client = clientOf(cluster)
    await client.kv.put('a', '1')
    for (const member of cluster.members) await member.kill()
    for (const member of cluster.members) {
      await member.restart()
      await expect(client.maintenance.status(member.endpoint)).resolves.toBeDefined()
    }
  })

  test('makes restart() reject if it is killed while it is starting', async () => {
    const cluster = await start()
    const [member] = cluster.members
    await member!.kill()
    const starting = member!.restart()
    await member!.kill()
    await expect(starting).rejects.toThrow(/m1 stopped while it was starting/)
    await member!.restart()
    expect(member!.isUp).toBe(true)
  })

  test('transfers its leadership when it is stopped gracefully', async () => {
    const cluster = await start()
    const old = await cluster.leader()
    await old.stop()
    expect(old.isUp).toBe(false)
    expect((await cluster.leader()).name).not.toBe(old.name)
    expect(old.failure).toBeUndefined()
  })
})

describe('an isolated leader', () => {
  test('does not return stale reads, and catches up after heal()', async () => {
    const cluster = await start()
    const old = await cluster.leader()
    const behind = clientOf(cluster, { endpoints: [old.endpoint] })
    await behind.kv.put('k', 'old')
    cluster.isolate(old)
    const leader = await cluster.leader()
    expect(leader.name).not.toBe(old.name)
    await clientOf(cluster, { endpoints: [leader.endpoint] }).kv.put('k', 'new')
    expect((await expectFailure(behind.kv.get('k', { timeoutMs: 500 }))).code).toMatch(
      /unavailable|deadline/,
    )
    cluster.heal()
    expect(await text(behind, 'k')).toBe('new')
  })

  test('is replaced if only its outgoing links are cut', async () => {
    const cluster = await start()
    const old = await cluster.leader()
    for (const member of cluster.members) if (member !== old) cluster.cut(old, member)
    expect((await cluster.leader()).name).not.toBe(old.name)
  })

  test('is not replaced while no majority is connected', async () => {
    const cluster = await start()
    for (const member of cluster.members) cluster.isolate(member)
    await expect(cluster.leader(50)).rejects.toThrow(/no leader within 50 ms/)
    cluster.heal()
    await cluster.leader()
  })
})

describe('a client process', () => {
  test('that is isolated gets errors with a known outcome', async () => {
    const cluster = await start()
    const far = cluster.process('far')
    const client = clientOf(cluster, { transport: far.transport })
    cluster.isolate(far, cluster.members)
    const error = await expectFailure(client.kv.put('k', 'v', { timeoutMs: 300 }))
    expect(error).toMatchObject({ code: 'unavailable', outcomeUnknown: false })
    expect(await text(clientOf(cluster), 'k')).toBeUndefined()
    cluster.heal()
    await client.kv.put('k', 'v')
  })

  test('that is isolated for a while misses no watch events', async () => {
    const cluster = await start()
    const far = cluster.process('far')
    const watcher = clientOf(cluster, { transport: far.transport }).watch('k')
    const near = clientOf(cluster)
    const seen: string[] = []
    const done = (async () => {
      for await (const { kv } of watcher) if (seen.push(kv.text()) === 3) return
    })()
    await near.kv.put('k', '1')
    cluster.isolate(far, cluster.members)
    await near.kv.put('k', '2')
    cluster.heal()
    await near.kv.put('k', '3')
    await done
    expect(seen).toEqual(['1', '2', '3'])
  })

  test('that is isolated loses its lock before another client acquires it', async () => {
    const cluster = await start()
    const far = cluster.process('far')
    const a = await Session.create(clientOf(cluster, { transport: far.transport }), {
      ttlSeconds: 3,
    })
    const b = await Session.create(clientOf(cluster))
    const events: string[] = []
    const first = await new Mutex(a, 'm').acquire()
    first.signal.addEventListener('abort', () => events.push('a lost the lock'))
    cluster.isolate(far, cluster.members)
    const second = await new Mutex(b, 'm').acquire()
    events.push('b acquired the lock')
    expect(events).toEqual(['a lost the lock', 'b acquired the lock'])
    expect(second.fencingToken).toBeGreaterThan(first.fencingToken)
    await b.close()
  })

  test('that is paused notices the loss of its lock when it resumes', async () => {
    const cluster = await start()
    const far = cluster.process('far')
    const { transport, clock } = far
    const a = await Session.create(clientOf(cluster, { transport, clock }), { ttlSeconds: 3 })
    const b = await Session.create(clientOf(cluster))
    const first = await new Mutex(a, 'm').acquire()
    far.pause()
    const second = await new Mutex(b, 'm').acquire()
    expect(first.signal.aborted).toBe(false)
    far.resume()
    expect(first.signal.aborted).toBe(true)
    expect(second.fencingToken).toBeGreaterThan(first.fencingToken)
    await b.close()
  })

  test('cannot have the same name as a member', async () => {
    const cluster = await start({ size: 1 })
    expect(() => cluster.process('m1')).toThrow(/m1 is a member/)
  })
})

describe('a paused member', () => {
  test('is replaced as leader, and follows the new leader after it resumes', async () => {
    const cluster = await start()
    const old = await cluster.leader()
    old.pause()
    const leader = await cluster.leader()
    expect(leader.name).not.toBe(old.name)
    const client = clientOf(cluster, { endpoints: [leader.endpoint] })
    await client.kv.put('k', 'new')
    const behind = clientOf(cluster, { endpoints: [old.endpoint] })
    // A paused member does not respond to serializable reads either.
    const read = behind.kv.get('k', { serializable: true, timeoutMs: 100 })
    expect((await expectFailure(read)).code).toBe('deadline-exceeded')
    old.resume()
    expect(await text(behind, 'k')).toBe('new')
    expect(old.isPaused).toBe(false)
  })

  test('runs pending calls when it resumes, even after their deadline', async () => {
    const cluster = await start({ size: 1 })
    const [member] = cluster.members
    const client = clientOf(cluster, { pipeline: 'off' })
    member!.pause()
    const put = expectFailure(client.kv.put('k', 'late', { timeoutMs: 50 }))
    expect((await put).outcomeUnknown).toBe(true)
    member!.resume()
    expect(await text(client, 'k')).toBe('late')
  })

  test('must have been running when pause() was called', async () => {
    const cluster = await start({ size: 1 })
    const [member] = cluster.members
    await member!.kill()
    expect(() => member!.pause()).toThrow(/m1 is down/)
  })
})

describe('stopping a cluster', () => {
  test('leaves no timers running, whatever state the members are in', async () => {
    const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout')
    const before = timers().length
    const cluster = await startTestCluster({ size: 5 })
    const client = connectPatiently({ endpoints: cluster.endpoints, transport: cluster.transport })
    await client.kv.put('k', 'v')
    const [a, b, c, d] = cluster.members
    a!.pause()
    await b!.kill()
    await c!.stop()
    cluster.isolate(d!)
    const waiting = cluster.leader()
    client.close()
    await cluster.stop()
    await expect(waiting).rejects.toThrow(/stopped/)
    await cluster.stop()
    expect(timers().length).toBe(before)
  })

  test('happens at the end of an `await using` block', async () => {
    let member: TestCluster['members'][number]
    {
      await using cluster = await startTestCluster({ size: 1 })
      member = cluster.members[0]!
      expect(member.isUp).toBe(true)
    }
    expect(member.isUp).toBe(false)
  })

  test('is not needed if the start failed', async () => {
    await expect(startTestCluster({ size: 0 })).rejects.toThrow('from 1 to 9')
    await expect(startTestCluster({ electionTimeoutMs: 50 })).rejects.toThrow(/electionTimeoutMs/)
  })
})
