/** Tests lease renewals, with fake members in virtual time. */

import { describe, expect, jest, test } from '@jest/globals'
import {
  createFakeMembers,
  type FakeMember,
  flushPromises,
  neverAnswer,
} from '../../test/support/client/fake-members.js'
import type { ConclaveError } from '../errors.js'
import { compare } from '../kv/compare.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import { RpcError, Status } from '../wire/status.js'
import type { KeepAliveListener } from './keep-alive.js'

const TTL_SECONDS = 9
const lease = { id: 7n, ttlSeconds: TTL_SECONDS, grantedAtMs: 0 }

/** Makes the member acknowledge every renewal at once. */
const acceptRenewals = (member: FakeMember, ttlSeconds = TTL_SECONDS) => {
  member.onKeepAlive = ({ ID }, stream) => stream.send({ ID, TTL: ttlSeconds })
}

/** Creates a listener that records its calls. */
const record = () => {
  const renewed: number[] = []
  const lost: ConclaveError[] = []
  const listener: KeepAliveListener = {
    onRenewed: (sentAtMs) => renewed.push(sentAtMs),
    onLost: (error) => lost.push(error),
  }
  return { renewed, lost, listener }
}

/** Returns the lease ids of all renewals that a member has received. */
const renewedLeases = (member: FakeMember) =>
  member.keepAlives.flatMap((stream) => stream.received.map((request) => request.ID))

describe('a lease under renewal', () => {
  test('is renewed at once, and then every third of its TTL', async () => {
    const { client, clock, first } = createFakeMembers(1)
    acceptRenewals(first)
    const { renewed, lost, listener } = record()
    const keepAlive = client.lease.keepAlive(lease, listener)
    await clock.run(10_000)
    expect(renewed).toEqual([0, 3_000, 6_000, 9_000])
    expect(keepAlive.aliveUntilMs).toBe(18_000)
    expect(lost).toEqual([])
  })

  test('is certain to exist only until one TTL after the renewal was sent', async () => {
    const { client, clock, first } = createFakeMembers(1)
    first.onKeepAlive = ({ ID }, stream) =>
      clock.after(1_000, () => stream.send({ ID, TTL: TTL_SECONDS }))
    const { renewed, listener } = record()
    const keepAlive = client.lease.keepAlive(lease, listener)
    await clock.run(1_500)
    expect(renewed).toEqual([0])
    expect(keepAlive.aliveUntilMs).toBe(9_000)
  })

  test('shares a stream with all other leases', async () => {
    const { client, clock, first } = createFakeMembers(1)
    acceptRenewals(first)
    const { renewed, listener } = record()
    for (let id = 1n; id <= 20n; id++) client.lease.keepAlive({ ...lease, id }, listener)
    await clock.run(3_100)
    expect(first.keepAlives).toHaveLength(1)
    expect(renewed).toHaveLength(40)
  })

  test('can have two renewals, each of which calls only its own listener', async () => {
    const { client, clock, first } = createFakeMembers(1)
    acceptRenewals(first)
    const one = record()
    const two = record()
    client.lease.keepAlive(lease, one.listener)
    await clock.run(1_000)
    client.lease.keepAlive(lease, two.listener)
    await clock.run(3_500)
    expect(one.renewed).toEqual([0, 3_000])
    expect(two.renewed).toEqual([1_000, 4_000])
  })

  test('that is renewed twice gets its responses in the order of the requests', async () => {
    const { client, clock, first } = createFakeMembers(1)
    first.onKeepAlive = ({ ID }, stream) =>
      clock.after(2_000, () => stream.send({ ID, TTL: TTL_SECONDS }))
    const one = record()
    const two = record()
    client.lease.keepAlive(lease, one.listener)
    await clock.run(1_000)
    client.lease.keepAlive(lease, two.listener)
    await clock.run(1_500)
    expect([one.renewed, two.renewed]).toEqual([[0], []])
    await clock.run(1_000)
    expect([one.renewed, two.renewed]).toEqual([[0], [1_000]])
  })

  test('is not renewed by the response to a closed renewal', async () => {
    const { client, clock, first } = createFakeMembers(1)
    /** For each request, a function that sends the response. */
    const respond: (() => void)[] = []
    first.onKeepAlive = ({ ID }, stream) =>
      respond.push(() => stream.send({ ID, TTL: TTL_SECONDS }))
    const other = client.lease.keepAlive({ ...lease, id: 8n }, {})
    const gone = record()
    const leaving = client.lease.keepAlive(lease, gone.listener)
    await clock.run(1_000)
    leaving.close()
    const { renewed, listener } = record()
    client.lease.keepAlive(lease, listener)
    await clock.run(10)
    respond[1]!()
    await clock.run(10)
    expect([renewed, gone.renewed]).toEqual([[], []])
    respond[2]!()
    await clock.run(10)
    expect(renewed).toEqual([1_000])
    other.close()
  })

  test('is renewed on another member if requests of closed renewals get no response', async () => {
    const { client, clock, members } = createFakeMembers(2)
    acceptRenewals(members[1]!)
    const other = client.lease.keepAlive({ ...lease, id: 8n, ttlSeconds: 1_000 }, {})
    await clock.run(1)
    for (let i = 0; i < 64; i++) client.lease.keepAlive(lease, {}).close()
    const { renewed, listener } = record()
    client.lease.keepAlive(lease, listener)
    await clock.run(1_000)
    expect(members[0]!.keepAlives[0]!.closed).toBeUndefined()
    await clock.run(2_500)
    expect(members[0]!.keepAlives[0]!.closed).toBeDefined()
    expect(renewed).toHaveLength(1)
    other.close()
  })

  test('leaves a silent member even if every renewal is closed before it times out', async () => {
    const { client, clock, members } = createFakeMembers(2)
    acceptRenewals(members[1]!)
    const other = client.lease.keepAlive({ ...lease, id: 8n, ttlSeconds: 1_000 }, {})
    for (let i = 0; i < 100; i++) {
      client.lease.keepAlive(lease, {}).close()
      await clock.run(40)
    }
    expect(members[0]!.keepAlives[0]!.closed).toBeDefined()
    other.close()
  })

  test('can be renewed by hundreds of callers on one stream', async () => {
    const { client, clock, first } = createFakeMembers(1)
    first.onKeepAlive = ({ ID }, stream) =>
      clock.after(5, () => stream.send({ ID, TTL: TTL_SECONDS }))
    const other = record()
    client.lease.keepAlive({ ...lease, id: 8n }, other.listener)
    const many = record()
    for (let i = 0; i < 300; i++) client.lease.keepAlive(lease, many.listener)
    const once = Array.from({ length: 300 }, () => client.lease.keepAliveOnce(7n))
    await clock.run(20)
    expect(await Promise.all(once)).toEqual(once.map(() => TTL_SECONDS))
    await clock.run(9_000)
    expect(many.renewed.filter((sentAtMs) => sentAtMs === 0)).toHaveLength(300)
    expect([...many.lost, ...other.lost]).toEqual([])
    expect(first.keepAlives).toHaveLength(1)
    expect(client.metrics().endpointFailures).toBe(0)
  })

  test('is not affected by errors that the listeners of other leases throw', async () => {
    const { client, clock, first } = createFakeMembers(1)
    acceptRenewals(first)
    const thrown: unknown[] = []
    const queue = globalThis.queueMicrotask
    const spy = jest.spyOn(globalThis, 'queueMicrotask').mockImplementation((run) =>
      queue(() => {
        try {
          run()
        } catch (error) {
          thrown.push((error as Error).message)
        }
      }),
    )
    const bad: KeepAliveListener = {
      onRenewed() {
        throw new Error('renewed')
      },
      onLost() {
        throw new Error('lost')
      },
    }
    client.lease.keepAlive({ ...lease, id: 8n }, bad)
    const { renewed, lost, listener } = record()
    client.lease.keepAlive(lease, listener)
    await clock.run(3_100)
    expect(renewed).toEqual([0, 3_000])
    client.close()
    expect(lost.map(({ code }) => code)).toEqual(['closed'])
    await flushPromises()
    spy.mockRestore()
    expect(thrown).toEqual(['renewed', 'renewed', 'lost'])
  })

  test('is lost if the server does not know it', async () => {
    const { client, clock, first } = createFakeMembers(1)
    acceptRenewals(first)
    const { lost, listener } = record()
    client.lease.keepAlive(lease, listener)
    await clock.run(1_000)
    acceptRenewals(first, 0)
    await clock.run(5_000)
    expect(lost.map((error) => error.code)).toEqual(['lease-not-found'])
    expect(clock.timerCount).toBe(0)
  })

  test('is lost after a TTL without a response, and not before', async () => {
    const { client, clock, members } = createFakeMembers(3)
    acceptRenewals(members[0]!)
    const { lost, listener } = record()
    client.lease.keepAlive(lease, listener)
    await clock.run(100)
    for (const member of members) member.onKeepAlive = () => {}
    await clock.run(8_899)
    expect(lost).toEqual([])
    await clock.run(2)
    expect(lost.map((error) => error.code)).toEqual(['lease-expired'])
    expect(clock.timerCount).toBe(0)
  })

  test('is renewed on another member if the first does not respond', async () => {
    const { client, clock, members } = createFakeMembers(3)
    acceptRenewals(members[0]!)
    acceptRenewals(members[1]!)
    const { renewed, lost, listener } = record()
    client.lease.keepAlive(lease, listener)
    await clock.run(100)
    members[0]!.onKeepAlive = () => {}
    await clock.run(29_900)
    expect(lost).toEqual([])
    expect(renewed.slice(0, 3)).toEqual([0, 4_500, 7_500])
    expect(members[0]!.keepAlives[0]!.closed).toBeDefined()
    expect(renewedLeases(members[1]!).length).toBeGreaterThan(5)
  })

  test('with a TTL of 5 s survives if two of three members do not respond', async () => {
    const { client, clock, members } = createFakeMembers(3)
    for (const member of members) acceptRenewals(member, 5)
    const { renewed, lost, listener } = record()
    client.lease.keepAlive({ ...lease, ttlSeconds: 5 }, listener)
    await clock.run(100)
    for (const member of members.slice(0, 2)) {
      member.onKeepAlive = () => {}
      member.onStatus = neverAnswer
    }
    await clock.run(60_000)
    expect(lost).toEqual([])
    expect(renewed[1]).toBeLessThan(5_000 * (2 / 3) + 100)
    expect(renewed.length).toBeGreaterThan(30)
  })

  test('is not sent to a silent member again just because the others have no leader', async () => {
    const { client, clock, members } = createFakeMembers(3)
    for (const member of members) acceptRenewals(member, 5)
    const { renewed, lost, listener } = record()
    client.lease.keepAlive({ ...lease, ttlSeconds: 5 }, listener)
    await clock.run(100)
    members[0]!.onKeepAlive = () => {}
    members[0]!.onStatus = neverAnswer
    for (const member of members.slice(1))
      member.onKeepAlive = (_request, stream) => stream.fail(etcdErrors.noLeader.error())
    await clock.run(3_000)
    for (const member of members.slice(1)) acceptRenewals(member, 5)
    await clock.run(1_000)
    expect(members[0]!.keepAlives).toHaveLength(1)
    expect(lost).toEqual([])
    expect(renewed).toHaveLength(2)
  })

  test('can be renewed even if all members are slow', async () => {
    const { client, clock, members } = createFakeMembers(3)
    for (const member of members)
      member.onKeepAlive = ({ ID }, stream) => clock.after(1_600, () => stream.send({ ID, TTL: 5 }))
    const { lost, listener } = record()
    client.lease.keepAlive({ ...lease, ttlSeconds: 5 }, listener)
    await clock.run(60_000)
    expect(lost).toEqual([])
  })

  test('with a short TTL can be kept on a slow link, once the client has seen the delay', async () => {
    const { client, clock, members } = createFakeMembers(3)
    for (const member of members)
      member.onKeepAlive = ({ ID }, stream) => clock.after(700, () => stream.send({ ID, TTL: 2 }))
    const losses: number[] = []
    for (let id = 1n; id <= 4n; id++) {
      const { lost, listener } = record()
      client.lease.keepAlive({ id, ttlSeconds: 2, grantedAtMs: clock.now() - 700 }, listener)
      await clock.run(5_000)
      losses.push(lost.length)
    }
    expect(losses.slice(1)).toEqual([0, 0, 0])
  })

  test('is renewed on another member when the stream breaks', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members) acceptRenewals(member)
    const { renewed, lost, listener } = record()
    client.lease.keepAlive(lease, listener)
    await clock.run(1_000)
    members[0]!.keepAlives[0]!.fail(etcdErrors.stopped.error())
    await clock.run(10)
    expect(renewed).toEqual([0, 1_000])
    expect(lost).toEqual([])
  })

  test('is not renewed by a response on a broken stream', async () => {
    const { client, clock, members } = createFakeMembers(2)
    members[0]!.onKeepAlive = () => {}
    const { renewed, lost, listener } = record()
    client.lease.keepAlive(lease, listener)
    await clock.run(100)
    const [old] = members[0]!.keepAlives
    members[1]!.isUp = false
    members[0]!.isUp = false
    old!.fail(etcdErrors.stopped.error())
    old!.send({ ID: 7n, TTL: 9 })
    await clock.run(8_800)
    expect(renewed).toEqual([])
    await clock.run(200)
    expect(lost.map((error) => error.code)).toEqual(['lease-expired'])
  })

  test('is lost if the process was paused for longer than its TTL', async () => {
    const { client, clock, members } = createFakeMembers(1)
    const { lost, listener } = record()
    members[0]!.isUp = false
    client.lease.keepAlive({ ...lease, grantedAtMs: -20_000 }, listener)
    await clock.run(1)
    expect(lost.map((error) => error.code)).toEqual(['lease-expired'])
  })

  test('whose TTL is unknown is tried on one member after another', async () => {
    const { client, clock, members } = createFakeMembers(2)
    acceptRenewals(members[1]!)
    const { renewed, lost, listener } = record()
    const keepAlive = client.lease.keepAlive(7n, listener)
    expect(keepAlive.aliveUntilMs).toBeUndefined()
    await clock.run(3_500)
    expect(renewed).toEqual([2_000])
    expect(lost).toEqual([])
  })

  test('is not renewed after close()', async () => {
    const { client, clock, first } = createFakeMembers(1)
    acceptRenewals(first)
    const { lost, listener } = record()
    const keepAlive = client.lease.keepAlive(lease, listener)
    await clock.run(100)
    keepAlive.close()
    keepAlive.close()
    await clock.run(20_000)
    expect(renewedLeases(first)).toEqual([7n])
    expect(lost).toEqual([])
    expect(first.keepAlives[0]!.closed).toBeDefined()
    expect(clock.timerCount).toBe(0)
  })

  test('is lost if the credentials are rejected', async () => {
    const { client, clock, members } = createFakeMembers(2)
    members[0]!.onKeepAlive = (_request, stream) =>
      stream.fail(new RpcError(Status.UNAUTHENTICATED, 'etcdserver: invalid auth token'))
    const { lost, listener } = record()
    client.lease.keepAlive(lease, listener)
    await clock.run(10)
    expect(lost.map((error) => error.code)).toEqual(['unauthenticated'])
    expect(clock.timerCount).toBe(0)
  })
})

test('await using stops the renewal', async () => {
  const { client, clock, first } = createFakeMembers(1)
  acceptRenewals(first)
  {
    await using _alive = client.lease.keepAlive(lease)
    await clock.run(10)
  }
  await clock.run(10)
  expect(first.keepAlives[0]!.closed).toBeDefined()
  expect(clock.timerCount).toBe(0)
})

test('an invalid lease is rejected, and the message describes it', async () => {
  const { client } = createFakeMembers(1)
  const odd = (value: unknown) => value as bigint
  for (const use of [
    async (value: bigint) => client.lease.revoke(value),
    async (value: bigint) => client.lease.timeToLive(value),
    async (value: bigint) => client.lease.keepAliveOnce(value),
    async (value: bigint) => client.lease.keepAlive(value),
    async (value: bigint) => client.kv.put('a', '1', { lease: value }),
    async (value: bigint) => compare('a').lease('=', value),
  ]) {
    await expect(use(odd('7'))).rejects.toThrow("not the string '7'.")
    await expect(use(odd({ id: '7' }))).rejects.toThrow("an object whose id is the string '7'.")
    await expect(use(odd(new Date(0)))).rejects.toThrow(
      'an instance of Date whose id is undefined.',
    )
    await expect(use(-1n)).rejects.toMatchObject({ code: 'invalid-argument' })
  }
  expect(() => client.lease.keepAlive({ ...lease, ttlSeconds: Number.NaN })).toThrow(
    'an object whose ttlSeconds is NaN.',
  )
})

describe('a single renewal', () => {
  test('returns the TTL', async () => {
    const { client, first } = createFakeMembers(1)
    acceptRenewals(first, 33)
    expect(await client.lease.keepAliveOnce(7n)).toBe(33)
  })

  test('times out, and leaves no timer', async () => {
    const { client, clock } = createFakeMembers(2)
    const once = client.lease.keepAliveOnce(7n, { timeoutMs: 500 }).catch((error) => error)
    await clock.run(501)
    expect((await once).code).toBe('deadline-exceeded')
    expect(clock.timerCount).toBe(0)
  })

  test('can be aborted', async () => {
    const { client, clock } = createFakeMembers(1)
    const abort = new AbortController()
    const once = client.lease.keepAliveOnce(7n, { signal: abort.signal }).catch((error) => error)
    await flushPromises()
    abort.abort()
    expect((await once).code).toBe('cancelled')
    expect(clock.timerCount).toBe(0)
  })
})
