/** Public API of `conclave/raft`: replicates the state machine of an application. */

export type { Replica, ReplicaMember, ReplicaStatus } from './replica.js'
export { type ReplicaOptions, startReplica } from './start-replica.js'
export type { ReplicatedStateMachine } from './state-machine.js'
