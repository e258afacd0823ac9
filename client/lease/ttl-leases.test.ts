/** Keys with `ttlSeconds`, on a simulated cluster. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { ConclaveError, json } from '../index.js'
import { TtlLeases } from './ttl-leases.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

test('no key expires early, or much later', async () => {
  const { client } = sim.worker('a', undefined, 'auto')
  const due = new Map<string, number>()
  const lateMs: number[] = []
  client
    .watch({ all: true })
    .on('delete', ({ kv }) => lateMs.push(sim.now - due.get(kv.keyString)!))
  for (let i = 0; i < 30; i++) {
    const ttlSeconds = [1, 5, 40][i % 3]!
    const kv = client.namespace(`${i}/`).kv.withCodec(json<number>())
    due.set(`${i}/k`, sim.now + ttlSeconds * 1_000)
    await sim.settle<unknown>(kv[i % 2 ? 'put' : 'create']('k', i, { ttlSeconds }))
    await sim.run(130)
  }
  await sim.run(45_000)
  expect(lateMs.filter((ms) => ms >= 0 && ms <= 3_500)).toHaveLength(30)
  expect(await sim.settle(client.lease.list())).toHaveLength(1)
})

test('a put keeps its place among the writes, and replaces the TTL of an earlier one', async () => {
  const { kv } = sim.worker('a', undefined, 'auto').client
  const short = { ttlSeconds: 2 }
  await sim.settle(
    Promise.all([
      kv.put('a', '', short),
      kv.put('a', ''),
      kv.put('b', '', short),
      kv.put('b', '', { ttlSeconds: 60 }),
    ]),
  )
  await sim.run(6_000)
  expect(await sim.keys()).toEqual(['a', 'b'])
})

test.each(['answerLost', 'arrivesLate', 'held'] as const)(
  'a put survives a fault in the grant, and a revoked lease: %s',
  async (fault) => {
    const { client, injectFault } = sim.worker('a')
    void injectFault('LeaseGrant', fault)
    for (const key of ['a', 'b']) {
      await sim.settle(client.kv.put(key, '', { ttlSeconds: 3_600 }))
      const leases = await sim.settle(client.lease.list())
      expect([await sim.keys(), leases.length]).toEqual([[key], 1])
      await sim.settle(client.lease.revoke(leases[0]!))
    }
  },
)

test.each([
  { ttlSeconds: 0 },
  { ttlSeconds: 1.5 },
  { ttlSeconds: 1, lease: 1n },
  { ttlSeconds: 1, ignoreLease: true },
])('refuses %p', async (options) => {
  const { client, calls } = sim.worker('a')
  expect((await sim.failure(client.kv.put('a', '', options))).code).toBe('invalid-argument')
  expect(calls.get('LeaseGrant')).toBeUndefined()
})

/** Returns a function that tells which lease a key gets, and the times of its clock. */
function createChooser() {
  const { client } = sim.worker('a')
  const time = { wallMs: 0 }
  const clock = { ...client.clock, now: () => 0, wall: () => time.wallMs }
  const lease = {
    grant: async () => ({ id: 0n, ttlSeconds: 0, grantedAtMs: 0 }),
    keepAliveOnce: async () => 0,
  }
  const leases = new TtlLeases({ clock, random: client.random, lease })
  return {
    time,
    leases,
    choose: (key: string, ttlMs: number) => leases.write(key, ttlMs, {}, async (id) => id),
  }
}

test.each<[string, number, (i: number) => [string, number]]>([
  ['one key', 1, () => ['k', 3_600_000]],
  ['as many keys', 64, (i) => [`${i}`, 3_600_000]],
  ['as many TTLs', 300, (i) => [`${i}`, 1_000 * (i + 1)]],
])('70,000 puts with %s take at most %d leases', async (_, max, toPut) => {
  const { choose } = createChooser()
  const ids = new Set<bigint>()
  for (let i = 0; i < 70_000; i++) ids.add(await choose(...toPut(i)))
  expect(ids.size).toBeLessThanOrEqual(max)
})

test('a lease that has aged while the machine was suspended takes no more keys', async () => {
  const { choose, time } = createChooser()
  const before = await choose('a', 60_000)
  time.wallMs += 30_000
  expect((await choose('a', 60_000)) === before).toBe(false)
})

test('a write that is denied on a shared lease tries one lease of its own', async () => {
  const { choose, leases } = createChooser()
  const shared = await choose('a', 60_000)
  const wasShared: boolean[] = []
  const denied = leases.write('b', 60_000, {}, async (id) => {
    wasShared.push(id === shared)
    throw new ConclaveError('permission-denied', 'denied')
  })
  await expect(denied).rejects.toThrow('denied')
  expect(wasShared).toEqual([true, false])
})

test('after a revocation, allowed writes go on, and denied ones take no more leases', async () => {
  const { choose, leases } = createChooser()
  const forbidden = new Set<bigint>()
  for (let i = 0; i < 70_000; i++) forbidden.add(await choose(`revoked/${i}`, 60_000))
  const added = new Set<bigint>()
  const put = (key: string) =>
    leases.write(key, 60_000, {}, async (id) => {
      if (!forbidden.has(id)) added.add(id)
      if (forbidden.has(id) || key === 'revoked') throw new ConclaveError('permission-denied', 'no')
    })
  for (let i = 0; i < 100; i++)
    await Promise.all([put(`a/${i}`), put(`b/${i}`), expect(put('revoked')).rejects.toThrow('no')])
  expect(added.size).toBe(2)
})
