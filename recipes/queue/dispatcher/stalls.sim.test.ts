/** A stall causes no election that would not help, and a worker that is silent delays no others. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { QueueSimulation } from '../../../test/support/simulated-cluster/queue-simulation.js'
import type { MemberClock } from '../../../testing/member-clock.js'
import { waitForAbort } from '../../core/retry/abort.js'
import { Queue } from '../../index.js'

let sim: QueueSimulation

beforeEach(async () => {
  sim = await QueueSimulation.start()
})
afterEach(() => sim.stop())

const getRevision = () => sim.members.machines[0]!.member!.machine.store.revision

async function countWritesOfStall(clock: MemberClock, stallMs: number): Promise<number> {
  const before = getRevision()
  clock.pause()
  await sim.run(stallMs)
  clock.resume()
  await sim.run(3_000)
  return getRevision() - before
}

test.each([1, 2])('a lone process with %i workers writes nothing after a stall', async (count) => {
  const { client, clock } = sim.worker('lone')
  for (let i = 0; i < count; i++) new Queue(client, 'q').consume(() => {})
  await sim.run(1_000)
  expect(await countWritesOfStall(clock, 3_000)).toBe(0)
})

test('a deputy that the cluster answers first after a stall leaves the role alone', async () => {
  const [first] = await sim.startConsumers(2, () => {})
  const { clock } = sim.members.machines[0]!
  const before = getRevision()
  for (let stallMs = 2_000; stallMs < 3_500; stallMs += 130) {
    clock!.pause()
    sim.members.clock.after(stallMs, () => clock!.resume())
    await countWritesOfStall(first!.worker.clock, stallMs + 300)
  }
  expect(getRevision()).toBe(before)
})

test('a new worker replaces a dead lone dispatcher at once', async () => {
  const [first] = await sim.startConsumers(1, () => {})
  sim.kill(first!.worker)
  await sim.fill(sim.createUser('producer'), 1)
  await sim.run(1_500)
  let count = 0
  await sim.startConsumers(1, () => count++)
  expect(count).toBe(1)
})

test('a distant deputy replaces a dead dispatcher', async () => {
  let count = 0
  const [first, second] = await sim.startConsumers(2, () => count++)
  second!.worker.link.distanceMs = 400
  await sim.run(3_000)
  sim.kill(first!.worker)
  await sim.fill(sim.createUser('producer'), 1)
  await sim.until('the item has started', () => count === 1, 7_000)
})

test.each([{}, { concurrency: 1 }])(
  'with the limits %j, a silent worker delays items once, and causes no writes',
  async (limits) => {
    let count = 0
    const [first, second] = await sim.startConsumers(2, () => count++, { ttlSeconds: 300 })
    await sim.settle(second!.queue.setLimits(limits))
    sim.kill(first!.worker)
    await sim.fill(second!, 5)
    await sim.until('all have started', () => count === 5, 2_000)
    await sim.fill(second!, 5)
    await sim.until('all have started', () => count === 10, 30)
    await sim.run(1_000)
    const before = getRevision()
    await sim.run(30_000)
    expect(getRevision()).toBe(before)
  },
)

test('an item that the others cannot decode waits 10 s for a silent worker', async () => {
  const decode = () => {
    throw new Error('unknown format')
  }
  const codec = { encode: (value: string) => Buffer.from(value), decode }
  const [first, second] = await sim.startConsumers(2, () => {}, {
    ttlSeconds: 300,
    attemptsMax: 1,
    codec,
  })
  sim.kill(second!.worker)
  await sim.fill(first!, 1)
  const isDead = async () => (await sim.keys()).some((key) => key.startsWith('q/dead/'))
  await sim.run(9_000)
  expect(await isDead()).toBe(false)
  await sim.run(2_000)
  expect(await isDead()).toBe(true)
})

test('a lost worker uses up a limit only with the handlers that still run', async () => {
  let count = 0
  const [user] = await sim.startConsumers(
    1,
    (_item, _user, signal) =>
      ++count === 1 ? new Promise(() => {}) : count > 3 || waitForAbort(signal),
    { concurrency: 3 },
  )
  await sim.settle(user!.queue.setLimits({ concurrency: 3 }))
  await sim.fill(user!, 5)
  await sim.until('three have started', () => count === 3)
  const [machine] = sim.members.machines
  await sim.members.kill(machine!)
  await sim.run(15_000)
  await sim.members.boot(machine!)
  await sim.until('the other four have run', () => count === 7, 10_000)
  await sim.run(5_000)
  const before = getRevision()
  await sim.run(30_000)
  expect([count, getRevision()]).toEqual([7, before])
})
