/** Public exports of `conclave/dashboard`. */

export { createDashboard, type Dashboard, type DashboardOptions } from './host/dashboard.js'
