/** Persistent nodes, which put their key back whenever it disappears. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import {
  GroupMembership,
  PersistentNode,
  type PersistentNodeOptions,
  Session,
  SessionSource,
} from '../index.js'

let sim: RecipeSimulation
let worker: Worker

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('w')
})
afterEach(() => sim.stop())

/** Creates a node, and records its events. */
function node(options: PersistentNodeOptions<unknown> = {}, runner = worker, value: unknown = 1) {
  const created = new PersistentNode<unknown>(runner.client, 'n', value, options)
  const events: string[] = []
  created.on('present', () => events.push('present'))
  created.on('absent', ({ reason }) => events.push(reason))
  created.on('error', (error) => events.push((error as { code?: string }).code ?? error.name))
  return { node: created, events }
}

const found = () => sim.settle(worker.client.kv.get('n'))
const value = async () => (await found())?.json()

/** Revokes the lease of the key. */
async function endLease(): Promise<void> {
  const kv = await found()
  await sim.settle(sim.worker('operator').client.lease.revoke(kv!.lease))
}

describe('a persistent node', () => {
  test('puts the key on start(), keeps its latest value, and deletes it on close()', async () => {
    const { node: n, events } = node()
    await sim.settle(n.start())
    expect(await value()).toBe(1)
    expect(n.fencingToken).toBe((await found())!.createRevision)
    await sim.settle(n.update(2))
    expect(await value()).toBe(2)
    expect(n.fencingToken).toBe((await found())!.createRevision)
    await sim.run(60_000)
    expect(n.present).toBe(true)
    await sim.settle(n.close())
    expect(await sim.keys()).toEqual([])
    expect(events).toEqual(['present', 'stopped'])
    expect(n.fencingToken).toBeUndefined()
  })

  test('takes one transaction each to put the key, update it, put it back, and pause', async () => {
    const { node: n } = node()
    const other = sim.worker('o')
    await sim.settle(n.start())
    expect(worker.calls.get('Txn')).toBe(1)
    expect(worker.calls.get('LeaseGrant')).toBe(1)
    await sim.settle(n.update(2))
    expect(worker.calls.get('Txn')).toBe(2)
    await sim.settle(other.client.kv.delete('n'))
    await sim.until('the key is present', () => worker.calls.get('Txn') === 3)
    await sim.run(100)
    expect(n.present).toBe(true)
    await sim.settle(n.pause())
    expect(worker.calls.get('Txn')).toBe(4)
    await sim.settle(n.close())
    expect(worker.calls.get('Txn')).toBe(4)
    expect(worker.calls.get('Range') ?? 0).toBe(0)
  })

  test('puts the key back after a deletion, with a higher token', async () => {
    const { node: n, events } = node()
    await sim.settle(n.start())
    const before = n.fencingToken!
    await sim.settle(worker.client.kv.delete('n'))
    await sim.until('the key is present', () => events.length === 3)
    expect(events).toEqual(['present', 'deleted', 'present'])
    expect(n.fencingToken).toBeGreaterThan(before)
  })

  test('puts the key back with the latest value after its lease was revoked', async () => {
    const { node: n, events } = node()
    await sim.settle(n.start())
    await sim.settle(n.update('new'))
    await endLease()
    await sim.until(
      'the key is present',
      () => events.at(-1) === 'present' && events.length > 1,
      20_000,
    )
    expect(await value()).toBe('new')
    expect((await found())!.lease).not.toBe(0n)
  })

  test('reports the key as absent while disconnected, and puts it back afterwards', async () => {
    const { node: n, events } = node({ ttlSeconds: 5 })
    await sim.settle(n.start())
    sim.cut(worker)
    await sim.until('the session is lost', () => events.includes('session-lost'), 10_000)
    expect(n.present).toBe(false)
    expect(await sim.keys()).toEqual(['n'])
    await sim.run(120_000)
    expect(await sim.keys()).toEqual([])
    sim.heal()
    await sim.until('the key is present', () => events.at(-1) === 'present', 20_000)
    expect(await value()).toBe(1)
  })

  test('moves the key from a lost lease to a new one without deleting it', async () => {
    const { node: n, events } = node({ ttlSeconds: 20 })
    await sim.settle(n.start())
    const watcher = sim.worker('o').client.watch('n', { startRevision: 1 })
    const types: string[] = []
    watcher.on('put', () => types.push('put')).on('delete', () => types.push('delete'))
    const token = n.fencingToken
    sim.cut(worker)
    await sim.until('the session is lost', () => events.includes('session-lost'), 20_000)
    sim.heal()
    await sim.until('the key is present', () => events.at(-1) === 'present', 2_000)
    await sim.run(60_000)
    expect(types).toEqual(['put', 'put'])
    expect(n.fencingToken).toBe(token)
  })

  test('moves the key to a new lease without deleting it after an outage of the cluster', async () => {
    const { node: n, events } = node({ ttlSeconds: 5 })
    const group = new GroupMembership<number>(worker.client, 'g', { memberId: 'x', ttlSeconds: 5 })
    await sim.settle(Promise.all([n.start(), group.join(1)]))
    const other = sim.worker('o').client
    const observer = new GroupMembership<number>(other, 'g')
    const changes: string[] = []
    for (const name of ['join', 'leave', 'update'] as const)
      observer.on(name, () => changes.push(name))
    await sim.settle(observer.ready())
    const types: string[] = []
    other.watch('n', { startRevision: 1 }).on('put', () => types.push('put'))
    other.watch('n', { startRevision: 1 }).on('delete', () => types.push('delete'))
    const token = n.fencingToken
    const [machine] = sim.members.machines
    await sim.members.kill(machine!)
    await sim.run(20_000)
    expect(events).toContain('session-lost')
    await sim.members.boot(machine!)
    await sim.until('both keys are present', () => n.present && group.joined, 60_000)
    expect(n.fencingToken).toBe(token)
    // Long enough for the old lease to be revoked or to expire, which must not delete the key.
    await sim.run(30_000)
    expect(types).toEqual(['put', 'put'])
    expect(changes).toEqual([])
    expect(events.filter((event) => event !== 'unavailable')).toEqual([
      'present',
      'session-lost',
      'present',
    ])
  })

  test.each(['ephemeral', 'persistent'] as const)(
    'in %s mode, reports `present` once after the key was deleted during a lost connection',
    async (mode) => {
      const { node: n, events } = node({ mode })
      await sim.settle(n.start())
      const token = n.fencingToken!
      sim.cut(worker)
      await sim.until('the session is lost', () => events.includes('session-lost'), 20_000)
      await sim.settle(sim.worker('o').client.kv.delete('n'))
      await sim.run(30_000)
      sim.heal()
      await sim.until('the key is present', () => n.present, 20_000)
      await sim.run(5_000)
      expect(n.fencingToken).toBeGreaterThan(token)
      expect(events.filter((event) => event !== 'unavailable')).toEqual([
        'present',
        'session-lost',
        'present',
      ])
    },
  )

  test('waits longer after each deletion before it puts the key back, but never gives up', async () => {
    const { node: n } = node()
    await sim.settle(n.start())
    const other = sim.worker('o')
    let deletions = 0
    other.client.watch('n', { startRevision: 1 }).on('put', () => {
      deletions++
      void other.client.kv.delete('n')
    })
    await sim.run(60_000)
    expect(deletions).toBeGreaterThan(10)
    expect(deletions).toBeLessThan(40)
    expect(n.present === ((await found()) !== null)).toBe(true)
  })

  test('has no key while it is paused, and the latest value after resume()', async () => {
    const { node: n, events } = node()
    await sim.settle(n.start())
    await sim.settle(n.pause())
    expect(await sim.keys()).toEqual([])
    await sim.settle(n.update(7))
    expect(await sim.keys()).toEqual([])
    expect((await sim.failure(n.ready())).code).toBe('failed-precondition')
    await sim.settle(n.resume())
    expect(await value()).toBe(7)
    expect(events).toEqual(['present', 'stopped', 'present'])
  })

  test('can share a lease with other nodes, and can be closed without affecting them', async () => {
    const sessions = new SessionSource(worker.client, { ttlSeconds: 5 })
    const nodes = Array.from(
      { length: 100 },
      (_, i) => new PersistentNode(worker.client, `many/${i}`, i, { sessions }),
    )
    await sim.settle(Promise.all(nodes.map((n) => n.start())))
    expect(worker.calls.get('LeaseGrant')).toBe(1)
    await sim.settle(nodes[0]!.close())
    expect(await sim.keys()).toHaveLength(99)
    await sim.settle(worker.client.lease.revoke(sessions.current!.id))
    await sim.until('all nodes report the loss', () => nodes.every((n) => !n.present), 10_000)
    await sim.until('all keys are present', () => nodes.slice(1).every((n) => n.present), 10_000)
    expect(worker.calls.get('LeaseGrant')).toBe(2)
    expect(await sim.keys()).toHaveLength(99)
    await sim.settle(Promise.all(nodes.map((n) => n.close())))
    expect(await sim.keys()).toEqual([])
    expect(sessions.current?.alive).toBe(true)
    await sim.settle(sessions.close())
  })

  test('makes guarded transactions fail once it no longer holds the key', async () => {
    const { node: n } = node()
    expect(() => n.guard()).toThrow('not held')
    await sim.settle(n.start())
    const write = () =>
      worker.client
        .txn()
        .if(...guard)
        .commit()
    let guard = n.guard()
    expect((await sim.settle(write())).succeeded).toBe(true)
    await sim.settle(n.update(2))
    expect((await sim.settle(write())).succeeded).toBe(true)
    await sim.settle(n.pause())
    await sim.settle(n.resume())
    expect((await sim.settle(write())).succeeded).toBe(false)
    guard = n.guard()
    expect((await sim.settle(write())).succeeded).toBe(true)
  })
})

describe('a key that is already held', () => {
  test('is left alone and reported once, until it is deleted', async () => {
    await sim.settle(worker.client.kv.put('n', '"theirs"'))
    const { node: n, events } = node()
    const late = await sim.failure(n.start({ timeoutMs: 3_000 }))
    expect(late).toMatchObject({ code: 'deadline-exceeded', cause: { code: 'taken' } })
    await sim.run(30_000)
    expect(await value()).toBe('theirs')
    expect(events).toEqual(['taken'])
    await sim.settle(worker.client.kv.delete('n'))
    await sim.settle(n.ready())
    expect(await value()).toBe(1)
    expect(events).toEqual(['taken', 'present'])
  })

  test('makes start() wait until a signal from AbortSignal.timeout() aborts', async () => {
    await sim.settle(worker.client.kv.put('n', '"theirs"'))
    const controller = new AbortController()
    worker.client.clock.after(3_000, () =>
      controller.abort(new DOMException('too late', 'TimeoutError')),
    )
    const late = await sim.failure(node().node.start({ signal: controller.signal }))
    expect(late).toMatchObject({ code: 'deadline-exceeded', cause: { code: 'taken' } })
  })

  test('is not deleted by close()', async () => {
    await sim.settle(worker.client.kv.put('n', '"theirs"'))
    const { node: n } = node({ sessions: new SessionSource(worker.client) })
    void n.start().catch(() => {})
    await sim.run(1_000)
    await sim.settle(n.close())
    expect(await value()).toBe('theirs')
  })

  test("is left alone until it is deleted, even if it replaced the node's key", async () => {
    const { node: n, events } = node()
    await sim.settle(n.start())
    await sim.settle(worker.client.kv.put('n', '"theirs"'))
    await sim.run(5_000)
    expect(events).toEqual(['present', 'taken', 'taken'])
    expect(await value()).toBe('theirs')
    await sim.settle(worker.client.kv.delete('n'))
    await sim.until('the key is present', () => n.present)
    expect(await value()).toBe(1)
  })

  test('is replaced if takeOver returns true, with a higher token', async () => {
    const other = sim.worker('o')
    const a = node({}, worker, 'a')
    await sim.settle(a.node.start())
    const before = a.node.fencingToken!
    const b = node({ takeOver: (kv) => kv.json() === 'a' }, other, 'b')
    await sim.settle(b.node.start())
    expect(await value()).toBe('b')
    expect(b.node.fencingToken).toBeGreaterThan(before)
    await sim.until('the older node is absent', () => !a.node.present)
    await sim.run(30_000)
    expect(await value()).toBe('b')
    sim.kill(other)
    await sim.until('the older node is present', () => a.node.present, 20_000)
    expect(await value()).toBe('a')
  })

  test('stays with the newer of two nodes that can replace each other', async () => {
    const takeOver = () => true
    const a = node({ takeOver }, worker, 'a')
    await sim.settle(a.node.start())
    const b = node({ takeOver }, sim.worker('o'), 'b')
    await sim.settle(b.node.start())
    const { modRevision } = (await found())!
    await sim.run(60_000)
    expect((await found())!.modRevision).toBe(modRevision)
    await sim.settle(a.node.pause())
    expect(await value()).toBe('b')
    await sim.settle(a.node.resume())
    expect(await value()).toBe('a')
  })

  test('makes the second of two nodes on one session wait', async () => {
    const sessions = new SessionSource(worker.client)
    const a = node({ sessions }, worker, 'a')
    const b = node({ sessions }, worker, 'b')
    await sim.settle(a.node.start())
    const starting = b.node.start()
    await sim.run(10_000)
    expect(b.events).toEqual(['taken'])
    expect(await value()).toBe('a')
    await sim.settle(a.node.close())
    await sim.settle(starting)
    expect(await value()).toBe('b')
  })
})

describe('a persistent node in persistent mode', () => {
  test('has no lease, and outlives its process', async () => {
    const { node: n } = node({ mode: 'persistent', ttlSeconds: 3 })
    await sim.settle(n.start())
    expect((await found())!.lease).toBe(0n)
    sim.kill(worker)
    await sim.run(30_000)
    expect(await sim.keys()).toEqual(['n'])
  })

  test('replaces the key of an earlier process', async () => {
    const { node: n } = node({ mode: 'persistent', ttlSeconds: 3 })
    await sim.settle(n.start())
    sim.kill(worker)
    const next = node({ mode: 'persistent' }, sim.worker('next'), 'next')
    await sim.settle(next.node.start())
    const kv = (await sim.settle(next.node.client.kv.get('n')))!
    expect([kv.json(), kv.lease]).toEqual(['next', 0n])
    expect(next.node.fencingToken).toBeGreaterThan(kv.createRevision)
    await sim.settle(next.node.close())
    expect(await sim.keys()).toEqual([])
  })

  test('still holds its key after pause() has failed during a lost connection', async () => {
    const { node: n, events } = node({ mode: 'persistent', ttlSeconds: 3 })
    await sim.settle(n.start())
    sim.cut(worker)
    expect((await sim.failure(n.pause())).code).toBe('unavailable')
    sim.heal()
    await sim.settle(n.resume({ timeoutMs: 20_000 }))
    expect(events).not.toContain('taken')
    await sim.settle(n.close())
    expect(await sim.keys()).toEqual([])
  })

  test('puts the key back, survives a lost session, and deletes the key on close()', async () => {
    const { node: n, events } = node({ mode: 'persistent', ttlSeconds: 3 })
    await sim.settle(n.start())
    await sim.settle(worker.client.kv.delete('n'))
    await sim.until('the key is present', () => events.length === 3)
    await sim.settle(n.ready())
    sim.cut(worker)
    await sim.until('the session is lost', () => !n.present, 10_000)
    await sim.settle(sim.worker('o').client.kv.delete('n'))
    sim.heal()
    await sim.until('the key is present', () => events.length === 5, 20_000)
    expect(events.slice(3)).toEqual(['session-lost', 'present'])
    await sim.settle(n.ready())
    expect((await found())!.lease).toBe(0n)
    const guard = n.guard()
    await sim.settle(n.update(2))
    expect(
      (
        await sim.settle(
          worker.client
            .txn()
            .if(...guard)
            .commit(),
        )
      ).succeeded,
    ).toBe(false)
    await sim.settle(n.close())
    expect(await sim.keys()).toEqual([])
  })
})

describe('misuse of a persistent node', () => {
  test('is rejected before anything is sent', () => {
    const { client } = worker
    expect(() => new PersistentNode(client, '', 1)).toThrow('must not be empty')
    expect(() => new PersistentNode(client, 'a/', 1)).toThrow("must not end in '/'")
    expect(() => new PersistentNode(client, 'a', undefined)).toThrow('JSON')
    expect(() => new PersistentNode(client, 'a', 1, { mode: 'both' as never })).toThrow('mode')
    const sessions = new SessionSource(client)
    expect(() => new PersistentNode(client, 'a', 1, { sessions, ttlSeconds: 3 })).toThrow('TTL')
    expect([...worker.calls]).toEqual([])
  })

  test('a value that cannot be encoded leaves the last one unchanged', async () => {
    const { node: n } = node()
    await sim.settle(n.start())
    expect((await sim.failure(n.update(undefined))).code).toBe('invalid-argument')
    await sim.settle(worker.client.kv.delete('n'))
    await sim.run(1_000)
    expect(await value()).toBe(1)
  })

  test('after close(), all calls fail with closed, and close() is idempotent', async () => {
    const { node: n } = node()
    await sim.settle(n.start())
    await sim.settle(n.close())
    for (const use of [n.start(), n.ready(), n.update(2), n.pause(), n.resume()])
      expect((await sim.failure(use)).code).toBe('closed')
    await sim.settle(n.close())
    await sim.run(30_000)
    expect(await sim.keys()).toEqual([])
  })

  test('close() before start() sends nothing', async () => {
    const { node: n } = node()
    await sim.settle(n.close())
    expect([...worker.calls]).toEqual([])
  })

  test('start() fails when the client is closed', async () => {
    const { node: n } = node()
    const waiting = sim.failure(n.start())
    worker.client.close()
    expect((await waiting).code).toBe('closed')
  })

  test('the node stops when its session source is closed', async () => {
    const sessions = new SessionSource(worker.client)
    const { node: n } = node({ sessions })
    await sim.settle(n.start())
    await sim.settle(sessions.close())
    expect(n.present).toBe(false)
    expect((await sim.failure(n.ready())).code).toBe('closed')
    await sim.settle(Session.create(worker.client))
    await sim.run(10_000)
    expect(await sim.keys()).toEqual([])
  })
})

test.each([
  ['a persistent node', () => node({ sessions: new SessionSource(worker.client) }).node],
  [
    'a member of a group',
    () =>
      new GroupMembership(worker.client, 'group', {
        memberId: 'a',
        sessions: new SessionSource(worker.client),
      }),
  ],
])('%s does not spin if the client is closed while it deletes its key', async (_, create) => {
  const recipe = create()
  await sim.settle<unknown>('join' in recipe ? recipe.join(1) : recipe.start())
  await sim.run(100)
  const { client } = worker
  const watch = client.watch.bind(client)
  let watches = 0
  // The last resort ends a loop that never yields to the event loop.
  const never = { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) }
  Object.assign(client, {
    watch: (...args: Parameters<typeof watch>) => (++watches < 100 ? watch(...args) : never),
  })
  const held = worker.injectFault('Txn', 'held')
  recipe.close().catch(() => {})
  await sim.settle(held)
  client.close()
  await sim.run(1_000)
  expect(watches).toBe(0)
})
