/** What the command uses of the checks. The package does not export this file. */

export { isLoginRefusal, isRefusal } from './auth-state.js'
export { AUTHORITY_REMEDY, checkExpiry } from './certificates.js'
export { findClusterOffsetMs } from './clocks.js'
export { checkCluster } from './cluster-checks.js'
export { hasCommitted } from './endpoint-reading.js'
export { listReadings } from './health.js'
export { checkRecipes, type RecipeCheck } from './recipe-checks.js'
export {
  CLUSTER_CHECKS,
  createReport,
  type Finding,
  type Outcome,
  RECIPE_CHECKS,
  type Report,
} from './report.js'
export { type Survey, surveyCluster } from './survey.js'
export { readUsers } from './users-reading.js'
