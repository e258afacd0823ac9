/** Public API of `conclave/testing`: runs a cluster inside a test, with simulated failures. */

export type { TestClock } from './job-clock.js'
export { startTestCluster, type TestClusterOptions } from './start-test-cluster.js'
export {
  type ReplicaOptions,
  startTestCoordinator,
  type TestCoordinator,
  type TestCoordinatorOptions,
} from './start-test-coordinator.js'
export type { TestCluster, TestProcess } from './test-cluster.js'
export type { Place, TestMember } from './test-member.js'
