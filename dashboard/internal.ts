/** What the command uses of the dashboard. The package does not export this file. */

export { buildDashboard, type DashboardOptions } from './host/dashboard.js'
export { isAuthEnabled } from './host/visitors.js'
