/** Every wrong argument causes an `invalid-argument` error that contains its name and value. */

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { ConclaveError } from '../../../client/index.js'
import { SessionSimulation } from '../../../test/support/simulated-cluster/session-simulation.js'
import * as recipes from '../../index.js'

type Client = recipes.Session['client']
/** A value that the types would reject. */
type Wrong = never

let sim: SessionSimulation
let client: Client
let session: recipes.Session

beforeAll(async () => {
  sim = await SessionSimulation.start()
  const holder = await sim.createHolder('a')
  client = holder.worker.client
  session = holder.session
})
afterAll(() => sim.stop())

const failureOf = (call: () => unknown) => sim.failure((async () => call())())

/** Calls that pass one wrong argument, and the name of that argument in the error message. */
const CALLS: readonly (readonly [name: string, call: (value: Wrong) => unknown])[] = [
  ['work', (work) => new recipes.Mutex(client, 'a').using(work)],
  ['work', (work) => new recipes.Semaphore(client, 'a').using(work)],
  ['work', (work) => new recipes.MultiLock(client, ['a']).using(work)],
  ['work', (work) => new recipes.RWLock(client, 'a').read.using(work)],
  ['work', (work) => new recipes.RWLock(client, 'a').write.using(work)],
  ['work', (work) => new recipes.LeaderSelector(client, 'a').start(work)],
  ['work', (work) => new recipes.LeaderSelector(client, 'a').run(work)],
  ['change', (change) => new recipes.Config(client, 'a', { default: 1 }).update(change)],
  ['client', (value) => recipes.Session.create(value)],
  ['client', (value) => recipes.Session.resume(value, 1n)],
  ['client', (value) => new recipes.SessionSource(value)],
  ['client', (value) => new recipes.Config(value, 'a')],
  ['client', (value) => new recipes.ConfigTree(value, 'a')],
  ['client', (value) => new recipes.Counter(value, 'a')],
  ['client', (value) => new recipes.ElectionObserver(value, 'a')],
  ['client', (value) => new recipes.GroupMembership(value, 'a')],
  ['client', (value) => new recipes.Latch(value, 'a', 1)],
  ['client', (value) => new recipes.LeaderSelector(value, 'a')],
  ['client', (value) => new recipes.PersistentNode(value, 'a', 1)],
  ['client', (value) => new recipes.Sequence(value, 'a')],
  ['client', (value) => new recipes.Barrier(value, 'a')],
  ['client', (value) => new recipes.Mutex(value, 'a')],
  ['client', (value) => new recipes.WorkerIds(value, 'a')],
  ['name', (name) => new recipes.Barrier(client, name)],
  ['name', (name) => new recipes.Counter(client, name)],
  ['name', (name) => new recipes.Election(client, name)],
  ['name', (name) => new recipes.GroupMembership(client, name)],
  ['name', (name) => new recipes.MultiLock(client, [name])],
  ['name', (name) => new recipes.Mutex(client, name)],
  ['name', (name) => recipes.lock(client, name)],
  ['names', (names) => new recipes.MultiLock(client, names)],
  ['key', (key) => new recipes.PersistentNode(client, key, 1)],
  ['key', (key) => new recipes.Config(client, key)],
  ['key', (key) => recipes.rendezvous(['a'], key)],
  ['path', (path) => new recipes.ConfigTree(client, 'a').set(path, 1)],
  ['members', (members) => recipes.rendezvous(members, 'a')],
  ['group', (group) => new recipes.Partitioner(group)],
  ['leaseId', (leaseId) => recipes.Session.resume(client, leaseId)],
  ['value', (value) => new recipes.Election(client, 'a').campaign(value)],
]

describe.each(CALLS)('a wrong %s is rejected by', (name, call) => {
  test(
    String(call)
      .replace(/^.*?=>/, '')
      .replace(/\s+/g, ' ')
      .trim(),
    async () => {
      for (const [value, description] of [
        [undefined, 'undefined'],
        [null, 'null'],
        [5, '5'],
      ] as const) {
        const { code, message } = await failureOf(() => call(value as Wrong))
        expect([code, message]).toEqual(['invalid-argument', expect.stringContaining(name)])
        expect(message).toContain(`not ${description}`)
      }
    },
  )
})

test('errors name the option that has a wrong value', async () => {
  const wrong = 5n as Wrong
  const calls: Readonly<Record<string, () => unknown>> = {
    owner: () => new recipes.Mutex(client, 'a', { owner: wrong }),
    reentrant: () => new recipes.Mutex(client, 'a', { reentrant: wrong }),
    limit: () => new recipes.Semaphore(client, 'a', { limit: wrong }),
    permits: () => new recipes.Semaphore(client, 'a').acquire({ permits: wrong }),
    timeoutMs: () => new recipes.Mutex(client, 'a').tryAcquire({ timeoutMs: wrong }),
    ttlSeconds: () => new recipes.SessionSource(client, { ttlSeconds: wrong }),
    marginMs: () => new recipes.SessionSource(client, { marginMs: wrong }),
    sessions: () => new recipes.PersistentNode(client, 'a', 1, { sessions: wrong }),
    mode: () => new recipes.PersistentNode(client, 'a', 1, { mode: wrong }),
    codec: () => new recipes.PersistentNode(client, 'a', 1, { codec: wrong }),
    takeOver: () => new recipes.PersistentNode(client, 'a', 1, { takeOver: wrong }),
    memberId: () => new recipes.GroupMembership(client, 'a', { memberId: wrong }),
    value: () => new recipes.LeaderSelector(client, 'a', { value: wrong }),
    autoRequeue: () => new recipes.LeaderSelector(client, 'a', { autoRequeue: wrong }),
    backoffMinMs: () => new recipes.LeaderSelector(client, 'a', { backoffMinMs: wrong }),
    blockSize: () => new recipes.Sequence(client, 'a', { blockSize: wrong }),
    first: () => new recipes.Sequence(client, 'a', { first: wrong }),
    bits: () => new recipes.WorkerIds(client, 'a', { bits: wrong }),
    quarantineMs: () => new recipes.WorkerIds(client, 'a', { quarantineMs: wrong }),
  }
  for (const [name, call] of Object.entries(calls)) {
    const { code, message } = await failureOf(call)
    expect([code, message]).toEqual(['invalid-argument', expect.stringContaining(name)])
    expect(message).toContain('not 5n')
  }
})

/** Names of classes that other tests cover. */
const TESTED_ELSEWHERE =
  /^(Cron|RunCoordinator|GoJob|Queue|Consumer|DeadLetters|RateLimiter|Topic|Registr|Service|Picked|Transaction|ConflictError)/

const classes = Object.entries(recipes).filter(
  ([name, value]) =>
    /^[A-Z]/.test(name) &&
    typeof value === 'function' &&
    !/Error$/.test(name) &&
    !TESTED_ELSEWHERE.test(name),
) as unknown as readonly (readonly [string, new (...args: unknown[]) => object])[]

test.each(classes)('new %s() never throws a plain TypeError', async (_name, Class) => {
  for (const args of [[], [5], [client], [client, 5], [session, 'a', 5], [null, null, null]]) {
    let thrown: unknown
    try {
      new Class(...args)
    } catch (error) {
      thrown = error
    }
    if (thrown !== undefined) expect(thrown).toBeInstanceOf(ConclaveError)
  }
})

/** Number of objects created so far, for unique names. */
let objectCount = 0
/** These must be closed, because `closeOnSignals()` adds listeners to the process. */
const coordinators: recipes.Coordinator[] = []

const OBJECTS: Readonly<Record<string, () => object | Promise<object>>> = {
  Barrier: () => new recipes.Barrier(client, 'barrier'),
  Config: () => new recipes.Config(client, 'config', { default: 1 }),
  ConfigTree: () => new recipes.ConfigTree(client, 'tree', { default: {} }),
  Coordinator: () => {
    const app = new recipes.Coordinator({
      service: 's',
      instance: 'a',
      client: sim.workers[0]!.client,
    })
    coordinators.push(app)
    return app
  },
  Counter: () => new recipes.Counter(client, 'counter'),
  DoubleBarrier: () => new recipes.DoubleBarrier(client, 'double', 2),
  Election: () => new recipes.Election(client, 'election'),
  GroupMembership: () => new recipes.GroupMembership(client, 'group', { memberId: 'a' }),
  Inspector: () => new recipes.Inspector(client),
  Latch: () => new recipes.Latch(client, 'latch', 2, { id: 'a' }),
  LeaderSelector: () => new recipes.LeaderSelector(client, 'selector'),
  Leadership: () => sim.settle(new recipes.Election(client, `led-${objectCount++}`).campaign('a')),
  Lock: () => sim.settle(new recipes.Mutex(client, `locked-${objectCount++}`).acquire()),
  MultiLock: () => new recipes.MultiLock(client, ['x', 'y']),
  Mutex: () => new recipes.Mutex(client, 'mutex'),
  Partitioner: () => new recipes.Partitioner(new recipes.GroupMembership(client, 'parts')),
  PersistentNode: () => new recipes.PersistentNode(client, 'node', 1),
  RWLock: () => new recipes.RWLock(client, 'rwlock'),
  ReadSide: () => new recipes.RWLock(client, 'reading').read,
  WriteSide: () => new recipes.RWLock(client, 'writing').write,
  RendezvousOrder: () => new recipes.RendezvousOrder(['a']),
  Semaphore: () => new recipes.Semaphore(client, 'semaphore', { limit: 1 }),
  Sequence: () => new recipes.Sequence(client, 'sequence'),
  SessionSource: () => new recipes.SessionSource(client),
  WorkerIds: () => new recipes.WorkerIds(client, 'ids'),
}

function methodsOf(object: object): string[] {
  const names = new Set<string>()
  for (let at = object; at !== Object.prototype; at = Object.getPrototypeOf(at))
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(at)))
      if (name !== 'constructor' && typeof value === 'function') names.add(name)
  return [...names]
}

test.each(Object.entries(OBJECTS))(
  'methods of %s never throw a plain TypeError',
  async (_name, create) => {
    const listeners = process.listeners('SIGINT')
    const errors: unknown[] = []
    const calls: Promise<unknown>[] = []
    for (const method of methodsOf(await create()))
      for (const args of [[5], [null], [undefined, 5], [5, 5, 5], [{}, {}], [() => {}, 5]]) {
        const object = (await create()) as Readonly<Record<string, (...args: unknown[]) => unknown>>
        const call = (async () => object[method]!(...args))()
        calls.push(call.catch((error) => errors.push([method, args, error])))
      }
    await sim.run(5_000)
    await sim.settle(Promise.all(coordinators.splice(0).map((app) => app.close())))
    expect(process.listeners('SIGINT')).toEqual(listeners)
    for (const error of errors)
      expect(error).toEqual([expect.anything(), expect.anything(), expect.any(ConclaveError)])
  },
)
