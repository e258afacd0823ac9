/** The HTTP endpoints for monitoring a member. */

import { readClusterVersion } from '../../api/downgrade.js'
import { ETCD_VERSION } from '../../config/version.js'
import type { Host } from '../../host/host.js'
import type { Member } from '../../member/member.js'
import type { MetricFamily } from '../../metrics/family.js'
import { JSON_HEADERS, send } from '../responses.js'
import type { HttpRoute } from '../router.js'
import { createDebugVarsRoute } from './debug-vars.js'
import { HealthRoute } from './health.js'
import { createLogLevelRoute } from './log-level-route.js'
import { Probes } from './probes.js'
import { createProfileRoutes } from './profiles.js'
import { RecentSyncs } from './recent-syncs.js'
import type { Scraper } from './scraper.js'

function formatVersions(member: Member): string {
  const version = readClusterVersion(member)
  return JSON.stringify({ etcdserver: ETCD_VERSION, etcdcluster: version, storage: version })
}

/** The monitoring routes of each kind of listener. */
export interface MonitoringRoutes {
  /** For the client port, or `--listen-client-http-urls`. */
  readonly client: readonly HttpRoute[]
  /** For `--listen-metrics-urls`. */
  readonly metrics: readonly HttpRoute[]
}

/** Creates the monitoring routes of a member. */
export function createMonitoringRoutes(
  member: Member,
  host: Host,
  collectMetrics: () => MetricFamily[],
): MonitoringRoutes {
  const health = new HealthRoute(member)
  const probes = new Probes(member)
  const version: HttpRoute = {
    path: '/version',
    methods: ['GET'],
    handle: ({ response }) => send(response, 200, JSON_HEADERS, formatVersions(member)),
  }
  const syncs = host.meters && new RecentSyncs(host.clock, host.meters.walSync.durations)
  if (member.isRunning) member.onStop(() => syncs?.stop())
  else syncs?.stop()
  let scraper: Promise<Scraper> | undefined
  const scrape: HttpRoute = {
    path: '/metrics',
    async handle({ response }) {
      scraper ??= import('./scraper.js').then((loaded) => new loaded.Scraper(member, host))
      const others = [health, probes, syncs].flatMap((source) => source?.collect() ?? [])
      await (await scraper).respond(response, [...others, ...collectMetrics()])
    },
  }
  const metrics = [health, scrape, ...probes.routes]
  const debug = [createDebugVarsRoute(member), createLogLevelRoute(member)]
  if (member.config.enablePprof) debug.push(...createProfileRoutes(member))
  return { client: [...metrics, version, ...debug], metrics }
}
