/** Traces from the producer of an item to its handler, on a simulated cluster. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import * as api from '@opentelemetry/api'
import { instrument } from '../../client/opentelemetry.js'
import { Queue } from '../../recipes/index.js'
import { recordTelemetry } from '../support/client/recorded-telemetry.js'
import { CoordinatorSimulation } from '../support/simulated-cluster/coordinator-simulation.js'

const TENANT = api.createContextKey('tenant')

/** An application's own format, which shows that conclave assumes none. */
const propagator: api.TextMapPropagator = {
  fields: () => ['tenant', 'span'],
  inject(context, carrier, { set }) {
    if (context.getValue(TENANT) === 'no-inject') throw new Error('cannot inject')
    set(carrier, 'tenant', String(context.getValue(TENANT)))
    set(carrier, 'span', JSON.stringify(api.trace.getSpanContext(context)))
  },
  extract(context, carrier, { get }) {
    if (get(carrier, 'tenant') === 'no-extract') throw new Error('cannot extract')
    const span = JSON.parse(String(get(carrier, 'span')))
    return api.trace.setSpanContext(context, span).setValue(TENANT, get(carrier, 'tenant'))
  },
}

let sim: CoordinatorSimulation
let telemetry: ReturnType<typeof recordTelemetry>
let producer: Queue<string>
/** The tenant in the context of each call to the handler. */
let tenants: unknown[]

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  telemetry = recordTelemetry({ api })
  api.propagation.setGlobalPropagator(propagator)
  tenants = []
  producer = new Queue(sim.createInstance('a').worker.client, 'mails', { attemptsMax: 2 })
  new Queue(sim.createInstance('b').worker.client, 'mails').consume(({ value }) => {
    tenants.push(api.context.active().getValue(TENANT))
    if (value === 'bad') throw new RangeError('bounced')
  })
})
afterEach(() => {
  api.propagation.disable()
  return sim.stop()
})

const request = <T>(tenant: string, work: () => Promise<T>) =>
  telemetry.tracer.startActiveSpan(
    'request',
    {},
    api.ROOT_CONTEXT.setValue(TENANT, tenant),
    (span) => work().finally(() => span.end()),
  )

const [SEND, HANDLER] = ['send mails', 'conclave.queue.handler']
const ids = (name: string) => telemetry.spans(name).map((span) => span.spanContext().spanId)
const parents = (name: string) =>
  telemetry.spans(name).map((span) => span.parentSpanContext?.spanId)

test('each way to enqueue continues its own trace, also in a shared transaction', async () => {
  const [id] = await sim.settle(
    Promise.all(['a', 'b'].map((tenant) => request(tenant, () => producer.enqueue('x')))),
  )
  await sim.settle(request('c', () => producer.run('x')))
  const batch = [{ value: 'x' }, { value: 'x', group: 'g', attemptsMax: 1 }]
  await sim.settle(request('d', () => producer.enqueueMany(batch)))
  for (const tenant of ['replaced', 'e'])
    await sim.settle(request(tenant, () => producer.upsert('u', 'x', { delayMs: 1_000 })))
  await sim.run(3_000)
  expect(tenants).toEqual(['a', 'b', 'c', 'd', 'd', 'e'])
  expect(parents(SEND)).toEqual(ids('request'))
  expect(parents(HANDLER)).toEqual([0, 1, 2, 3, 3, 5].map((i) => ids(SEND)[i]))
  const describe = (operation: string) => ({
    'messaging.system': 'conclave',
    'messaging.destination.name': 'mails',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.message.id': id,
  })
  const sends = telemetry.spans(SEND)
  expect(sends[0]).toMatchObject({ kind: api.SpanKind.PRODUCER, attributes: describe('send') })
  expect(sends[3]!.attributes['messaging.batch.message_count']).toBe(2)
  expect(sends[5]!.attributes['messaging.message.id']).toBe('u')
  expect(telemetry.spans(HANDLER)[0]).toMatchObject({
    kind: api.SpanKind.CONSUMER,
    attributes: { ...describe('process'), 'conclave.queue.item.id': id },
    links: [{ context: { spanId: ids(SEND)[0] } }],
  })
})

test('retries and a requeued dead letter stay in the trace, and failures have a type', async () => {
  const id = await sim.settle(request('a', () => producer.enqueue('bad')))
  await sim.run(3_000)
  await sim.settle(producer.dead.requeue(id))
  await sim.run(3_000)
  expect(parents(HANDLER)).toEqual(Array(4).fill(ids(SEND)[0]))
  expect(telemetry.spans(HANDLER)[0]!.attributes['error.type']).toBe('RangeError')
  await sim.failure(producer.enqueue('x', { signal: AbortSignal.abort() }))
  expect(telemetry.spans(SEND)[1]).toMatchObject({
    status: { code: api.SpanStatusCode.ERROR },
    attributes: { 'error.type': 'cancelled' },
  })
})

test('a long field is dropped, and a propagator that throws does not stop an item', async () => {
  for (const tenant of ['é'.repeat(500), 'no-inject', 'no-extract'])
    await sim.settle(request(tenant, () => producer.run('x')))
  expect(tenants).toEqual([undefined, undefined, undefined])
  expect(parents(HANDLER)).toEqual([ids(SEND)[0], undefined, undefined])
})

test('without the option api, an item stores no context', async () => {
  telemetry.stop()
  telemetry = recordTelemetry()
  await sim.settle(request('acme', () => producer.enqueue('x', { delayMs: 1_000 })))
  const { kvs } = await sim.settle(producer.client.kv.getAll('mails/'))
  expect(kvs.map((kv) => kv.text()).join()).not.toContain('trace')
  await sim.run(3_000)
  expect([parents(SEND), parents(HANDLER)]).toEqual([ids('request'), [undefined]])
  const tracerProvider = api.trace.getTracerProvider()
  expect(() => instrument({ tracerProvider, api: api.propagation as never })).toThrow('import * as')
})

test.each([
  ['PRODUCER', api],
  ['CLIENT', undefined],
] as const)('the messaging conventions name 200 queues, and send as a %s', async (kind, given) => {
  telemetry.stop()
  telemetry = recordTelemetry({ api: given, queueSpans: 'messaging' })
  await sim.settle(producer.run('x'))
  const queues = Array.from({ length: 210 }, (_, i) => new Queue(producer.client, `tenant-${i}`))
  await sim.settle(Promise.all(queues.map((queue) => queue.enqueue('x'))))
  queues[209]!.consume(() => {})
  await sim.settle(producer.run('x'))
  await sim.run(1_000)
  const names = [SEND, 'process mails', 'send tenant-198', 'send tenant-199', 'send', HANDLER]
  expect(names.map((name) => ids(name).length)).toEqual([2, 2, 1, 0, 11, 0])
  expect(telemetry.spans(SEND)[0]!.kind).toBe(api.SpanKind[kind])
  expect(telemetry.spans('process')).toMatchObject([
    { kind: api.SpanKind.CONSUMER, attributes: { 'messaging.destination.name': 'tenant-209' } },
  ])
})

test('an unknown value of queueSpans is refused', () => {
  expect(() => recordTelemetry({ queueSpans: true as never })).toThrow(/'conclave' or 'messaging'/)
})
