/** Contended values: every client is served, also after one has died or hung in line. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { sleep } from '../../../client/internal.js'
import { FleetSimulation } from '../../../test/support/simulated-cluster/fleet-simulation.js'
import type { Worker } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { Counter, RateLimiter, stm } from '../../index.js'

let sim: FleetSimulation
afterEach(() => sim.stop())

/** Calls the operations again and again. Returns a function that stops them. */
function keepCalling(operations: readonly (() => Promise<unknown>)[]): () => Promise<unknown> {
  let isStopped = false
  const loops = operations.map(async (operation) => {
    while (!isStopped) await operation()
  })
  return () => {
    isStopped = true
    return sim.settle(Promise.all(loops))
  }
}

const adding = ({ client }: Worker) => {
  const counter = new Counter(client, 'c')
  return () => counter.add()
}
const increment = ({ client }: Worker, work?: (attempt: number) => Promise<void>) => {
  let attempt = 0
  return stm(client, async (tx) => {
    tx.put('k', Number((await tx.get('k')) ?? 0) + 1)
    await work?.(++attempt)
  })
}

describe.each(['conclave', 'etcd'] as const)('on %s', (server) => {
  test('a far client sets a counter to which others add without a pause', async () => {
    sim = await FleetSimulation.start()
    const [a, b, far] = await sim.addFleet(3, server)
    const stop = keepCalling([adding(a!), adding(b!)])
    await sim.run(50)
    expect(await sim.settle(new Counter(far!.client, 'c').set(-1e6))).toBeGreaterThan(0)
    await stop()
    expect((await sim.keys()).filter((key) => key.includes('turns'))).toEqual([])
  })

  test('a slow transaction commits beside a client that has never lost', async () => {
    sim = await FleetSimulation.start()
    const [near, far] = await sim.addFleet(2, server)
    const stop = keepCalling([() => increment(near!, () => sleep(near!.clock, 50))])
    let attempts = 0
    const work = (attempt: number) => {
      attempts = attempt
      return sleep(far!.clock, 1_500)
    }
    await sim.settle(increment(far!, work))
    expect(attempts).toBeLessThanOrEqual(4)
    await stop()
    // Its turn leaves no lease that stays for hours.
    const { lessor } = (await sim.members.leader()).member!.machine
    expect([...lessor.records()].filter(({ ttlSeconds }) => ttlSeconds > 660)).toEqual([])
  })

  test('each addition gets its own value, also while the leader is killed', async () => {
    sim = await FleetSimulation.start(3)
    const values: number[] = []
    const adds = (await sim.addFleet(5, server)).map(adding)
    const stop = keepCalling(adds.map((add) => async () => values.push(await add())))
    await sim.until('additions', () => values.length > 50)
    await sim.members.kill(await sim.members.leader())
    await sim.until('more additions', () => values.length > 150)
    await stop()
    expect(values.sort((a, b) => a - b)).toEqual(values.map((_, i) => i + 1))
    expect((await sim.members.fingerprints()).size).toBe(1)
  })

  test('a limiter grants its rate and no more, while most waiting calls time out', async () => {
    sim = await FleetSimulation.start()
    const rate = { limit: 20, intervalMs: 1_000, burst: 5 }
    const limiters = (await sim.addFleet(12, server)).map(
      ({ client }) => new RateLimiter(client, 'l', rate),
    )
    let granted = 0
    const acquire = (one: RateLimiter) =>
      one.acquire({ waitMs: 200 }).then(
        () => granted++,
        () => {},
      )
    const stop = keepCalling(limiters.map((one) => () => acquire(one)))
    await sim.run(3_000)
    expect(granted).toBeGreaterThan(55)
    expect(granted).toBeLessThanOrEqual(65)
    await stop()
  })
})

test.each([1, 8])(
  '%i clients that die in line delay callers with short time limits by seconds',
  async (count) => {
    sim = await FleetSimulation.start()
    const fleet = (await sim.addFleet(count + 2, 'etcd')).slice(0, -1)
    const counter = new Counter(fleet.pop()!.client, 'c')
    for (const worker of fleet)
      await sim.settle(worker.client.kv.put(`c/turns/exact-${worker.name}`, '0'))
    let failures = 0
    const stop = keepCalling([
      () =>
        counter.add(1, { timeoutMs: 300 }).then(
          () => sleep(counter.client.clock, 20),
          () => failures++,
        ),
    ])
    await sim.run(3_000)
    await stop()
    expect((await sim.keys()).filter((key) => key.includes('turns'))).toEqual([])
    expect(failures).toBeGreaterThan(0)
  },
)

test('a transaction that hangs in its turn does not stop the others', async () => {
  sim = await FleetSimulation.start()
  const [near, far] = await sim.addFleet(2)
  let [commits, hungAt] = [0, Number.POSITIVE_INFINITY]
  const stop = keepCalling([
    () => increment(near!, () => sleep(near!.clock, 20)).then(() => commits++),
  ])
  void increment(far!, async (attempt) => {
    if (attempt < 3) return sleep(far!.clock, 50)
    hungAt = commits
    await new Promise(() => {})
  })
  await sim.until('commits after the hang', () => commits > hungAt + 30, 4_000)
  await stop()
  expect(await sim.keys()).toEqual(['k', 'warm'])
})

test.each([1, 2])(
  '%i clients that died waiting for a slow limiter hold back no permit',
  async (count) => {
    sim = await FleetSimulation.start()
    const fleet = await sim.addFleet(count + 1)
    const rate = { limit: 1, intervalMs: 3_600_000, burst: 3 }
    const [alive, ...dead] = fleet.map(({ client }) => new RateLimiter(client, 'l', rate))
    await sim.settle(alive!.acquire({ permits: 3 }))
    for (const limiter of dead) limiter.acquire().catch(() => {})
    await sim.run(1_000)
    for (const worker of fleet.slice(1)) sim.kill(worker)
    await sim.settle(alive!.client.kv.delete('l/bucket'))
    for (let i = 0; i < 3; i++) await sim.settle(alive!.acquire({ waitMs: 5_000 }))
    expect(await sim.keys()).toEqual(['l/bucket', 'warm'])
  },
)

test('a slow waiter holds back neither a process with a higher rate nor a raised limit', async () => {
  sim = await FleetSimulation.start()
  const [a, b, c] = await sim.addFleet(3)
  const create = ({ client }: Worker, intervalMs: number) =>
    new RateLimiter(client, 'l', { limit: 1, intervalMs })
  const [slow, fast] = [create(a!, 3_600_000), create(b!, 100)]
  await sim.settle(slow.acquire())
  slow.acquire().catch(() => {})
  await sim.run(20)
  for (let i = 0; i < 5; i++) await sim.settle(fast.acquire({ waitMs: 3_000 }))
  sim.kill(a!)
  await sim.settle(b!.client.kv.put('l/waiters/exact-dead', '3600000'))
  const waiting = create(c!, 3_600_000).acquire({ waitMs: 3_000 })
  await sim.run(1_000)
  await sim.settle(fast.setLimit({ limit: 1, intervalMs: 100 }))
  await expect(sim.settle(waiting)).resolves.toBeUndefined()
})
