/** Every recipe rejects unknown options, such as `timeout` instead of `timeoutMs`. */

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { optionPlaces } from '../../../test/support/docs/option-places.js'
import { SessionSimulation } from '../../../test/support/simulated-cluster/session-simulation.js'
import { grpcCheck } from '../../adapters/grpc/grpc-health.js'
import { registerConclaveResolver } from '../../adapters/grpc/grpc-resolver.js'
import { registryDispatcher } from '../../adapters/undici/undici-dispatcher.js'
import * as recipes from '../../index.js'

const ENTRY_POINTS = [
  'recipes/index.ts',
  'recipes/adapters/grpc/grpc-resolver.ts',
  'recipes/adapters/undici/undici-dispatcher.ts',
]
/** Exports of the cron recipe, which has its own tests for option names. */
const CRON = /^(Cron|RunCoordinator|GoJob|newGoJob|parseSchedule)\b/

/** Methods of `Inspector` that take a name. */
const INSPECTOR_METHODS = [
  ...([
    'lock',
    'releaseLock',
    'forgetService',
    'leader',
    'instances',
    'job',
    'runs',
    'openJob',
  ] as const),
  ...(['openCronGroup', 'queue', 'items', 'deadLetters', 'openQueue'] as const),
  ...(['deadLetterErrors', 'finishedItems', 'itemGroups', 'queueStats'] as const),
]

/** Wrong options, which the types would reject. */
type Wrong = never

/** Calls that take options, keyed by the name that {@link optionPlaces} gives them. */
type Calls = Readonly<Record<string, (options: Wrong) => unknown>>

let sim: SessionSimulation
let calls: Calls

beforeAll(async () => {
  sim = await SessionSimulation.start()
  const { session, worker } = await sim.createHolder('a')
  calls = callsOn(session, worker.client, await queueItem(worker.client))
})
afterAll(() => sim.stop())

async function queueItem(client: recipes.Session['client']) {
  const queue = new recipes.Queue<string>(client, 'items')
  await sim.settle(queue.enqueue('x'))
  return sim.settle(queue.receive())
}

function callsOn(
  session: recipes.Session,
  client: recipes.Session['client'],
  item: recipes.QueueItem<string>,
): Calls {
  const nothing = () => {}
  const instance = { name: 's', address: '127.0.0.1', port: 80 }
  const barrier = new recipes.Barrier(client, 'barrier')
  const config = new recipes.Config(client, 'config', { default: 1 })
  const tree = new recipes.ConfigTree(client, 'tree', { default: {} })
  const app = new recipes.Coordinator({ service: 's', client: client as Client })
  const counter = new recipes.Counter(client, 'counter')
  const double = new recipes.DoubleBarrier(session, 'double', 2)
  const election = new recipes.Election(session, 'election')
  const group = new recipes.GroupMembership(client, 'group', { memberId: 'a' })
  const inspector = new recipes.Inspector(client)
  const latch = new recipes.Latch(client, 'latch', 2, { id: 'a' })
  const selector = new recipes.LeaderSelector(client, 'selector')
  const locks = new recipes.MultiLock(session, ['x', 'y'])
  const mutex = new recipes.Mutex(session, 'mutex')
  const observer = new recipes.ElectionObserver(client, 'election')
  const partitioner = new recipes.Partitioner(group)
  const node = new recipes.PersistentNode(client, 'node', 1)
  const topic = new recipes.Topic<string>(client, 'topic')
  const cursor = topic.cursor('a')
  const queue = new recipes.Queue<string>(client, 'queue')
  const consumer = new recipes.Queue<string>(client, 'consumed').consume(nothing)
  const limiter = new recipes.RateLimiter(client, 'limiter', { limit: 1, intervalMs: 1 })
  const registry = new recipes.Registry(client, 'registry')
  const service = registry.service('s')
  const rwlock = new recipes.RWLock(session, 'rwlock')
  const semaphore = new recipes.Semaphore(session, 'semaphore', { limit: 1 })
  const sequence = new recipes.Sequence(client, 'sequence')
  const source = new recipes.SessionSource(client)
  const ids = new recipes.WorkerIds(session, 'ids')
  const registered = (then: (one: recipes.Registration) => unknown) =>
    registry.register(instance).then(then)
  return {
    Barrier: (o) => new recipes.Barrier(client, 'b', o),
    'Barrier.hold': (o) => barrier.hold(o),
    'Barrier.wait': (o) => barrier.wait(o),
    'Barrier.release': (o) => barrier.release(o),
    'Barrier.isHeld': (o) => barrier.isHeld(o),
    Config: (o) => new recipes.Config(client, 'c', o),
    'Config.set': (o) => config.set(1, o),
    'Config.update': (o) => config.update((now) => now, o),
    ConfigTree: (o) => new recipes.ConfigTree(client, 'c', o),
    'ConfigTree.set': (o) => tree.set('a', 1, o),
    Coordinator: (o) => new recipes.Coordinator(o),
    'Coordinator.register': (o) => app.register(o),
    'Coordinator.lock': (o) => app.lock('l', nothing, o),
    'Coordinator.lockAll': (o) => app.lockAll(['l', 'm'], nothing, o),
    'Coordinator.hold': (o) => app.hold('l', o),
    'Coordinator.findHold': (o) => app.findHold('l', 'id', o),
    'Coordinator.lockHolder': (o) => app.lockHolder('l', o),
    'Shards.add': (o) => app.shards('s').add(['a'], o),
    'Shards.remove': (o) => app.shards('s').remove(['a'], o),
    'Shards.list': (o) => app.shards('s').list(o),
    'Coordinator.lead': (o) => app.lead('l', nothing, o),
    'Coordinator.resolve': (o) => app.resolve('a', o),
    'Coordinator.reschedule': (o) => app.reschedule('j', '@daily', nothing, o),
    'Coordinator.unschedule': (o) => app.unschedule('a', o),
    'Coordinator.schedule': (o) => app.schedule('j', '@daily', nothing, o),
    'Coordinator.queue': (o) => app.queue('q', o),
    'Coordinator.once': (o) => app.once('o', nothing, o),
    'Coordinator.rwLock': (o) => app.rwLock('n', o),
    'Coordinator.semaphore': (o) => app.semaphore('n', o),
    'Coordinator.limiter': (o) => app.limiter('n', o),
    'Coordinator.config': (o) => app.config('n', o),
    'Coordinator.topic': (o) => app.topic('n', o),
    'Coordinator.ready': (o) => app.ready(o),
    'Coordinator.close': (o) => app.close(o),
    'Counter.add': (o) => counter.add(1, o),
    'Counter.get': (o) => counter.get(o),
    'Counter.set': (o) => counter.set(1, o),
    'Counter.compareAndSet': (o) => counter.compareAndSet(1, 2, o),
    DoubleBarrier: (o) => new recipes.DoubleBarrier(client, 'd', 2, o),
    'DoubleBarrier.enter': (o) => double.enter(o),
    'DoubleBarrier.leave': (o) => double.leave(o),
    'DoubleBarrier.participants': (o) => double.participants(o),
    Election: (o) => new recipes.Election(client, 'e', o),
    'Election.campaign': (o) => election.campaign('a', o),
    'Election.resume': (o) => election.resume(o),
    'ElectionObserver.leader': (o) => observer.leader(o),
    'ElectionObserver.participants': (o) => observer.participants(o),
    'ElectionObserver.observe': (o) => observer.observe(o),
    GroupMembership: (o) => new recipes.GroupMembership(client, 'g', o),
    'GroupMembership.join': (o) => group.join({}, o),
    'GroupMembership.update': (o) => group.update({}, o),
    'GroupMembership.ready': (o) => group.ready(o),
    'GroupMembership.members': (o) => group.members(o),
    httpCheck: (o) => recipes.httpCheck(o),
    Inspector: (o) => new recipes.Inspector(client, o),
    'Inspector.shards': (o) => inspector.shards('a', o),
    'Inspector.item': (o) => inspector.item('a', 'b', o),
    ...Object.fromEntries([
      ...(
        ['locks', 'leaders', 'shardSets', 'services', 'cronGroups', 'jobs', 'queues'] as const
      ).map((name) => [`Inspector.${name}`, (o: Wrong) => inspector[name](o)]),
      ...INSPECTOR_METHODS.map((name) => [
        `Inspector.${name}`,
        (o: Wrong) => inspector[name]('a', o),
      ]),
    ]),
    Latch: (o) => new recipes.Latch(client, 'l', 1, o),
    'Latch.countDown': (o) => latch.countDown(o),
    'Latch.count': (o) => latch.count(o),
    'Latch.wait': (o) => latch.wait(o),
    'Latch.reset': (o) => latch.reset(o),
    LeaderSelector: (o) => new recipes.LeaderSelector(client, 's', o),
    'LeaderSelector.leader': (o) => selector.leader(o),
    'LeaderSelector.participants': (o) => selector.participants(o),
    'LeaderSelector.run': (o) => selector.run(nothing, o),
    MultiLock: (o) => new recipes.MultiLock(session, ['x'], o),
    'MultiLock.acquire': (o) => locks.acquire(o),
    'MultiLock.tryAcquire': (o) => locks.tryAcquire(o),
    'MultiLock.using': (o) => locks.using(nothing, o),
    'MultiLock.participants': (o) => locks.participants(o),
    Mutex: (o) => new recipes.Mutex(session, 'm', o),
    'Mutex.acquire': (o) => mutex.acquire(o),
    'Mutex.tryAcquire': (o) => mutex.tryAcquire(o),
    'Mutex.using': (o) => mutex.using(nothing, o),
    lock: (o) => recipes.lock(client, 'm', o),
    'Mutex.resume': (o) => mutex.resume(o),
    'Mutex.participants': (o) => mutex.participants(o),
    Partitioner: (o) => new recipes.Partitioner(group, o),
    'Partitioner.ready': (o) => partitioner.ready(o),
    PersistentNode: (o) => new recipes.PersistentNode(client, 'n', 1, o),
    'PersistentNode.start': (o) => node.start(o),
    'PersistentNode.ready': (o) => node.ready(o),
    'PersistentNode.update': (o) => node.update(1, o),
    'PersistentNode.resume': (o) => node.resume(o),
    Topic: (o) => new recipes.Topic(client, 't', o),
    'Topic.publish': (o) => topic.publish('a', o),
    'Topic.subscribe': (o) => topic.subscribe(o),
    'Topic.listen': (o) => topic.listen(() => {}, o),
    'Topic.length': (o) => topic.length(o),
    'TopicCursor.position': (o) => cursor.position(o),
    'TopicCursor.ack': (o) => cursor.ack({ revision: 1 }, o),
    'TopicCursor.forget': (o) => cursor.forget(o),
    'Consumer.close': (o) => consumer.close(o),
    'DeadLetters.count': (o) => queue.dead.count(o),
    'DeadLetters.list': (o) => queue.dead.list(o),
    'DeadLetters.requeue': (o) => queue.dead.requeue('a', o),
    'DeadLetters.purge': (o) => queue.dead.purge('a', o),
    'DeadLetters.requeueAll': (o) => queue.dead.requeueAll(o),
    'DeadLetters.purgeAll': (o) => queue.dead.purgeAll(o),
    'QueueItem.release': (o) => item.release(o),
    'QueueItem.ack': (o) => item.ack(o),
    'QueueItem.nack': (o) => item.nack(o),
    Queue: (o) => new recipes.Queue(client, 'q', o),
    'Queue.enqueue': (o) => queue.enqueue('a', o),
    'Queue.enqueueMany': (o) => queue.enqueueMany([{ value: 'a' }], o),
    'Queue.run': (o) => queue.run('a', o),
    'Queue.result': (o) => queue.result('a', o),
    'Queue.cancel': (o) => queue.cancel('a', o),
    'Queue.setLimits': (o) => queue.setLimits({}, o),
    'Queue.getLimits': (o) => queue.getLimits(o),
    'Queue.claim': (o) => queue.claim(o),
    'Queue.receive': (o) => queue.receive(o),
    'Queue.consume': (o) => queue.consume(nothing, o),
    'Queue.get': (o) => queue.get('a', o),
    'Queue.remove': (o) => queue.remove('a', o),
    'Queue.replace': (o) => queue.replace('a', 'b', o),
    'Queue.upsert': (o) => queue.upsert('a', 'b', o),
    'Queue.changeDelay': (o) => queue.changeDelay('a', 1, o),
    'Queue.purge': (o) => queue.purge(o),
    'Queue.deleteFinished': (o) => queue.deleteFinished(o),
    'Queue.pause': (o) => queue.pause(o),
    'Queue.resume': (o) => queue.resume(o),
    'Queue.isPaused': (o) => queue.isPaused(o),
    'Queue.length': (o) => queue.length(o),
    'Queue.inspect': (o) => queue.inspect(o),
    'Queue.participants': (o) => queue.participants(o),
    UnrecoverableError: (o) => new recipes.UnrecoverableError('no', o),
    'Queue.close': (o) => queue.close(o),
    RateLimiter: (o) => new recipes.RateLimiter(client, 'l', o),
    'RateLimiter.acquire': (o) => limiter.acquire(o),
    'RateLimiter.tryAcquire': (o) => limiter.tryAcquire(o),
    'RateLimiter.take': (o) => limiter.take(o),
    'RateLimiter.setLimit': (o) => limiter.setLimit({ limit: 1, intervalMs: 1 }, o),
    'RateLimiter.available': (o) => limiter.available(o),
    'RateLimiter.reset': (o) => limiter.reset(o),
    checkAll: (o) => recipes.checkAll(service, async () => {}, o),
    checkOwn: (o) => registered((one) => recipes.checkOwn(one, async () => {}, o)),
    'Registration.ready': (o) => registered((one) => one.ready(o)),
    'Registration.update': (o) => registered((one) => one.update({}, o)),
    'Registration.resume': (o) => registered((one) => one.resume(o)),
    'Registration.drain': (o) => registered((one) => one.drain(o)),
    Registry: (o) => new recipes.Registry(client, 'r', o),
    'Registry.register': (o) => registry.register(instance, o),
    'Registry.service': (o) => registry.service('s', o),
    'Registry.drain': (o) => registry.drain(o),
    'Service.ready': (o) => service.ready(o),
    'Service.pick': (o) => service.pick(o),
    'Service.using': (o) => service.using(nothing, o),
    RWLock: (o) => new recipes.RWLock(session, 'l', o),
    'RWLock.participants': (o) => rwlock.participants(o),
    'ReadSide.acquire': (o) => rwlock.read.acquire(o),
    'ReadSide.tryAcquire': (o) => rwlock.read.tryAcquire(o),
    'ReadSide.using': (o) => rwlock.read.using(nothing, o),
    'ReadSide.resume': (o) => rwlock.read.resume(o),
    'WriteSide.acquire': (o) => rwlock.write.acquire(o),
    'WriteSide.tryAcquire': (o) => rwlock.write.tryAcquire(o),
    'WriteSide.using': (o) => rwlock.write.using(nothing, o),
    'WriteSide.resume': (o) => rwlock.write.resume(o),
    Semaphore: (o) => new recipes.Semaphore(session, 's', o),
    'Semaphore.acquire': (o) => semaphore.acquire(o),
    'Semaphore.tryAcquire': (o) => semaphore.tryAcquire(o),
    'Semaphore.using': (o) => semaphore.using(nothing, o),
    'Semaphore.resume': (o) => semaphore.resume(o),
    'Semaphore.participants': (o) => semaphore.participants(o),
    'Semaphore.limit': (o) => semaphore.limit(o),
    'Semaphore.setLimit': (o) => semaphore.setLimit(1, o),
    Sequence: (o) => new recipes.Sequence(client, 's', o),
    'Sequence.next': (o) => sequence.next(1, o),
    'Session.create': (o) => recipes.Session.create(client, o),
    'Session.resume': (o) => recipes.Session.resume(client, 7n, o),
    SessionSource: (o) => new recipes.SessionSource(client, o),
    'SessionSource.get': (o) => source.get(o),
    stm: (o) => recipes.stm(client, nothing, o),
    'Transaction.put': (o) => recipes.stm(client, (tx) => tx.put('a', 1, o)),
    WorkerIds: (o) => new recipes.WorkerIds(session, 'w', o),
    'WorkerIds.acquire': (o) => ids.acquire(o),
    'WorkerIds.tryAcquire': (o) => ids.tryAcquire(o),
    'WorkerIds.participants': (o) => ids.participants(o),
    registerConclaveResolver: (o) => registerConclaveResolver(registry, o),
    grpcCheck: (o) => grpcCheck(o),
    registryDispatcher: (o) => registryDispatcher(registry, o),
  }
}

const places = ENTRY_POINTS.flatMap((path) => optionPlaces(process.cwd(), path)).filter(
  // `fetch` passes its options on to the global function, whose names depend on the runtime.
  (name) => !CRON.test(name) && name !== 'Coordinator.fetch',
)

test('the tests below cover every call that takes options', () => {
  expect(Object.keys(calls).sort()).toEqual([...new Set(places)].sort())
})

describe.each(places)('%s', (place) => {
  const rejection = (options: unknown) =>
    sim.failure((async () => calls[place]!(options as Wrong))())

  test('rejects an unknown option', async () => {
    const { code, message } = await rejection({ timoutMs: 5 })
    expect([code, message]).toEqual(['invalid-argument', expect.stringContaining('timoutMs')])
  })

  test('rejects a value that is not an object', async () => {
    expect((await rejection(5)).code).toBe('invalid-argument')
  })
})

test('the error suggests the closest known option', async () => {
  const rejection = (options: unknown) =>
    sim.failure((async () => calls['Mutex.acquire']!(options as Wrong))())
  expect((await rejection({ timeout: 5 })).message).toMatch(/timeout\b.*waitMs/)
  expect((await rejection({ Signal: undefined })).message).toMatch(/Signal.*signal/)
})

test.each([
  'Barrier',
  'DoubleBarrier',
  'Election',
  'lock',
  'MultiLock',
  'Mutex',
  'RWLock',
  'Semaphore',
  'WorkerIds',
])('%s says where to set a TTL', async (place) => {
  const error = await sim.failure((async () => calls[place]!({ ttlSeconds: 5 } as Wrong))())
  expect(error.code).toBe('invalid-argument')
  expect(error.message).toContain('new SessionSource(client, { ttlSeconds })')
})

test('unknown names in nested options, instances and queue items are rejected too', async () => {
  const { client } = sim.worker('b')
  const registry = new recipes.Registry(client, 'r')
  const instance = { name: 's', address: '127.0.0.1', port: 80, wieght: 3 }
  const wrong = [
    () => new recipes.Topic(client, 't', { retention: { cuont: 1 } as never }),
    () => registry.service('s', { ejection: { failuers: 1 } as never }),
    () => registry.register(instance),
    () => new recipes.Queue(client, 'q').enqueueMany([{ value: 1, delay: 5 } as never]),
  ]
  for (const call of wrong)
    expect((await sim.failure((async () => call())())).code).toBe('invalid-argument')
})

test('a string instead of a number is rejected, and the error calls it a string', async () => {
  const { session, worker } = await sim.createHolder('c')
  const { client } = worker
  const queue = new recipes.Queue(client, 'q')
  const text = '10' as never
  const wrong = [
    () => recipes.Session.create(client, { ttlSeconds: text }),
    () => recipes.Session.create(client, { marginMs: text }),
    () => new recipes.Mutex(session, 'm').acquire({ waitMs: text }),
    () => new recipes.Semaphore(session, 's', { limit: text }),
    () => new recipes.WorkerIds(session, 'w', { quarantineMs: text }),
    () => new recipes.LeaderSelector(client, 's', { stopTimeoutMs: text }),
    () => new recipes.Registry(client, 'r').service('s', { ejection: { backoffMinMs: text } }),
    () => new recipes.Topic(client, 't', { retention: { ageMs: '5000' as never } }),
    () => queue.enqueue(1, { delayMs: text }),
    () => queue.consume(() => {}, { handlerTimeoutMs: text }),
  ]
  for (const call of wrong) {
    const { code, message } = await sim.failure((async () => call())())
    expect([code, message]).toEqual(['invalid-argument', expect.stringContaining("the string '")])
  }
})
