/** Rate limiters: how many permits they grant, even with wrong clocks and failed requests. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Clock } from '../../client/host/clock.js'
import { type Client, connect } from '../../client/index.js'
import { SeededRandom } from '../../test/support/random.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { RateLimiter, type RateLimiterOptions } from '../index.js'

const PER_SECOND: RateLimiterOptions = { limit: 10, intervalMs: 1_000 }
const BUCKET = { ...PER_SECOND, burst: 10 }

let sim: RecipeSimulation
let worker: Worker
let limiter: RateLimiter

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('a')
  limiter = new RateLimiter(worker.client, 'r', PER_SECOND)
})
afterEach(() => sim.stop())

const txns = () => worker.calls.get('Txn') ?? 0
const countGranted = async (one: RateLimiter, times: number) => {
  let granted = 0
  for (let i = 0; i < times; i++) if (await sim.settle(one.tryAcquire())) granted++
  return granted
}
/** Acquires permits for the given time, and returns how many were granted. */
const acquireFor = async (one: RateLimiter, forMs: number) => {
  const endsAtMs = sim.now + forMs
  let granted = 0
  while (sim.now < endsAtMs) {
    const waitMs = endsAtMs - sim.now
    if (
      await one.acquire({ waitMs }).then(
        () => true,
        () => false,
      )
    )
      granted++
  }
  return granted
}
/** Creates a client with a wrong wall clock. */
const clientAt = (name: string, wallOf: (ms: number) => number): Client => {
  const { clock } = sim.worker(name)
  const skewed: Clock = {
    now: () => clock.now(),
    wall: () => wallOf(clock.wall()),
    after: (ms, run) => clock.after(ms, run),
    soon: (run) => clock.soon(run),
  }
  const client = connect({
    endpoints: sim.members.machines.map(({ clientUrl }) => clientUrl),
    transport: sim.members.network.createView(name),
    clock: skewed,
    random: new SeededRandom(77),
    pipeline: 'off',
  })
  clients.push(client)
  return client
}
const clients: Client[] = []
afterEach(() => {
  for (const client of clients.splice(0)) client.close()
})

describe('a rate limiter', () => {
  test('grants its burst at once, then permits at its rate', async () => {
    limiter = new RateLimiter(worker.client, 'r', BUCKET)
    expect(await countGranted(limiter, 15)).toBe(10)
    expect(await sim.settle(limiter.available())).toBe(0)
    await sim.run(500)
    expect(await countGranted(limiter, 15)).toBe(5)
    await sim.run(60_000)
    expect(await countGranted(limiter, 15)).toBe(10)
  })

  test('serves waiting calls in order, even if they need several permits', async () => {
    limiter = new RateLimiter(worker.client, 'r', BUCKET)
    await countGranted(limiter, 10)
    const beganAtMs = sim.now
    const order: string[] = []
    const times: number[] = []
    const wait = async (name: string, permits: number) => {
      await limiter.acquire({ permits })
      order.push(name)
      times.push(sim.now - beganAtMs)
    }
    await sim.settle(Promise.all([wait('a', 1), wait('b', 5), wait('c', 1)]))
    expect(order).toEqual(['a', 'b', 'c'])
    expect(times[1]).toBeGreaterThanOrEqual(600)
    expect(times[2]).toBeGreaterThanOrEqual(700)
    expect(times[2]).toBeLessThan(1_200)
  })

  test('takes one round trip for all waiting calls, and none while a block of tokens lasts', async () => {
    await countGranted(limiter, 1)
    const before = txns()
    await countGranted(limiter, 1)
    expect(txns() - before).toBe(1)
    await sim.settle(Promise.all(Array.from({ length: 8 }, () => limiter.acquire())))
    expect(txns() - before).toBeLessThanOrEqual(3)
    const blocks = new RateLimiter(worker.client, 'blocks', { ...PER_SECOND, blockSize: 5 })
    await countGranted(blocks, 1)
    const inBlock = txns()
    expect(await countGranted(blocks, 4)).toBe(4)
    expect(txns()).toBe(inBlock)
  })

  test('is shared by all processes', async () => {
    const others = ['b', 'c', 'd'].map(
      (name) => new RateLimiter(sim.worker(name).client, 'r', PER_SECOND),
    )
    const granted = await sim.settle(
      Promise.all([limiter, ...others].map((one) => acquireFor(one, 10_000))),
    )
    const sum = granted.reduce((a, b) => a + b)
    expect(sum).toBeLessThanOrEqual(10 + 100)
    expect(sum).toBeGreaterThan(90)
  })

  test('drops the tokens of an unused block once the bucket has refilled', async () => {
    const blocks = new RateLimiter(worker.client, 'b', { ...PER_SECOND, blockSize: 10 })
    await countGranted(blocks, 1)
    await sim.run(5_000)
    expect(await countGranted(blocks, 30)).toBe(10)
  })

  test('is full again after a reset', async () => {
    await countGranted(limiter, 10)
    await sim.settle(limiter.reset())
    expect(await countGranted(limiter, 15)).toBe(10)
  })

  test('says how many permits are left, and when a refused call will succeed', async () => {
    expect(await sim.settle(limiter.take({ permits: 8 }))).toEqual({
      granted: true,
      remaining: 2,
      retryAfterMs: 0,
    })
    const { granted, remaining, retryAfterMs } = await sim.settle(limiter.take({ permits: 7 }))
    expect([granted, remaining]).toEqual([false, 2])
    await sim.run(retryAfterMs - 100)
    expect(await sim.settle(limiter.tryAcquire({ permits: 7 }))).toBe(false)
    await sim.run(100)
    expect(await sim.settle(limiter.tryAcquire({ permits: 7 }))).toBe(true)
  })

  test('does not refuse a call because another one is waiting for the cluster', async () => {
    const results = await sim.settle(Promise.all([limiter.acquire(), limiter.tryAcquire()]))
    expect(results[1]).toBe(true)
  })
})

describe('a burst of calls in one process', () => {
  const hourly = { limit: 1_500, intervalMs: 3_600_000_000 }

  test.each([
    ['one object', 1, 1],
    ['an object for each call', 2_000, 1],
    ['one object with blocks', 1, 100],
  ])('on %s gets exactly the permits in a few requests', async (_name, objects, blockSize) => {
    const limiters = Array.from(
      { length: objects },
      () => new RateLimiter(worker.client, 'burst', { ...hourly, blockSize }),
    )
    const calls = Array.from({ length: 2_000 }, (_, i) => limiters[i % objects]!.tryAcquire())
    const results = await sim.settle(Promise.all(calls))
    expect(results.lastIndexOf(true)).toBe(1_499)
    expect(results.indexOf(false)).toBe(1_500)
    expect(txns()).toBeLessThanOrEqual(6)
  })

  test('takes no permit for a call that has been aborted', async () => {
    const controller = new AbortController()
    const aborted = limiter.tryAcquire({ permits: 10, signal: controller.signal })
    controller.abort()
    expect(await sim.failure(aborted)).toMatchObject({ code: 'cancelled' })
    expect(await countGranted(limiter, 15)).toBe(10)
  })
})

describe('the key of a bucket', () => {
  test.each([200, 5_000, 70_000])(
    'stays for the %d ms in which it refills, and then expires',
    async (intervalMs) => {
      const visit = (name: string) =>
        new RateLimiter(worker.client, name, { limit: 1, intervalMs }).tryAcquire()
      await sim.settle(visit('early'))
      // The latest moment at which a key can still get the first key's lease.
      await sim.run(Math.max(3_900, intervalMs / 2.2))
      await sim.settle(visit('late'))
      await sim.run(intervalMs)
      expect(await sim.keys()).toContain('late/bucket')
      await sim.run(Math.max(12_000, 1.5 * intervalMs))
      expect(await sim.keys()).toEqual([])
    },
  )

  test('shares its lease with those of other names', async () => {
    const visits = Array.from({ length: 1_500 }, (_, i) =>
      new RateLimiter(worker.client, `visitors/${i}`, PER_SECOND).tryAcquire(),
    )
    expect(await sim.settle(Promise.all(visits))).not.toContain(false)
    expect(worker.calls.get('LeaseGrant')).toBe(2)
  })

  test('gets a new lease if an operator has revoked the old one', async () => {
    await countGranted(limiter, 1)
    const { lease } = (await sim.settle(worker.client.kv.get('r/bucket')))!
    await sim.settle(worker.client.lease.revoke(lease))
    expect(await countGranted(limiter, 1)).toBe(1)
  })
})

describe('a change of the rate', () => {
  test('in a deployment fails neither version, and grants no more than the higher rate', async () => {
    const next = new RateLimiter(sim.worker('b').client, 'r', { limit: 20, intervalMs: 1_000 })
    expect([await countGranted(limiter, 5), await countGranted(next, 20)]).toEqual([5, 15])
    const both = await sim.settle(Promise.all([limiter, next].map((one) => acquireFor(one, 5_000))))
    expect(both[0]! + both[1]!).toBeLessThanOrEqual(101)
    expect(await sim.settle(acquireFor(next, 5_000))).toBeGreaterThan(95)
  })

  test('gives a token bucket the added burst once, however often the rates take turns', async () => {
    const open = (burst: number) =>
      new RateLimiter(worker.client, 'r', { limit: 1, intervalMs: 3_600_000, burst })
    const counts = []
    for (const burst of [5, 20, 5, 20, 30]) counts.push(await countGranted(open(burst), 40))
    expect(counts).toEqual([5, 15, 0, 0, 10])
  })

  test('by setLimit applies to all processes, outlasts idle times, and ends with reset', async () => {
    const other = new RateLimiter(sim.worker('b').client, 'r', PER_SECOND)
    await countGranted(other, 1)
    await sim.settle(limiter.setLimit({ limit: 3, intervalMs: 60_000 }))
    // The permit from before still counts.
    expect(await countGranted(other, 10)).toBe(2)
    expect(other.limit).toBe(3)
    await sim.run(300_000)
    expect(await countGranted(other, 10)).toBe(3)
    await sim.settle(limiter.reset())
    expect(await countGranted(other, 15)).toBe(10)
  })

  test('by setLimit keeps the burst option, and a higher burst applies to new objects', async () => {
    const options = { limit: 100, intervalMs: 60_000, burst: 5 }
    const create = () => new RateLimiter(worker.client, 'r', options)
    await sim.settle(create().setLimit({ limit: 50, intervalMs: 60_000 }))
    expect(await sim.settle(create().available())).toBe(5)
    await sim.settle(create().setLimit({ ...options, burst: 20 }))
    expect(await sim.settle(create().tryAcquire({ permits: 10 }))).toBe(true)
  })

  test('by setLimit reaches a call that is waiting', async () => {
    const slow = new RateLimiter(sim.worker('b').client, 'r', { limit: 1, intervalMs: 3_600_000 })
    await countGranted(slow, 1)
    const waiting = slow.acquire({ waitMs: 3_000 })
    await sim.settle(slow.setLimit(PER_SECOND))
    await expect(sim.settle(waiting)).resolves.toBeUndefined()
  })

  test('to a burst below the permits of a call rejects that call', async () => {
    await sim.settle(
      new RateLimiter(worker.client, 'r', PER_SECOND).setLimit({ limit: 2, intervalMs: 1_000 }),
    )
    expect(await sim.failure(limiter.take({ permits: 5 }))).toMatchObject({
      code: 'invalid-argument',
      message: expect.stringMatching(/from 1 to 2, not 5\..* raise limit/),
    })
  })
})

describe('the clocks of a token bucket', () => {
  beforeEach(() => {
    limiter = new RateLimiter(worker.client, 'r', BUCKET)
  })

  /**
   * Returns how many permits are granted to two clients in the four seconds after the burst, if the
   * second client has this wall clock.
   */
  const grantedWith = async (wallOf: (ms: number) => number) => {
    const other = new RateLimiter(clientAt('skewed', wallOf), 'r', BUCKET)
    await countGranted(limiter, 10)
    const granted = await sim.settle(
      Promise.all([acquireFor(limiter, 4_000), acquireFor(other, 4_000)]),
    )
    return granted.reduce((a, b) => a + b)
  }

  test('a clock that is behind grants no extra permits', async () => {
    const granted = await grantedWith((ms) => ms - 3_600_000)
    expect(granted).toBeGreaterThan(30)
    expect(granted).toBeLessThanOrEqual(40)
  })

  test('a clock that is ahead grants one more burst, and does not block others', async () => {
    const granted = await grantedWith((ms) => ms + 3_600_000)
    expect(granted).toBeLessThanOrEqual(50)
    expect(granted).toBeGreaterThan(40)
    expect(await sim.settle(acquireFor(limiter, 4_000))).toBeGreaterThan(30)
  })

  test('a clock that jumps back and forth grants one more burst', async () => {
    let jumps = 0
    const granted = await grantedWith((ms) => (jumps++ % 2 === 0 ? ms : ms + 60_000))
    expect(granted).toBeLessThanOrEqual(50)
  })

  test('a bucket written by a clock in the far future can be used', async () => {
    const future = new RateLimiter(
      clientAt('f', () => 9e12),
      'r',
      PER_SECOND,
    )
    await sim.settle(future.tryAcquire())
    await countGranted(limiter, 9)
    expect(await sim.settle(acquireFor(limiter, 2_000))).toBeGreaterThan(15)
  })
})

describe('invalid arguments and failures', () => {
  test('invalid options and values are rejected', async () => {
    const create =
      (options: Partial<RateLimiterOptions>, name = 'r') =>
      () =>
        new RateLimiter(worker.client, name, { ...PER_SECOND, ...options })
    expect(create({}, '')).toThrow(/empty/)
    for (const options of [
      { limit: 0 },
      { limit: Number.NaN },
      { intervalMs: -1 },
      { burst: 0 },
      { burst: 1.5 },
      { blockSize: 11 },
      { waitersMax: 0 },
    ])
      expect(create(options)).toThrow(/must be an? .*(number|integer)/)
    for (const permits of [0, 11, 1.5]) {
      expect((await sim.failure(limiter.acquire({ permits }))).code).toBe('invalid-argument')
      expect((await sim.failure(limiter.tryAcquire({ permits }))).code).toBe('invalid-argument')
    }
    await sim.settle(worker.client.kv.put('r/bucket', '{"tokens":-1}'))
    expect((await sim.failure(limiter.tryAcquire())).code).toBe('invalid-value')
  })

  test('calls beyond waitersMax are rejected until an earlier one has finished', async () => {
    const small = new RateLimiter(worker.client, 's', {
      limit: 1,
      intervalMs: 10_000,
      waitersMax: 1,
    })
    await countGranted(small, 1)
    const waiting = sim.failure(small.acquire({ waitMs: 1_000 }))
    expect((await sim.failure(small.acquire())).code).toBe('too-many-requests')
    expect((await waiting).code).toBe('busy')
    const controller = new AbortController()
    const next = small.acquire({ signal: controller.signal })
    controller.abort('enough')
    expect(await sim.failure(next)).toMatchObject({ code: 'cancelled', cause: 'enough' })
  })

  test('a timeout tells used-up permits from a cluster that is down', async () => {
    const slow = new RateLimiter(worker.client, 's', { limit: 1, intervalMs: 3_600_000 })
    await countGranted(slow, 1)
    expect(await sim.failure(slow.acquire({ waitMs: 500 }))).toMatchObject({
      timeoutReason: 'busy',
    })
    sim.cut(worker)
    expect(await sim.failure(slow.acquire({ waitMs: 3_000 }))).toMatchObject({
      timeoutReason: 'unavailable',
    })
    expect(await sim.failure(slow.tryAcquire())).toMatchObject({ transient: true })
  })

  test('the limit can be less than one', async () => {
    const slow = new RateLimiter(worker.client, 'slow', { limit: 0.5, intervalMs: 1_000 })
    const granted = await sim.settle(acquireFor(slow, 11_000))
    expect(granted).toBe(6)
  })

  test('failed requests and lost connections cause no extra permits', async () => {
    const random = new SeededRandom(3)
    const endsAtMs = sim.now + 10_000
    let granted = 0
    const work = async (one: Worker) => {
      const mine = new RateLimiter(one.client, 'r', PER_SECOND)
      while (sim.now < endsAtMs) {
        if (random.chance(0.1))
          void one.injectFault('Txn', random.pick(['answerLost', 'arrivesLate']))
        const waitMs = Math.max(1, endsAtMs - sim.now)
        if (
          await mine.acquire({ waitMs }).then(
            () => true,
            () => false,
          )
        )
          granted++
      }
    }
    const workers = ['x', 'y', 'z'].map((name) => sim.worker(name))
    const working = Promise.all(workers.map(work))
    await sim.run(3_000)
    sim.cut(workers[0]!)
    await sim.run(2_000)
    sim.heal()
    await sim.settle(working)
    expect(granted).toBeLessThanOrEqual(110)
    expect(granted).toBeGreaterThan(50)
  })
})

test('reset does not overtake a pending setLimit', async () => {
  await sim.settle(
    Promise.all([limiter.setLimit({ limit: 1, intervalMs: 60_000 }), limiter.reset()]),
  )
  expect(await countGranted(limiter, 3)).toBe(3)
})
