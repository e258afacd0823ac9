/** The services that a member offers to clients. */

import type { ServiceTable } from '../../client/host/calls/service.js'
import type { Host } from '../host/host.js'
import type { Member } from '../member/member.js'
import { createAuthService } from './auth.js'
import { createClusterService } from './cluster.js'
import { createConcurrencyServices } from './concurrency/routes.js'
import { createHealthService } from './health.js'
import { createHistoryService } from './history.js'
import { createKvService } from './kv.js'
import { createLeaseService } from './lease.js'
import { createLifelineService } from './lifeline.js'
import { createMaintenanceService } from './maintenance.js'
import { measureRoute } from './metering/measure-route.js'
import { createPipelineService } from './pipeline.js'
import { createSnapshotRoute } from './snapshot.js'
import { createWatchService } from './watch.js'

/** Creates the routes for all services. The listener rejects other paths with UNIMPLEMENTED. */
export function createClientServices(
  member: Member,
  host: Pick<Host, 'clock' | 'random'>,
): ServiceTable {
  const { clock, random } = host
  const storeRoutes = [
    ...createKvService(member, clock),
    ...createLeaseService(member, clock, random),
  ]
  const routes = [
    ...storeRoutes,
    ...createConcurrencyServices(member, clock, storeRoutes),
    ...createWatchService(member, clock),
    ...createAuthService(member),
    ...createClusterService(member),
    ...createMaintenanceService(member),
    createSnapshotRoute(member, clock),
    ...createPipelineService(member, clock),
    ...createLifelineService(member, clock),
    ...createHistoryService(member),
    ...createHealthService(member),
  ]
  return routes.map((route) => measureRoute(member, route))
}
