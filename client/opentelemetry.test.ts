/** Tests OpenTelemetry spans and metrics, with OpenTelemetry's SDK and a fake meter. */

import { describe, expect, test } from '@jest/globals'
import {
  type Attributes,
  createNoopMeter,
  type MeterProvider,
  SpanKind,
  SpanStatusCode,
} from '@opentelemetry/api'
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-base'
import { cleanups } from '../test/support/cleanups.js'
import { createFakeMembers } from '../test/support/client/fake-members.js'
import { type InstrumentOptions, instrument } from './opentelemetry.js'
import { RpcError, Status } from './wire/status.js'

/** Calls `instrument`, and stops recording after the test. */
function startRecording(options: InstrumentOptions): () => void {
  const stop = instrument(options)
  cleanups.push(stop)
  return stop
}

function spans() {
  const exporter = new InMemorySpanExporter()
  const spanProcessors = [new SimpleSpanProcessor(exporter)]
  const tracerProvider = new BasicTracerProvider({ spanProcessors })
  return { tracerProvider, exporter }
}

/** Creates a meter provider that stores its measurements. */
function recordings() {
  const recorded: { name: string; value: number; attributes: Attributes | undefined }[] = []
  const instrumentNamed = (name: string) => {
    const keep = (value: number, attributes?: Attributes) =>
      void recorded.push({ name, value, attributes })
    return { record: keep, add: keep }
  }
  const meter = Object.assign(createNoopMeter(), {
    createHistogram: instrumentNamed,
    createCounter: instrumentNamed,
  })
  const meterProvider: MeterProvider = { getMeter: () => meter }
  return { meterProvider, recorded }
}

describe('spans', () => {
  test('follow the conventions for database clients', async () => {
    const { client } = createFakeMembers(1)
    const { tracerProvider, exporter } = spans()
    startRecording({ tracerProvider })
    await client.kv.put('secret', 'value')
    client.close()
    const [span, ...more] = exporter.getFinishedSpans()
    expect(more).toEqual([])
    expect(span).toMatchObject({ name: 'KV/Put', kind: SpanKind.CLIENT })
    expect(span!.status.code).toBe(SpanStatusCode.UNSET)
    expect(span!.attributes).toEqual({
      'db.system.name': 'etcd',
      'db.operation.name': 'KV/Put',
      'conclave.transport': 'unary',
      'conclave.tries': 1,
      'server.address': 'a',
      'server.port': 2379,
    })
  })

  test('contain the error code and the gRPC status of a failed call', async () => {
    const { client, first } = createFakeMembers(1)
    const { tracerProvider, exporter } = spans()
    startRecording({ tracerProvider })
    first.onPut = () => {
      throw new RpcError(Status.UNAVAILABLE, 'gone')
    }
    await expect(client.kv.put('a', '1')).rejects.toThrow()
    client.close()
    const [span] = exporter.getFinishedSpans()
    expect(span!.status.code).toBe(SpanStatusCode.ERROR)
    expect(span!.attributes).toMatchObject({
      'error.type': 'outcome-unknown',
      'db.response.status_code': '14',
    })
  })

  test('are not recorded after stop()', async () => {
    const { client } = createFakeMembers(1)
    const { tracerProvider, exporter } = spans()
    startRecording({ tracerProvider })()
    await client.kv.put('a', '1')
    client.close()
    expect(exporter.getFinishedSpans()).toEqual([])
  })
})

describe('metrics', () => {
  test('include durations in seconds, lost leases and failovers', async () => {
    const { client, members } = createFakeMembers(2)
    const { meterProvider, recorded } = recordings()
    startRecording({ meterProvider })
    members[0]!.isUp = false
    members[1]!.onKeepAlive = ({ ID }, stream) => stream.send({ ID, TTL: 0 })
    await client.kv.get('a')
    await client.lease.keepAliveOnce(7n).catch(() => {})
    client.close()
    const names = recorded.map(({ name }) => name)
    expect(names).toEqual([
      'conclave.client.endpoint.failures',
      'conclave.client.failovers',
      'db.client.operation.duration',
      'conclave.client.leases.lost',
      'db.client.operation.duration',
    ])
    expect(recorded[0]!.attributes).toEqual({ 'server.address': 'a', 'server.port': 2379 })
    expect(recorded[2]!.value).toBeLessThan(30)
    expect(recorded[2]!.attributes).toMatchObject({ 'server.address': 'b' })
    expect(recorded[3]!.attributes).toEqual({ 'error.type': 'lease-not-found' })
  })

  test('are not recorded after stop()', async () => {
    const { client, members } = createFakeMembers(2)
    const { meterProvider, recorded } = recordings()
    startRecording({ meterProvider })()
    members[0]!.isUp = false
    await client.kv.get('a')
    client.close()
    expect(recorded).toEqual([])
  })

  test('cannot be recorded without a provider', () => {
    expect(() => instrument({})).toThrow(expect.objectContaining({ code: 'invalid-argument' }))
  })
})
