/**
 * OpenTelemetry spans and metrics for all clients in this process, exported as
 * `conclave/opentelemetry`. Names follow OpenTelemetry's semantic conventions for database clients.
 * Values are never recorded, and keys only as the names of recipes. docs/operations/monitoring.md
 * lists the spans and metrics.
 */

import type {
  Attributes,
  Meter,
  MeterProvider,
  Span,
  Tracer,
  TracerProvider,
} from '@opentelemetry/api'
import type { CallTrace } from './calls/call-trace.js'
import type { ConnectionNotice, KeepAliveNotice, WatchNotice } from './calls/telemetry.js'
import { checkFunction } from './checks.js'
import { describeValue } from './describe-value.js'
import { ConclaveError, invalidArgument } from './errors.js'
import { nodeClock } from './host/clock-node.js'
import { parseAddress } from './host/grpc/address.js'
import { onCall, onNotice } from './host/runtime/channels.js'
import { isBackgroundWork } from './host/runtime/clean-context.js'
import { checkOptionsObject } from './kv/request-checks.js'
import { SPAN_KIND_CLIENT, SPAN_STATUS_ERROR } from './telemetry/activity-span.js'
import { observeRecipes } from './telemetry/observe-recipes.js'
import { type OpenTelemetryApi, QueueTraces } from './telemetry/queue-traces.js'
import { getTermLinks } from './telemetry/term-links.js'

export type { OpenTelemetryApi }

/** Options for {@link instrument}. */
export interface InstrumentOptions {
  /** Creates spans for the program's calls, and for locks, terms, jobs and items. Default: no spans. */
  readonly tracerProvider?: TracerProvider | undefined
  /** Records metrics. Default: none. */
  readonly meterProvider?: MeterProvider | undefined
  /**
   * The module `@opentelemetry/api`. With it and a `tracerProvider`, each item of a queue carries up
   * to 1 KiB of context from the global propagator to its handler. Default: handlers start a trace.
   */
  readonly api?: OpenTelemetryApi | undefined
  /**
   * How the spans of queues are named. Default: `conclave`.
   *
   * - `conclave`: `send <queue>` and `conclave.queue.handler`. Each queue adds a span name.
   * - `messaging`: `send <queue>` and `process <queue>`, by OpenTelemetry's conventions for messaging.
   *   Queues beyond the first 200 share the names `send` and `process`. Without `api`, the span of a
   *   producer has the kind `CLIENT`.
   */
  readonly queueSpans?: 'conclave' | 'messaging' | undefined
}

const INSTRUMENTATION_NAME = 'conclave'

/** Bucket boundaries in seconds, as OpenTelemetry's semantic conventions recommend. */
const BOUNDARIES_SECONDS = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10]

/**
 * Starts recording spans and metrics for all clients and recipes in this process.
 *
 * Attributes follow the conventions for database clients. Needs the types of `@opentelemetry/api`,
 * an optional peer dependency.
 *
 * @example
 * import * as api from '@opentelemetry/api'
 * import { instrument } from 'conclave/opentelemetry'
 *
 * const stop = instrument({
 *   tracerProvider: api.trace.getTracerProvider(),
 *   meterProvider: api.metrics.getMeterProvider(),
 *   api,
 * })
 *
 * @returns a function that stops recording.
 * @throws {ConclaveError} `invalid-argument`: neither provider is set, or an option is not valid.
 */
export function instrument(options: InstrumentOptions): () => void {
  checkOptionsObject(options, 'instrument()')
  const { tracerProvider, meterProvider, api, queueSpans = 'conclave' } = options
  if (tracerProvider === undefined && meterProvider === undefined)
    throw invalidArgument('instrument() needs a tracerProvider, a meterProvider or both.')
  if (tracerProvider !== undefined)
    checkFunction(tracerProvider?.getTracer, 'getTracer of the tracerProvider')
  if (meterProvider !== undefined)
    checkFunction(meterProvider?.getMeter, 'getMeter of the meterProvider')
  if (api !== undefined && !(api?.context && api.propagation && api.trace && api.ROOT_CONTEXT))
    throw invalidArgument(
      "The option api must be the whole module: import * as api from '@opentelemetry/api'.",
    )
  if (queueSpans !== 'conclave' && queueSpans !== 'messaging')
    throw invalidArgument(
      `queueSpans must be 'conclave' or 'messaging', not ${describeValue(queueSpans)}.`,
    )
  const tracer = tracerProvider?.getTracer(INSTRUMENTATION_NAME)
  const meter = meterProvider?.getMeter(INSTRUMENTATION_NAME)
  const queues = tracer && new QueueTraces(tracer, api, queueSpans === 'messaging')
  const stops = [observeCalls(tracer, meter), observeRecipes(tracer, meter, queues)]
  if (meter !== undefined) stops.push(...countNotices(meter))
  return () => {
    for (const stop of stops.splice(0)) stop()
  }
}

/** When a call started, and its span. */
interface CallStart {
  readonly span: Span | undefined
  readonly atMs: number
}

function observeCalls(tracer: Tracer | undefined, meter: Meter | undefined): () => void {
  const duration = meter?.createHistogram('db.client.operation.duration', {
    description: "Duration of a client's calls, including retries.",
    unit: 's',
    advice: { explicitBucketBoundaries: BOUNDARIES_SECONDS },
  })
  const starts = new WeakMap<CallTrace, CallStart>()
  const started = (call: CallTrace) => {
    const attributes = { 'db.system.name': 'etcd', 'db.operation.name': call.method }
    const span = isBackgroundWork()
      ? undefined
      : tracer?.startSpan(call.method, {
          kind: SPAN_KIND_CLIENT,
          attributes,
          links: getTermLinks(tracer),
        })
    starts.set(call, { span, atMs: nodeClock.now() })
  }
  const ended = (call: CallTrace) => {
    const start = starts.get(call)
    if (start === undefined) return
    const { span, atMs } = start
    const attributes = toCallAttributes(call)
    duration?.record((nodeClock.now() - atMs) / 1000, attributes)
    if (span === undefined) return
    span.setAttributes({ ...attributes, 'conclave.tries': call.tries })
    if (call.error instanceof ConclaveError)
      span.setStatus({ code: SPAN_STATUS_ERROR, message: call.error.message })
    span.end()
  }
  return onCall('conclave:call', started, ended)
}

/** Returns the attributes of a finished call. */
function toCallAttributes(call: CallTrace): Attributes {
  const attributes: Attributes = {
    'db.system.name': 'etcd',
    'db.operation.name': call.method,
    'conclave.transport': call.transport,
    ...toServerAttributes(call.endpoint),
  }
  if (!(call.error instanceof ConclaveError)) return attributes
  attributes['error.type'] = call.error.code
  const { etcd } = call.error
  if (etcd !== undefined) attributes['db.response.status_code'] = String(etcd.status)
  return attributes
}

/**
 * Returns an endpoint's address as attributes. With a custom transport, an endpoint can have any
 * name.
 */
function toServerAttributes(endpoint: string | undefined): Attributes {
  if (endpoint === undefined) return {}
  try {
    const { name } = parseAddress(endpoint)
    const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(name) ?? [undefined, name]
    if (port === undefined) return { 'server.address': name }
    return { 'server.address': host!, 'server.port': Number(port) }
  } catch {
    return { 'server.address': endpoint }
  }
}

function countNotices(meter: Meter): (() => void)[] {
  const counter = (name: string, unit: string, description: string) =>
    meter.createCounter(`conclave.client.${name}`, { unit, description })
  const events = counter('watch.events', '{event}', 'Events that watches have received.')
  const lost = counter('leases.lost', '{lease}', 'Leases that a client has lost, by error.type.')
  const failures = counter(
    'endpoint.failures',
    '{failure}',
    'Failures of endpoints, by server.address.',
  )
  const failovers = counter(
    'failovers',
    '{failover}',
    'Times that a client has switched to another endpoint.',
  )
  return [
    onNotice<WatchNotice>('conclave:watch', (notice) => {
      if (notice.type === 'events') events.add(notice.count)
    }),
    onNotice<KeepAliveNotice>('conclave:keepalive', (notice) => {
      if (notice.type === 'lost') lost.add(1, { 'error.type': notice.code })
    }),
    onNotice<ConnectionNotice>('conclave:connection', (notice) => {
      if (notice.type === 'failed') failures.add(1, toServerAttributes(notice.endpoint))
      if (notice.type === 'failed-over') failovers.add(1, toServerAttributes(notice.endpoint))
    }),
  ]
}
