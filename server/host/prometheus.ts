/** Formats metrics with prom-client. Import this file lazily, because the package is large. */

import '../../client/host/bundled-require.js'
import * as client from 'prom-client'
import { gauge, type MetricFamily } from '../metrics/family.js'

/** Media type of the text format. */
export const METRICS_CONTENT_TYPE: string = client.prometheusContentType

// Members share these, because prom-client cannot stop its observers of the process. The global
// registry stays free for a program that embeds the server.
const processRegistry = new client.Registry()

/** The registry of one member. */
export class MetricsRegistry {
  readonly #registry = new client.Registry()

  constructor() {
    // Not on import, because a bundle may evaluate this file when the program starts.
    if (processRegistry.getMetricsAsArray().length > 0) return
    client.collectDefaultMetrics({ register: processRegistry })
    // promtool rejects these gauges for their suffix. They are sums of the gauges without it.
    for (const kind of ['handles', 'requests', 'resources'])
      processRegistry.removeSingleMetric(`nodejs_active_${kind}_total`)
    // prom-client resets its maximum at each scrape, even if the scraper has given up.
    const name = 'nodejs_eventloop_lag_max_seconds'
    const help = 'The longest event loop delay in the last minute.'
    const readLagMs = monitorEventLoopLag()
    processRegistry.removeSingleMetric(name)
    processRegistry.registerMetric({
      name,
      get: () => gauge(name, help, readLagMs() / 1000),
    } as never)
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
    this.#registry.clear()
    // prom-client's histograms cannot take bucket counts, and its registry only calls `get`.
    for (const family of [...families, ...descriptors].filter(({ values }) => values.length > 0))
      this.#registry.registerMetric({ name: family.name, get: () => family } as never)
    return `${await this.#registry.metrics()}\n${processText}`
  }
}

const SAMPLE_INTERVAL_MS = 20
const BUCKET_MS = 10_000
/** With the current one, a delay is reported for 60 to 70 s. */
const BUCKET_COUNT = 7

/** Returns a function that reads the longest delay of the event loop in the last minute, in ms. */
function monitorEventLoopLag(): () => number {
  const maxima = [0]
  let sampledAtMs = performance.now()
  let bucketEndMs = sampledAtMs + BUCKET_MS
  setInterval(() => {
    const nowMs = performance.now()
    if (nowMs >= bucketEndMs) {
      bucketEndMs = nowMs + BUCKET_MS
      if (maxima.unshift(0) > BUCKET_COUNT) maxima.pop()
    }
    maxima[0] = Math.max(maxima[0]!, nowMs - sampledAtMs - SAMPLE_INTERVAL_MS)
    sampledAtMs = nowMs
  }, SAMPLE_INTERVAL_MS).unref()
  return () => Math.max(...maxima)
}
