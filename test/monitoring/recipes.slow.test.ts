/** Spans and metrics of recipes on a simulated cluster, and the alerts that are based on them. */

import { readFileSync } from 'node:fs'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { SpanStatusCode } from '@opentelemetry/api'
import {
  Cron,
  Election,
  MultiLock,
  Mutex,
  Queue,
  RWLock,
  Semaphore,
  Session,
} from '../../recipes/index.js'
import { recordTelemetry } from '../support/client/recorded-telemetry.js'
import { RECIPE_RULES } from '../support/deploy/monitoring-files.js'
import { CoordinatorSimulation } from '../support/simulated-cluster/coordinator-simulation.js'

let sim: CoordinatorSimulation
let telemetry: ReturnType<typeof recordTelemetry>

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  telemetry = recordTelemetry()
})
afterEach(() => sim.stop())

const never = () => new Promise<never>(() => {})

/** The values of a gauge, rounded. */
async function gauge(name: string): Promise<number[]> {
  const all = await sim.settle(telemetry.collect())
  return all
    .filter((each) => each.name === `conclave.${name}`)
    .map(({ value }) => Math.round(value))
}

/** The rounded values of a histogram or counter, each with its outcome. */
const recorded = (name: string) =>
  telemetry
    .recorded(`conclave.${name}`)
    .map(({ value, attributes }) =>
      `${Math.round(value)} ${attributes?.['conclave.outcome'] ?? ''}`.trim(),
    )

const startChild = () => telemetry.tracer.startSpan('child').end()

function expectParent(child: string, parent: string): void {
  const parentId = telemetry.spans(child)[0]!.parentSpanContext?.spanId
  expect(telemetry.spans(parent).map((span) => span.spanContext().spanId)).toContain(parentId)
}

test('a lock shows its wait and its hold, also while it is held, and is named only on spans', async () => {
  const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
  const work = () => a.sleep(5_000).then(startChild)
  const first = telemetry.tracer.startActiveSpan('request', (span) =>
    a.app.lock(['order', 7], work).finally(() => span.end()),
  )
  await sim.run(1_000)
  await sim.failure(b.app.lock(['order', 7], { waitMs: 2_000 }))
  expect([await gauge('lock.held'), await gauge('lock.held.age')]).toEqual([[1], [3]])
  await sim.settle(Promise.all([first, b.app.lock(['order', 7], () => {})]))
  expect([await gauge('lock.held'), await gauge('lock.held.age')]).toEqual([[0], [0]])
  expect(recorded('lock.wait.duration')).toEqual(['0 acquired', '2 busy', '2 acquired'])
  expect(recorded('lock.hold.duration')).toEqual(['5 released', '0 released'])
  expectParent('child', 'conclave.lock.hold')
  expectParent('conclave.lock.hold', 'request')
  expect(telemetry.spans('conclave.lock.hold')[0]!.attributes).toMatchObject({
    'conclave.lock.name': 'conclave/locks/orders/order,7',
  })
  expect(JSON.stringify(telemetry.recorded('conclave.lock.hold.duration'))).not.toContain('order')
})

test('each kind of lock reports without a coordinator, and a lost lock is an error', async () => {
  const { client } = sim.createInstance('a').worker
  const lock = await telemetry.tracer.startActiveSpan('request', (span) =>
    sim.settle(new Mutex(client, 'm').acquire()).finally(() => span.end()),
  )
  await sim.settle(new Semaphore(client, 's', { limit: 2 }).using(() => {}))
  await sim.settle(new RWLock(client, 'rw').read.using(() => {}))
  await sim.settle(new MultiLock(client, ['x', 'y']).using(() => {}))
  await sim.settle(client.kv.delete(lock.key))
  await sim.run(2_000)
  const holds = telemetry.spans('conclave.lock.hold')
  expect(
    holds.map(({ attributes, status }) => [
      attributes['conclave.lock.name'],
      attributes['conclave.lock.kind'],
      status.code === SpanStatusCode.ERROR,
    ]),
  ).toEqual([
    ['s', 'semaphore', false],
    ['rw', 'read', false],
    ['x', 'mutex', false],
    ['y', 'mutex', false],
    ['m', 'mutex', true],
  ])
  expect(holds[4]!.parentSpanContext?.spanId).toBe(
    telemetry.spans('request')[0]!.spanContext().spanId,
  )
})

test('a leader shows its term, and a close does not count as a loss', async () => {
  const { app } = sim.createInstance('a')
  app.lead('reconciler', () => {})
  await sim.run(4_000)
  expect([await gauge('leader.active'), recorded('leader.terms')]).toEqual([[1], ['1']])
  await sim.settle(app.close())
  expect([await gauge('leader.active'), recorded('leader.term.duration')]).toEqual([
    [0],
    ['4 released'],
  ])
})

test.each(['leader', 'shard'])(
  'the callback of a %s has no active span, and our spans in it link to the term',
  async (kind) => {
    const { app, sleep } = sim.createInstance('a')
    const work = async () => {
      await sleep(1_000).then(startChild)
      await app.client.kv.put('row', '')
      await app.lock('row', () => app.queue('mails').enqueue(1))
    }
    if (kind === 'leader') app.lead('outbox', work)
    else {
      await sim.settle(app.shards('outbox').add(['acme']))
      app.shards('outbox').run(work)
    }
    await sim.run(4_000)
    await sim.settle(app.close())
    const [term] = telemetry.spans(`conclave.${kind}.term`)
    const names = [
      'child',
      'KV/Put',
      'conclave.lock.wait',
      'conclave.lock.hold',
      'send conclave/queues/mails',
    ]
    const spans = names.map((name) => telemetry.spans(name).at(-1)!)
    const { traceId, spanId } = term!.spanContext()
    expect(spans.map((span) => span.spanContext().traceId)).not.toContain(traceId)
    expect(spans.map(({ links }) => links.map(({ context }) => context.spanId))).toEqual([
      [],
      ...Array(4).fill([spanId]),
    ])
    expect(recorded(`${kind}.term.duration`)).toEqual(['4 released'])
  },
)

test("the program's calls have spans in its checks, hooks and listeners of signals", async () => {
  const { app, worker } = sim.createInstance('a')
  const put = (name: string) =>
    telemetry.tracer.startActiveSpan(name, (span) =>
      app.client.kv.put(name, '').finally(() => span.end()),
    )
  const listen = (name: string, signal: AbortSignal) =>
    signal.addEventListener('abort', () => void put(name))
  const hooks = { health: () => put('health'), idle: () => put('idle') }
  await sim.settle(app.register({ address: '10.0.0.1', port: 80, ...hooks }))
  await sim.settle(app.shards('set').add(['a']))
  app.shards('set').run(({ signal }) => listen('shard', signal))
  app.lead('leader', ({ signal }) => listen('leader', signal))
  const [lock, session] = await sim.settle(
    Promise.all([app.lock('lock'), Session.create(worker.client)]),
  )
  listen('lock', lock.signal)
  listen('session', session.signal)
  await sim.settle(worker.client.kv.delete(lock.key))
  await sim.settle(worker.client.lease.revoke(session.id))
  await sim.run(20_000)
  await sim.settle(app.close())
  const parents = new Set(telemetry.spans('KV/Put').map((span) => span.parentSpanContext?.spanId))
  const lacksChild = (name: string) =>
    !parents.has(telemetry.spans(name).at(-1)!.spanContext().spanId)
  expect(['health', 'idle', 'shard', 'leader', 'lock', 'session'].filter(lacksChild)).toEqual([])
})

test('the term of a shard shows a failure and a loss', async () => {
  const { app, worker } = sim.createInstance('a')
  let calls = 0
  await sim.settle(app.shards('outbox').add(['acme']))
  app.shards('outbox').run(() => (calls++ === 0 ? Promise.reject(new RangeError('no')) : never()))
  await sim.until('the second term', () => calls === 2, 20_000)
  sim.cut(worker)
  await sim.run(15_000)
  expect(telemetry.spans('conclave.shard.term').map(({ attributes }) => attributes)).toMatchObject([
    { 'conclave.shard.name': 'acme', 'error.type': 'RangeError', 'conclave.outcome': 'released' },
    { 'conclave.shard.name': 'acme', 'error.type': 'lost', 'conclave.outcome': 'lost' },
  ])
})

test('the series of a metric are bounded, and nothing is recorded after stop()', async () => {
  const { client } = sim.createInstance('a').worker
  await sim.settle(
    Promise.all(Array.from({ length: 205 }, (_, i) => new Election(client, `e${i}`).campaign('a'))),
  )
  expect(await gauge('leader.active')).toEqual([...Array(200).fill(1), 5])
  telemetry.stop()
  await sim.settle(new Mutex(client, 'm').using(() => {}))
  expect([await gauge('leader.active'), recorded('lock.wait.duration')]).toEqual([[], []])
})

test('a job shows that it is overdue before it starts, and then its lateness and outcome', async () => {
  const { worker, sleep } = sim.createInstance('a')
  const cron = new Cron(worker.client, 'billing', { concurrency: 1 })
  cron.handle('slow', () => sleep(8_000).then(startChild))
  cron.handle('late', () => Promise.reject(new Error('no database')))
  await sim.settle(cron.start())
  await sim.settle(cron.put({ name: 'slow', runInMs: 1_000 }))
  await sim.settle(cron.put({ name: 'late', runInMs: 2_000 }))
  await sim.settle(cron.put({ name: 'unserved', runInMs: 3_000 }))
  await sim.settle(cron.put({ name: 'paused', runInMs: 3_000 }))
  await sim.settle(cron.pause({ job: 'paused' }))
  await sim.run(6_000)
  expect(await gauge('job.overdue')).toEqual([0, 4, 3, 0])
  await sim.settle(cron.remove('unserved'))
  await sim.run(4_000)
  expect(await gauge('job.overdue')).toEqual([0, 0, 0, 0])
  expect(recorded('job.lateness')).toEqual(['0', '7'])
  expect(recorded('job.run.duration')).toEqual(['8 success', '0 failure'])
  expect(telemetry.spans('conclave.job.run')[1]!.status.message).toContain('no database')
  expect(telemetry.spans('conclave.job.run')[1]!.attributes['error.type']).toBe('Error')
  expectParent('child', 'conclave.job.run')
})

test('ticks that a long run displaces are counted', async () => {
  const { app, sleep } = sim.createInstance('a')
  await sim.settle(app.schedule('slow', '* * * * * *', () => sleep(9_000), { overlap: 'skip' }))
  await sim.run(4_000)
  expect(recorded('job.ticks.dropped')).toContain('1 skipped')
})

test('a queue shows its depth without a consumer, and its age with one', async () => {
  const { worker, sleep } = sim.createInstance('a')
  const queue = new Queue<number>(worker.client, 'mails', { attemptsMax: 1 })
  await sim.settle(queue.enqueueMany([{ value: 1 }, { value: 2 }, { value: 3, delayMs: 99_000 }]))
  await sim.run(20_000)
  expect(await gauge('queue.depth')).toEqual([3])
  queue.consume(async ({ value }) => {
    await sleep(5_000).then(startChild)
    if (value === 2) throw new Error('bounced')
  })
  await sim.run(2_000)
  const read = async () =>
    [await gauge('queue.depth'), await gauge('queue.ready'), await gauge('queue.age')].flat()
  expect(await read()).toEqual([3, 1, 22])
  await sim.run(9_000)
  expect([await read(), await gauge('queue.dead')]).toEqual([[1, 0, 0], [1]])
  expect(recorded('queue.wait.duration')).toEqual(['20', '25'])
  expect(recorded('queue.handler.duration')).toEqual(['5 success', '5 failure'])
  expectParent('child', 'conclave.queue.handler')
})

test('a consumer that has claimed nothing shows the age, also of a requeued dead letter', async () => {
  const { client } = sim.createInstance('a').worker
  const first = new Queue<number>(client, 'mails', { attemptsMax: 1 })
  await sim.settle(first.enqueue(1))
  await sim.settle(first.receive().then((item) => item.nack()))
  await sim.settle(first.pause())
  await sim.run(3_000)
  await sim.settle(first.dead.requeueAll())
  await sim.settle(first.close())
  new Queue(client, 'mails').consume(never)
  await sim.run(5_000)
  expect([await gauge('queue.ready'), await gauge('queue.age')]).toEqual([[1], [5]])
})

test('a handler that calls nack() has failed', async () => {
  const queue = sim.createInstance('a').app.queue('mails', { attemptsMax: 1 })
  queue.consume((item) => item.nack({ reason: new RangeError('bounced') }))
  await sim.settle(queue.enqueue(1))
  await sim.run(1_000)
  const { status, attributes } = telemetry.spans('conclave.queue.handler')[0]!
  expect(status).toEqual({ code: SpanStatusCode.ERROR, message: 'bounced' })
  expect(attributes).toMatchObject({ 'conclave.outcome': 'failure', 'error.type': 'RangeError' })
})

test('the gauges of a queue keep their values in an outage, until its client closes', async () => {
  const { worker } = sim.createInstance('a')
  const queue = new Queue<number>(worker.client, 'mails')
  queue.consume(never)
  await sim.settle(queue.enqueueMany([{ value: 1 }, { value: 2 }]))
  await sim.run(1_000)
  expect(await gauge('queue.depth')).toEqual([2])
  sim.cut(worker)
  await sim.run(20_000)
  expect([await gauge('queue.depth'), await gauge('queue.ready')]).toEqual([[2], [1]])
  worker.client.close()
  expect(await gauge('queue.depth')).toEqual([0])
})

test('the alerts use only metrics and labels that are emitted', async () => {
  const { app } = sim.createInstance('a')
  await sim.settle(app.lock('x'))
  await sim.settle(app.schedule('invoices', '@daily', never))
  await sim.settle(app.schedule('tick', '* * * * * *', () => {}))
  app.queue('mails').consume(never)
  app.lead('outbox', never)
  app.shards('tenants').run(never)
  await sim.run(2_500)
  // How OpenTelemetry's exporters translate names for Prometheus. Some also add the unit.
  const translate = (name: string) => name.replaceAll('.', '_')
  const runs = telemetry.recorded('conclave.job.run.duration')
  const labelsByMetric = new Map(
    [...(await sim.settle(telemetry.collect())), ...runs].map(({ name, unit, attributes = {} }) => [
      translate(name),
      [
        translate(name) + (unit === 's' ? '_seconds' : ''),
        ...Object.keys(attributes).map(translate),
      ],
    ]),
  )
  expect(RECIPE_RULES.length).toBeGreaterThan(0)
  for (const rule of RECIPE_RULES) {
    const names = JSON.stringify(rule).match(/conclave_\w+/g)!
    const metrics = names.filter((name) => labelsByMetric.has(name))
    const known = metrics.flatMap((metric) => [metric, ...labelsByMetric.get(metric)!])
    expect(known).toEqual(expect.arrayContaining(names))
    expect(readFileSync('docs/operations/monitoring.md', 'utf8')).toContain(`| \`${rule.alert}\` |`)
  }
})

test('lost work is counted by kind and cause, without the names of locks', async () => {
  const { app, worker } = sim.createInstance('a')
  app.queue('q').consume(never)
  await sim.settle(Promise.all([app.queue('q').enqueue(1), app.lock(['order', 7])]))
  await sim.run(1_000)
  sim.cut(worker)
  await sim.run(15_000)
  const silent = { 'conclave.loss.cause': 'silent' }
  expect(
    new Set(telemetry.recorded('conclave.work.lost').map(({ attributes }) => attributes)),
  ).toEqual(
    new Set([
      { ...silent, 'conclave.work.kind': 'lock' },
      { ...silent, 'conclave.work.kind': 'item', 'conclave.queue.name': 'conclave/queues/q' },
    ]),
  )
})

test('the last success of a job outlasts its process, and is overdue while the job fails', async () => {
  const old = sim.createInstance('old')
  let successMs = 0
  await sim.settle(
    old.app.schedule('job', '*/10 * * * * *', (run) => (successMs = run.scheduledMs)),
  )
  await sim.until('a run', () => successMs > 0, 11_000)
  await sim.settle(old.app.close())
  let isBroken = true
  const work = () => (isBroken ? Promise.reject(new Error('broken')) : undefined)
  await sim.settle(sim.createInstance('new').app.schedule('job', '*/10 * * * * *', work))
  await sim.run(45_000)
  expect(await gauge('job.success.time')).toEqual([successMs / 1_000])
  expect(await gauge('job.success.overdue')).toEqual([35])
  isBroken = false
  await sim.run(10_000)
  expect(await gauge('job.success.overdue')).toEqual([0])
})

test('a leader that keeps throwing is a candidate that does not work', async () => {
  const { app, sleep } = sim.createInstance('a')
  let isBroken = true
  const work = () => sleep(20_000).then(() => isBroken && Promise.reject(new Error('broken')))
  const selector = app.lead('outbox', work)
  const read = async () => [
    ...(await gauge('leader.candidate')),
    ...(await gauge('leader.working')),
  ]
  await sim.run(30_000)
  expect(await read()).toEqual([1, 0])
  isBroken = false
  await sim.run(60_000)
  expect(await read()).toEqual([1, 1])
  await sim.settle(selector.close())
  expect(await read()).toEqual([0, 0])
})

test('a set of shards has one series for its size, the share and the shards without an owner', async () => {
  const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
  const read = async () =>
    (await Promise.all(['size', 'owned', 'unowned'].map((one) => gauge(`shards.${one}`)))).flat()
  await sim.settle(a.app.shards('tenants').add(['t1', 't2', 't3', 't4']))
  for (const { app } of [a, b]) app.shards('tenants').run(() => {})
  await sim.run(2_000)
  expect(await read()).toEqual([4, 2, 0])
  expect((await gauge('lock.held')).filter(Boolean)).toEqual([])
  await sim.settle(b.app.close())
  await sim.run(2_000)
  expect(await read()).toEqual([4, 4, 0])
  await sim.settle(a.app.close())
  expect(await read()).toEqual([0, 0, 0])
})
