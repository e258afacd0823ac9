/** Continues a trace from a producer to the handler, by OpenTelemetry's conventions for messaging. */

import type {
  Attributes,
  Context,
  ContextAPI,
  PropagationAPI,
  SpanKind,
  SpanOptions,
  TraceAPI,
  Tracer,
} from '@opentelemetry/api'
import { markFailed, SPAN_KIND_CLIENT, type SpanOrigin } from './activity-span.js'
import { NAMES_MAX } from './metric-labels.js'
import type { HandlerSubject, SendSubject, TraceFields } from './recipe-observer.js'
import { getTermLinks } from './term-links.js'

/** The exports of `@opentelemetry/api` that carry a trace to another process. */
export interface OpenTelemetryApi {
  readonly context: Pick<ContextAPI, 'active'>
  readonly propagation: Pick<PropagationAPI, 'inject' | 'extract'>
  readonly trace: Pick<TraceAPI, 'getSpanContext' | 'setSpan'>
  readonly ROOT_CONTEXT: Context
}

/** The values of `SpanKind`, since only types are imported from OpenTelemetry. */
const SPAN_KIND_PRODUCER: SpanKind.PRODUCER = 3
const SPAN_KIND_CONSUMER: SpanKind.CONSUMER = 4

/** Upper bound on the fields as JSON. Each claim and retry of an item writes them again. */
const TRACE_BYTES_MAX = 1024

/** The spans of queues. Without `api`, items carry no context. */
export class QueueTraces {
  readonly #tracer: Tracer
  readonly #api: OpenTelemetryApi | undefined
  readonly #followsConventions: boolean
  /** The queues that appear in the names of spans. */
  readonly #namedQueues = new Set<string>()

  /** @param followsConventions whether the names and kinds do. The attributes always follow them. */
  constructor(tracer: Tracer, api: OpenTelemetryApi | undefined, followsConventions: boolean) {
    this.#followsConventions = followsConventions
    this.#tracer = tracer
    this.#api = api
  }

  /** See `RecipeObserver.traceSend`. */
  send<T>(
    { name, count, getId }: SendSubject<T>,
    send: (trace: TraceFields | undefined) => Promise<T>,
  ): Promise<T> {
    // The conventions reserve PRODUCER for a span whose context travels with the message.
    const kind = this.#followsConventions && !this.#api ? SPAN_KIND_CLIENT : SPAN_KIND_PRODUCER
    const spanName = this.#nameSpan('send', name) ?? `send ${name}`
    const options = {
      kind,
      attributes: describeOperation('send', name),
      links: getTermLinks(this.#tracer),
    }
    return this.#tracer.startActiveSpan(spanName, options, async (span) => {
      if (count !== 1) span.setAttribute('messaging.batch.message_count', count)
      const trace = this.#propagate((api) => {
        const fields = {}
        api.propagation.inject(api.trace.setSpan(api.context.active(), span), fields)
        return limitFields(fields)
      })
      try {
        const result = await send(trace)
        if (count === 1) span.setAttribute('messaging.message.id', getId(result))
        return result
      } catch (error) {
        markFailed(span, error)
        throw error
      } finally {
        span.end()
      }
    })
  }

  /** Makes the span of a handler a child of its producer's span, with a link to it. */
  findOrigin({ name, id, trace }: HandlerSubject): SpanOrigin {
    const attributes = { ...describeOperation('process', name), 'messaging.message.id': id }
    const options: SpanOptions = { kind: SPAN_KIND_CONSUMER, attributes }
    const parent =
      trace && this.#propagate((api) => api.propagation.extract(api.ROOT_CONTEXT, trace))
    const context = parent && this.#api?.trace.getSpanContext(parent)
    return {
      name: this.#nameSpan('process', name),
      parent,
      options: context ? { ...options, root: false, links: [{ context }] } : options,
    }
  }

  /** Returns the name by the conventions, if they apply. Backends index spans by name, hence the bound. */
  #nameSpan(operation: 'send' | 'process', queue: string): string | undefined {
    if (!this.#followsConventions) return undefined
    if (this.#namedQueues.size < NAMES_MAX) this.#namedQueues.add(queue)
    return this.#namedQueues.has(queue) ? `${operation} ${queue}` : operation
  }

  /** A propagator that throws costs the trace, but must not stop the item. */
  #propagate<T>(call: (api: OpenTelemetryApi) => T): T | undefined {
    try {
      return this.#api && call(this.#api)
    } catch {
      return undefined
    }
  }
}

function describeOperation(operation: 'send' | 'process', queue: string): Attributes {
  return {
    'messaging.system': 'conclave',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.destination.name': queue,
  }
}

/** Drops the longest fields until the rest fits: the ids of a trace are short, and baggage is not. */
function limitFields(fields: TraceFields): TraceFields | undefined {
  const sized = Object.entries(fields)
    .map((field) => ({ field, bytes: Buffer.byteLength(JSON.stringify(field)) }))
    .sort((a, b) => a.bytes - b.bytes)
  const kept: [string, string][] = []
  let totalBytes = 0
  for (const { field, bytes } of sized) {
    totalBytes += bytes
    if (totalBytes <= TRACE_BYTES_MAX) kept.push(field)
  }
  return kept.length === 0 ? undefined : Object.fromEntries(kept)
}
