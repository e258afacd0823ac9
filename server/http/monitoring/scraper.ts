/** Responds to scrapes of `/metrics`. Loaded by the first one. */

import type { Host } from '../../host/host.js'
import { METRICS_CONTENT_TYPE, MetricsRegistry } from '../../host/prometheus.js'
import type { Member } from '../../member/member.js'
import type { MetricFamily } from '../../metrics/family.js'
import { type HttpResponse, send } from '../responses.js'
import { collectCallMetrics } from './call-metrics.js'
import { collectClientMemoryMetrics } from './client-memory-metrics.js'
import { MachineMetrics } from './machine-metrics.js'
import { PeerMetrics } from './peer-metrics.js'
import { collectServerMetrics } from './server-metrics.js'
import { collectStoreMetrics } from './store-metrics.js'
import { collectUserMetrics } from './user-metrics.js'

/** Reads the metrics of one member. */
export class Scraper {
  readonly #member: Member
  readonly #host: Host
  readonly #peers: PeerMetrics
  readonly #machine: MachineMetrics
  readonly #registry = new MetricsRegistry()

  constructor(member: Member, host: Host) {
    this.#member = member
    this.#host = host
    this.#peers = new PeerMetrics(member)
    this.#machine = new MachineMetrics(member.config, host)
  }

  /** Sends the member's metrics, followed by `others`. */
  async respond(response: HttpResponse, others: readonly MetricFamily[]): Promise<void> {
    const text = await this.#registry.format([
      ...(await this.#machine.collect()),
      ...collectServerMetrics(this.#member),
      ...collectStoreMetrics(this.#member, this.#host),
      ...collectUserMetrics(this.#member),
      ...collectClientMemoryMetrics(this.#member),
      ...collectCallMetrics(this.#member),
      ...this.#peers.collect(),
      ...others,
    ])
    send(response, 200, { 'Content-Type': METRICS_CONTENT_TYPE }, text)
    // Last, so that the round trips do not include the work for this scrape.
    this.#peers.measureRoundTrips()
  }
}
