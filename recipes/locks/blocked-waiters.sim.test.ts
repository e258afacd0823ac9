/** A process whose event loop is blocked keeps what it uses, and wins nothing new. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Keyspace } from '../../client/index.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { Election, MultiLock, Mutex, RWLock, Semaphore } from '../index.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start(1)
})
afterEach(() => sim.stop())

interface Held {
  readonly signal: AbortSignal
  release(): Promise<void>
}
type Acquire = (client: Keyspace, options?: { waitMs: number }) => Promise<Held>

const LONG_NAME = 'ü'.repeat(500)
const lock =
  (name: string): Acquire =>
  (client, options) =>
    new Mutex(client, name).acquire(options)
const write: Acquire = (client, options) => new RWLock(client, 'x').write.acquire(options)
const permit: Acquire = (client, options) =>
  new Semaphore(client, 'x', { limit: 1 }).acquire(options)
const campaign: Acquire = (client, options) => new Election(client, 'x').campaign('v', options)
const inNamespace: Acquire = (client, options) => lock('x')(client.namespace('n/'), options)
const several: Acquire = (client, options) => new MultiLock(client, ['w', 'x']).acquire(options)

/** How the holder, the blocked process and a third one acquire. */
describe.each<[string, Acquire, Acquire, Acquire]>([
  ['a lock', lock('x'), lock('x'), lock('x')],
  ['a lock with a long name', lock(LONG_NAME), lock(LONG_NAME), lock(LONG_NAME)],
  ['a lock in a namespace', inNamespace, inNamespace, inNamespace],
  ['a read lock', write, (client, options) => new RWLock(client, 'x').read.acquire(options), write],
  ['a permit', permit, permit, permit],
  ['a leadership', campaign, campaign, campaign],
  ['several locks', lock('x'), several, several],
])('a blocked process that waits for %s', (_, hold, wait, acquire) => {
  async function blockWaiter(waitMs: number) {
    const [holder, blocked, third] = [sim.worker('h'), sim.worker('b'), sim.worker('t')]
    const [held, used] = await sim.settle(
      Promise.all([hold(holder.client), lock('used')(blocked.client)]),
    )
    const waiting = wait(blocked.client, { waitMs })
    waiting.catch(() => {})
    await sim.run(1_000)
    blocked.clock.block()
    await sim.run(3_000)
    await sim.settle(held.release())
    const next = await sim.settle(acquire(third.client, { waitMs: 5_000 }))
    await sim.run(20_000)
    return { blocked, used, waiting, next }
  }

  test('lets others pass, keeps its other lock, and waits again afterwards', async () => {
    const { blocked, used, waiting, next } = await blockWaiter(900_000)
    blocked.clock.unblock()
    let isHeld = false
    void waiting.then(() => (isHeld = true))
    await sim.run(5_000)
    expect([isHeld, next.signal.aborted, used.signal.aborted]).toEqual([false, false, false])
    await sim.settle(next.release())
    expect(await sim.time(waiting)).toBeLessThan(500)
    await sim.run(10_000)
    expect((await waiting).signal.aborted).toBe(false)
  })

  test('fails with busy if its waitMs has run out, and leaves no key', async () => {
    const { blocked, used, waiting, next } = await blockWaiter(3_000)
    await sim.settle(next.release())
    blocked.clock.unblock()
    expect((await sim.failure(waiting)).code).toBe('busy')
    await sim.settle(used.release())
    expect((await sim.keys()).filter((key) => !key.includes('limit'))).toEqual([])
  })
})

test.each<[string, Acquire]>([
  ['a lock', lock('x')],
  ['several locks', several],
])('%s whose grant a blocked process has not read goes to others', async (_, acquire) => {
  const [blocked, other] = [sim.worker('b'), sim.worker('o')]
  blocked.link.distanceMs = 50
  await sim.settle(acquire(blocked.client).then((held) => held.release()))
  const waiting = acquire(blocked.client, { waitMs: 10_000 })
  await sim.run(20)
  blocked.clock.block()
  await sim.run(100)
  expect(await sim.keys()).not.toEqual([])
  await sim.settle(acquire(other.client, { waitMs: 7_000 }).then((held) => held.release()))
  await sim.run(10_000)
  blocked.clock.unblock()
  await sim.settle(waiting)
  expect((await sim.failure(acquire(other.client, { waitMs: 3_000 }))).code).toBe('busy')
})

test('a short block costs no place in line', async () => {
  const workers = ['holder', 'first', 'second'].map((name) => sim.worker(name))
  const order: string[] = []
  const held = await sim.settle(lock('x')(workers[0]!.client))
  for (const { client, name } of workers.slice(1)) {
    void new Mutex(client, 'x').using(() => order.push(name))
    await sim.run(100)
  }
  await sim.block(workers[1]!, 4_500)
  await sim.settle(held.release())
  await sim.until('both', () => order.length === 2)
  expect(order).toEqual(['first', 'second'])
})

test('a blocked standby does not become the leader, and is a candidate again afterwards', async () => {
  const instances = ['a', 'b', 'c'].map((name) => sim.createInstance(name))
  const leaders: string[] = []
  const selectors = []
  for (const { app } of instances) {
    selectors.push(app.lead('x', () => leaders.push(app.instance)))
    await sim.run(500)
  }
  instances[1]!.worker.clock.block()
  await sim.settle(instances[0]!.app.close())
  await sim.until('the next leader', () => leaders.length === 2, 7_000)
  instances[1]!.worker.clock.unblock()
  await sim.run(1_000)
  const candidates = await sim.settle(selectors[2]!.participants())
  expect([leaders, candidates.length]).toEqual([['a', 'c'], 2])
  expect(sim.logged.filter((line) => !line.includes('has kept its work'))).toEqual([])
})
