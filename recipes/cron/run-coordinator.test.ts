/** Only one process executes a run, whatever happens to its requests. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { RunCoordinator } from './run-coordinator.js'

const TTL_MS = 10_000
const SLOT = 'report:2026-01-01T09:30:00.000Z'
const NEXT = 'report:2026-01-01T09:31:00.000Z'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

function createNodes(count: number): { worker: Worker; coordinator: RunCoordinator }[] {
  return Array.from({ length: count }, (_, i) => {
    const worker = sim.worker(`node-${i}`)
    return { worker, coordinator: new RunCoordinator(worker.client, { owner: worker.name }) }
  })
}

function claim(
  one: { coordinator: RunCoordinator },
  slot = SLOT,
  ttlMs = TTL_MS,
): Promise<boolean> {
  return sim.settle(one.coordinator.shouldRun(slot, ttlMs))
}

/** Returns the keys of the claimed runs. */
async function claimed(by: Worker): Promise<string[]> {
  const { kvs } = await sim.settle(by.client.kv.getAll('node-cron/'))
  return kvs.map(({ keyString }) => keyString)
}

describe('a run', () => {
  test('is granted to only one of several concurrent callers, and to none afterwards', async () => {
    const nodes = createNodes(3)
    const results = await sim.settle(
      Promise.all(nodes.map(({ coordinator }) => coordinator.shouldRun(SLOT, TTL_MS))),
    )
    expect(results.filter((isGranted) => isGranted)).toHaveLength(1)
    for (const node of nodes) expect(await claim(node)).toBe(false)
    const next = await sim.settle(
      Promise.all(nodes.map(({ coordinator }) => coordinator.shouldRun(NEXT, TTL_MS))),
    )
    expect(next.filter((isGranted) => isGranted)).toHaveLength(1)
  })

  test('is granted to only one of two coordinators in a process', async () => {
    const [{ worker, coordinator }] = createNodes(1) as [ReturnType<typeof createNodes>[0]]
    const other = new RunCoordinator(worker.client, { owner: worker.name })
    expect(await claim({ coordinator })).toBe(true)
    expect(await claim({ coordinator: other })).toBe(false)
  })

  test('needs one round trip, and one more per TTL for the lease', async () => {
    const [a] = createNodes(1)
    const before = new Map(a!.worker.calls)
    for (let i = 0; i < 5; i++) expect(await claim(a!, `report:${i}`)).toBe(true)
    const calls = (method: string) => (a!.worker.calls.get(method) ?? 0) - (before.get(method) ?? 0)
    expect([calls('Txn'), calls('LeaseGrant')]).toEqual([5, 1])
    await sim.run(TTL_MS)
    expect(await claim(a!, 'report:5')).toBe(true)
    expect([calls('Txn'), calls('LeaseGrant')]).toEqual([6, 2])
  })

  test('stays claimed for its TTL, and then its key expires', async () => {
    const [a, b] = createNodes(2)
    expect(await claim(a!)).toBe(true)
    // Just before the first half of the lease's lifetime ends, when new claims stop using it.
    await sim.run(TTL_MS - 200)
    expect(await claim(a!, NEXT)).toBe(true)
    await sim.run(TTL_MS - 200)
    expect(await claim(b!, NEXT)).toBe(false)
    await sim.run(3 * TTL_MS)
    expect(await claimed(b!.worker)).toEqual([])
  })

  test('is not granted again after a crash, but another process is granted the next one', async () => {
    const [a, b] = createNodes(2)
    expect(await claim(a!)).toBe(true)
    sim.kill(a!.worker)
    expect(await claim(b!)).toBe(false)
    expect(await claim(b!, NEXT)).toBe(true)
  })
})

describe('a claim', () => {
  test('is granted if it was applied but its response was lost', async () => {
    const [a, b] = createNodes(2)
    void a!.worker.injectFault('Txn', 'answerLost')
    expect(await claim(a!)).toBe(true)
    expect(a!.worker.calls.get('Txn')).toBe(2)
    expect(await claim(b!)).toBe(false)
  })

  test("is rejected if it arrives after another process's claim", async () => {
    const [a, b] = createNodes(2)
    const sent = a!.worker.injectFault('Txn', 'held')
    const claiming = a!.coordinator.shouldRun(SLOT, TTL_MS)
    const arrive = await sent
    expect(await claim(b!)).toBe(true)
    await sim.settle(arrive())
    expect(await sim.settle(claiming)).toBe(false)
  })

  test('takes effect only once if its first request arrives after the retry', async () => {
    const [a, b] = createNodes(2)
    const sent = a!.worker.injectFault('Txn', 'arrivesLate')
    expect(await claim(a!)).toBe(true)
    const arrive = await sent
    await sim.settle(arrive())
    expect(await claimed(a!.worker)).toEqual([`node-cron/${SLOT}`])
    expect(await claim(b!)).toBe(false)
  })

  test('uses a new lease if the old one was revoked', async () => {
    const [a] = createNodes(1)
    expect(await claim(a!)).toBe(true)
    const { kvs } = await sim.settle(a!.worker.client.kv.getAll('node-cron/'))
    await sim.settle(a!.worker.client.lease.revoke(kvs[0]!.lease))
    expect(await claim(a!, NEXT)).toBe(true)
    expect(await claimed(a!.worker)).toEqual([`node-cron/${NEXT}`])
  })

  test('fails at its time limit if the process is disconnected, and another process can claim the run', async () => {
    const [a, b] = createNodes(2)
    sim.cut(a!.worker)
    const beganAtMs = sim.now
    const error = await sim.failure(a!.coordinator.shouldRun(SLOT, TTL_MS))
    expect(error.code).toBe('unavailable')
    expect(sim.now - beganAtMs).toBeLessThanOrEqual(5_500)
    expect(await claim(b!)).toBe(true)
    sim.heal()
    expect(await claim(a!, NEXT)).toBe(true)
  })
})

describe('invalid arguments are rejected', () => {
  test.each([
    ['an empty prefix', { prefix: '' }],
    ['a prefix that ends in /', { prefix: 'a/' }],
    ['a timeout of zero', { timeoutMs: 0 }],
    ['an empty owner', { owner: '' }],
  ])('%s', (_what, options) => {
    const worker = sim.worker('a')
    expect(() => new RunCoordinator(worker.client, options)).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })

  test.each([
    ['an empty key', '', 1_000],
    ['a TTL of zero', SLOT, 0],
    ['a TTL that is not a number', SLOT, Number.NaN],
    ['a TTL of months', SLOT, 90 * 86_400_000],
  ])('%s', async (_what, slot, ttlMs) => {
    const [a] = createNodes(1)
    const error = await sim.failure(a!.coordinator.shouldRun(slot, ttlMs))
    expect(error.code).toBe('invalid-argument')
  })
})
