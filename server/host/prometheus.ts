/** Formats metrics with prom-client. Import this file lazily, because the package is large. */

import '../../client/host/bundled-require.js'
import * as client from 'prom-client'
import { gauge, type MetricFamily } from '../metrics/family.js'
import { EventLoopLag } from './process/event-loop-lag.js'

/** Media type of the text format. */
export const METRICS_CONTENT_TYPE: string = client.prometheusContentType

// Members share these, because prom-client cannot stop its observers of the process. The global
// registry stays free for a program that embeds the server.
const processRegistry = new client.Registry()
let eventLoopLag: EventLoopLag | undefined

/** The registry of one member. */
export class MetricsRegistry {
  readonly #registry = new client.Registry()

  constructor() {
    // Not on import, because a bundle may evaluate this file when the program starts.
    if (eventLoopLag !== undefined) return
    // prom-client cannot turn off its sampling of the event loop, only make it rare.
    client.collectDefaultMetrics({ register: processRegistry, eventLoopMonitoringPrecision: 1e9 })
    // promtool rejects these gauges for their suffix. They are sums of the gauges without it.
    for (const kind of ['handles', 'requests', 'resources'])
      processRegistry.removeSingleMetric(`nodejs_active_${kind}_total`)
    eventLoopLag = new EventLoopLag()
    for (const { name } of collectLag(eventLoopLag)) processRegistry.removeSingleMetric(name)
  }

  /** Returns the given metrics and those of the process, in the text format. */
  async format(families: readonly MetricFamily[]): Promise<string> {
    const processText = await processRegistry.metrics()
    // Only Linux reports the descriptors.
    const copy = (name: string, source: string) => {
      const [, value] = new RegExp(`^${source} (.+)$`, 'm').exec(processText) ?? []
      return gauge(name, `Same as ${source}.`, value === undefined ? [] : Number(value))
    }
    const descriptors = [
      copy('os_fd_used', 'process_open_fds'),
      copy('os_fd_limit', 'process_max_fds'),
    ]
    const all = [...families, ...descriptors, ...collectLag(eventLoopLag!)]
    this.#registry.clear()
    // prom-client's histograms cannot take bucket counts, and its registry only calls `get`.
    for (const family of all.filter(({ values }) => values.length > 0))
      this.#registry.registerMetric({ name: family.name, get: () => family } as never)
    return `${await this.#registry.metrics()}\n${processText}`
  }
}

/** Describes the delays under prom-client's names, and resets all but the maximum. */
function collectLag({ histogram, maxMs }: EventLoopLag): MetricFamily[] {
  const describe = (name: string, subject: string, nanoseconds: number) =>
    gauge(
      `nodejs_eventloop_lag_${name}_seconds`,
      `The ${subject} of the event loop delays since the previous scrape.`,
      histogram.count === 0 ? 0 : nanoseconds / 1e9,
    )
  const families = [
    describe('min', 'minimum', histogram.min),
    describe('mean', 'mean', histogram.mean),
    describe('stddev', 'standard deviation', histogram.stddev),
    ...[50, 90, 99].map((p) => describe(`p${p}`, `${p}th percentile`, histogram.percentile(p))),
    // The first scraper after a stall may have given up, so later ones must see it too.
    gauge(
      'nodejs_eventloop_lag_max_seconds',
      'The longest event loop delay in the last minute.',
      maxMs / 1000,
    ),
  ]
  histogram.reset()
  return families
}
