/** Records the spans and metrics of `conclave/opentelemetry` until the end of a test. */

import { AsyncLocalStorage } from 'node:async_hooks'
import {
  type Attributes,
  type BatchObservableCallback,
  type Context,
  type ContextManager,
  context,
  createNoopMeter,
  type MetricOptions,
  ROOT_CONTEXT,
} from '@opentelemetry/api'
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-base'
import { type InstrumentOptions, instrument } from '../../../client/opentelemetry.js'
import { cleanups } from '../cleanups.js'

/** One recorded or observed value. */
export interface Measurement {
  readonly name: string
  readonly unit: string | undefined
  readonly value: number
  readonly attributes: Attributes | undefined
}

/** Starts recording, with OpenTelemetry's tracer and a meter that keeps each measurement. */
export function recordTelemetry(options: Pick<InstrumentOptions, 'api' | 'queueSpans'> = {}) {
  const exporter = new InMemorySpanExporter()
  const spanProcessors = [new SimpleSpanProcessor(exporter)]
  const tracerProvider = new BasicTracerProvider({ spanProcessors })
  const recorded: Measurement[] = []
  const callbacks = new Set<BatchObservableCallback>()
  const create = (name: string, { unit }: MetricOptions = {}) => {
    const keep = (value: number, attributes?: Attributes) =>
      void recorded.push({ name, unit, value, attributes })
    return { name, unit, record: keep, add: keep }
  }
  const meter = Object.assign(Object.create(createNoopMeter()), {
    createHistogram: create,
    createCounter: create,
    createObservableGauge: create,
    addBatchObservableCallback: (callback: BatchObservableCallback) => callbacks.add(callback),
    removeBatchObservableCallback: (callback: BatchObservableCallback) =>
      callbacks.delete(callback),
  })
  context.setGlobalContextManager(createContextManager())
  const stop = instrument({ ...options, tracerProvider, meterProvider: { getMeter: () => meter } })
  cleanups.push(stop, () => context.disable())
  return {
    stop,
    tracer: tracerProvider.getTracer('test'),
    /** The finished spans with a name. */
    spans: (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name),
    /** The finished spans that have no parent. */
    roots: () => exporter.getFinishedSpans().filter((span) => !span.parentSpanContext),
    /** The values of a histogram or counter. */
    recorded: (name: string) => recorded.filter((each) => each.name === name),
    /** Reads all gauges. */
    async collect(): Promise<Measurement[]> {
      const observed: Measurement[] = []
      for (const callback of callbacks)
        await callback({
          observe(gauge, value, attributes) {
            const { name, unit } = gauge as unknown as Measurement
            observed.push({ name, unit, value, attributes })
          },
        })
      return observed
    },
  }
}

function createContextManager(): ContextManager {
  const storage = new AsyncLocalStorage<Context>()
  const manager: ContextManager = {
    active: () => storage.getStore() ?? ROOT_CONTEXT,
    with: (active, run, self, ...args) => storage.run(active, () => run.apply(self!, args)),
    bind: (_, target) => target,
    enable: () => manager,
    disable() {
      storage.disable()
      return manager
    },
  }
  return manager
}
