/** Recipes recover if the cluster loses its data, and report it. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  Config,
  Coordinator,
  Counter,
  ElectionObserver,
  GroupMembership,
  LeaderSelector,
  Mutex,
  Partitioner,
  PersistentNode,
  Queue,
  RateLimiter,
  Registry,
  Topic,
} from '../../recipes/index.js'
import { MemoryDatabases } from '../../server/host/database/memory.js'
import { FaultDisk } from '../support/disk/fault-disk.js'
import type { Worker } from '../support/simulated-cluster/recipe-simulation.js'
import { SessionSimulation } from '../support/simulated-cluster/session-simulation.js'

let sim: SessionSimulation

beforeEach(async () => {
  sim = await SessionSimulation.start()
})
afterEach(() => sim.stop())

/** Restarts the member without its data, then writes the given number of revisions. */
async function replaceStore(revisions = 0): Promise<void> {
  const [machine] = sim.members.machines
  await sim.members.kill(machine!)
  Object.assign(machine!, { disk: new FaultDisk({ seed: 99 }), databases: new MemoryDatabases() })
  await sim.members.boot(machine!)
  await sim.members.leader()
  for (let i = 0; i < revisions; i++) await sim.members.put(machine!, 'filler', String(i))
}

/** Counts the calls that a process makes within the given time, to detect busy loops. */
async function callsDuring(worker: Worker, ms: number): Promise<number> {
  const count = () => [...worker.calls.values()].reduce((sum, n) => sum + n, 0)
  const before = count()
  await sim.run(ms)
  return count() - before
}

describe.each([
  ['is empty', 0],
  ['has a higher revision than before', 60],
])('when the cluster has lost its data and %s', (_name, revisions) => {
  test('a shard is lost, and runs again once it is added again', async () => {
    const app = new Coordinator({ service: 's', client: sim.worker('a').client })
    const shards = app.shards('set')
    shards.run(() => {})
    await sim.settle(shards.add(['t']))
    await sim.until('the first term', () => shards.owned('t') !== undefined)
    const { signal } = shards.owned('t')!
    await replaceStore(revisions)
    await sim.until('the loss', () => signal.aborted)
    await sim.settle(shards.add(['t'], { timeoutMs: 30_000 }))
    await sim.until('the second term', () => shards.owned('t') !== undefined)
    await sim.settle(app.close())
  })

  test('persistent nodes, group members and instances are put back', async () => {
    const worker = sim.worker('a')
    const { client } = worker
    for (let i = 0; i < 20; i++) await sim.settle(client.kv.put('old', String(i)))
    const node = new PersistentNode(client, 'node', 1)
    const reasons: string[] = []
    node.on('absent', ({ reason }) => reasons.push(reason))
    node.on('present', () => reasons.push('present'))
    const group = new GroupMembership<number>(client, 'group', { memberId: 'x' })
    const other = new GroupMembership<number>(sim.worker('b').client, 'group', { memberId: 'y' })
    const registry = new Registry(client, 'registry')
    const instance = { name: 's', id: 'i', address: '127.0.0.1', port: 80 }
    await sim.settle(
      Promise.all([node.start(), group.join(1), other.join(2), registry.register(instance)]),
    )
    await sim.settle(group.ready())
    await replaceStore(revisions)
    expect(await callsDuring(worker, 5_000)).toBeLessThan(200)
    const keys = ['group/x', 'group/y', 'node', 'registry/s/i']
    let present: string[] = []
    for (let i = 0; i < 60 && present.length < keys.length; i++) {
      await sim.run(500)
      present = (await sim.keys()).filter((key) => keys.includes(key))
    }
    expect(present).toEqual(keys)
    expect(reasons).toEqual([
      'present',
      expect.stringMatching(/store-reset|session-lost/),
      'present',
    ])
    await sim.until('both members are listed', () => group.members().length === 2)
    expect(await callsDuring(worker, 10_000)).toBeLessThan(100)
  })

  test.each(['before', 'after'])('a list from %s a leave shows a successor', async (when) => {
    const [own, next] = ['a', 'b'].map(
      (name) => new GroupMembership(sim.worker(name).client, 'group', { memberId: 'x' }),
    )
    for (let i = 0; i < 20; i++) await sim.settle(own!.client.kv.put('old', String(i)))
    if (when === 'before') await sim.settle(own!.ready())
    await sim.settle(own!.join(1).then(() => own!.leave()))
    const partitioner = new Partitioner(own!)
    await sim.settle(partitioner.ready())
    await replaceStore(revisions)
    await sim.settle(next!.join(1))
    await sim.until('the new member is listed', () => own!.members().length === 1)
    expect(partitioner.ownerOf('key')).toBe('x')
  })

  test.each(['lost', 'unlisted', 'lost and unlisted'])(
    'a member that was %s and has left agrees on the owners with its successor',
    async (state) => {
      const [a, b] = [sim.worker('a'), sim.worker('b')]
      const own = new GroupMembership(a.client, 'group', { memberId: 'x' }).on('error', () => {})
      const next = new GroupMembership(b.client, 'group', { memberId: 'x' })
      for (let i = 0; i < 20; i++) await sim.settle(a.client.kv.put('old', String(i)))
      if (state === 'lost') await sim.settle(own.ready())
      await sim.settle(own.join(1))
      if (state !== 'unlisted') sim.cut(a)
      else await sim.settle(own.leave())
      await replaceStore(revisions)
      await sim.settle(next.join(1))
      sim.heal()
      await sim.run(30_000)
      const partitioner = new Partitioner(own)
      await sim.settle(partitioner.ready().then(() => own.leave()))
      expect([next.joined, partitioner.ownerOf('key')]).toEqual([true, 'x'])
    },
  )

  test('no move gives keys to a member that left during the outage', async () => {
    const worker = sim.worker('a')
    const group = new GroupMembership(worker.client, 'group', { memberId: 'x' })
    const partitioner = new Partitioner(group)
    for (let i = 0; i < 20; i++) await sim.settle(worker.client.kv.put('old', String(i)))
    await sim.settle(group.join(1).then(() => partitioner.ready()))
    await sim.run(100)
    const owners = new Set<string | undefined>()
    partitioner.on('moved', (move) => void owners.add(move.of('key').to))
    sim.cut(worker)
    await sim.settle(group.leave())
    await replaceStore(revisions)
    sim.heal()
    await sim.run(30_000)
    expect([...owners]).toEqual([undefined])
  })

  test('locks are lost, and can be acquired again', async () => {
    const { client } = sim.worker('a')
    const mutex = new Mutex(client, 'm')
    const lock = await sim.settle(mutex.acquire())
    await replaceStore(revisions)
    await sim.until('the lock is lost', () => lock.signal.aborted)
    expect(lock.signal.reason).toMatchObject({ code: 'lost' })
    expect((await sim.settle(mutex.acquire())).held).toBe(true)
  })

  test('a leader is elected again, and observers report it', async () => {
    const { client } = sim.worker('a')
    const terms: number[] = []
    const selector = new LeaderSelector(client, 'e')
    selector.start(({ signal, fencingToken }) => {
      terms.push(fencingToken)
      return new Promise((resolve) => signal.addEventListener('abort', resolve))
    })
    await sim.until('it leads', () => terms.length === 1)
    const leaders: (string | undefined)[] = []
    const observing = (async () => {
      const observer = new ElectionObserver(sim.worker('b').client, 'e')
      for await (const leader of observer.observe()) leaders.push(leader?.key)
    })()
    observing.catch(() => {})
    await sim.until('the observer reports it', () => leaders.length === 1)
    await replaceStore(revisions)
    await sim.until('it leads again', () => terms.length === 2)
    await sim.until(
      'the observer reports it again',
      () => leaders.at(-1) !== leaders[0] && !!leaders.at(-1),
    )
  })

  test('queue items are accepted and delivered', async () => {
    const { client } = sim.worker('a')
    const done: string[] = []
    const queue = new Queue<string>(client, 'q', { lengthMax: 10 })
    queue.consume((item) => void done.push(item.value))
    await sim.settle(queue.enqueue('old'))
    await sim.until('the first item is processed', () => done.length === 1)
    await replaceStore(revisions)
    await sim.run(2_000)
    await sim.settle(queue.enqueue('new'))
    await sim.until('the second item is processed', () => done.length === 2)
  })

  test('counters, limits and configurations start afresh', async () => {
    const { client } = sim.worker('a')
    const counter = new Counter(client, 'c')
    for (let i = 0; i < 20; i++) await sim.settle(counter.add(1))
    const limiter = new RateLimiter(client, 'l', { limit: 5, intervalMs: 1_000 })
    await sim.settle(limiter.acquire())
    const config = new Config(client, 'config', { default: 'none' })
    await sim.settle(config.ready())
    await sim.settle(config.set('old'))
    await replaceStore(revisions)
    expect(await sim.settle(counter.add(1))).toBe(1)
    await sim.settle(limiter.acquire())
    await sim.until('the configuration is back to its default', () => config.get() === 'none')
    await sim.settle(config.set('new'))
    expect(config.get()).toBe('new')
  })

  test('new messages are delivered to existing subscribers', async () => {
    const topic = new Topic<string>(sim.worker('a').client, 't')
    const received: string[] = []
    const reading = (async () => {
      const reader = new Topic<string>(sim.worker('b').client, 't')
      for await (const { value } of reader.subscribe({ from: 'oldest' })) received.push(value)
    })()
    reading.catch(() => {})
    for (let i = 0; i < 20; i++) await sim.settle(topic.publish(`old ${i}`))
    await sim.until('all messages are delivered', () => received.length === 20)
    await replaceStore(revisions)
    await sim.settle(topic.publish('new'))
    await sim.until('the new message is delivered', () => received.at(-1) === 'new')
  })
})
