/** Serves a dashboard on a free port of the loopback interface. */

import { type ListeningDashboard, listenDashboard } from '../../cli/recipes/ui/listen-dashboard.js'
import type { DashboardOptions } from '../../dashboard/index.js'

/** A dashboard that listens. */
export type ServedDashboard = ListeningDashboard

export function serveDashboard(options: DashboardOptions): Promise<ServedDashboard> {
  return listenDashboard({ allowAnonymous: true, ...options }, { host: '127.0.0.1', port: 0 })
}
