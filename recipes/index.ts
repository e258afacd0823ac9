/** Public exports of `conclave/recipes`. */

export { Barrier } from './barriers/barrier.js'
export { type BarrierParticipant, DoubleBarrier } from './barriers/double-barrier.js'
export { BarrierFullError } from './barriers/double-barrier-attempt.js'
export { type CountDownOptions, Latch, type LatchOptions } from './barriers/latch.js'
export { Config, type ConfigOptions } from './config/config.js'
export { ConfigTree, type ConfigTreeOptions } from './config/config-tree.js'
export type { ConfigEvents } from './config/last-valid-value.js'
export { Coordinator, type CoordinatorHealth } from './coordinator/coordinator.js'
export type { FetchOptions } from './coordinator/host/service-fetch.js'
export type { Name } from './coordinator/keys.js'
export type { HeldLocks } from './coordinator/lock-all.js'
export type { HoldOptions, LockOptions } from './coordinator/lock-options.js'
export type { OnceOptions, OnceRun } from './coordinator/once.js'
export type {
  CoordinatorConfigOptions,
  CoordinatorLimiterOptions,
  CoordinatorOptions,
  CoordinatorQueueOptions,
  CoordinatorSemaphoreOptions,
  DiscoveryOptions,
  JobOptions,
  LeadOptions,
  ScopeOptions,
} from './coordinator/options.js'
export type { ClosableServer, RegisterOptions } from './coordinator/own-registration.js'
export type { ShardAddress } from './coordinator/owner-picker.js'
export type {
  ResolvedInstance,
  ResolveOptions,
  RouteOptions,
} from './coordinator/service-lookup.js'
export {
  LimitError,
  type LossReason,
  LostError,
  NotHeldError,
  TakenError,
} from './core/errors.js'
export type { Failure, FailureCause } from './core/failure-record.js'
export type { SessionBase } from './core/scope/session-scope.js'
export type { SessionOptions } from './core/session/options.js'
export type { ReleaseOn, ReleaseOptions } from './core/session/release-options.js'
export { Session } from './core/session/session.js'
export { SessionSource } from './core/session/source.js'
export type { WaitLimitOptions, WaitOptions } from './core/waiting/limits.js'
export { Counter, CounterOverflowError } from './counters/counter.js'
export { Sequence, type SequenceOptions } from './counters/sequence.js'
export { type WorkerIdHolder, type WorkerIdOptions, WorkerIds } from './counters/worker-id.js'
export { WorkerId } from './counters/worker-id-handle.js'
export { Cron, type CronCloseOptions, type CronOptions } from './cron/cron.js'
export { GoJob, type GoJobTask, newGoJob } from './cron/gojob.js'
export { RunCoordinator, type RunCoordinatorOptions } from './cron/run-coordinator.js'
export {
  type CronDialect,
  type DstRule,
  parseSchedule,
  type Schedule,
  type ScheduleOptions,
} from './cron/schedule/schedule.js'
export type { DroppedTicks } from './cron/store/dropped-ticks.js'
export type {
  CatchUp,
  CronJob,
  JobAfter,
  NodeTags,
  OverlapOption,
} from './cron/store/job.js'
export type { JobInfo, RunningRun } from './cron/store/job-info.js'
export type { TriggerOptions } from './cron/store/manual.js'
export type { PauseOptions } from './cron/store/pauses.js'
export type {
  RunCause,
  RunOutcome,
  RunRecord,
} from './cron/store/records.js'
export type { CancelOptions } from './cron/worker/cancel.js'
export type { CronEvents, StartedRun } from './cron/worker/events.js'
export type { JobHandler, RunContext } from './cron/worker/run-context.js'
export {
  type InspectListOptions,
  type InspectOptions,
  Inspector,
  type InspectorOptions,
} from './inspect/inspector.js'
export type {
  Contender,
  CronGroupSummary,
  DeadLetterError,
  FailingWork,
  HistoryPage,
  InspectorPage,
  InstanceSummary,
  ItemDetails,
  ItemGroupSummary,
  JobSummary,
  LockSummary,
  QueuedItem,
  QueueStats,
  QueueSummary,
  ServiceSummary,
  ShardProblem,
  ShardSetSummary,
  ShardSummary,
  ShardsPage,
  ShownValue,
} from './inspect/summaries.js'
export { Election, type ElectionValue, Leadership } from './leadership/election.js'
export {
  LeaderSelector,
  type LeaderSelectorEvents,
  type LeaderSelectorOptions,
} from './leadership/leader-selector.js'
export { LeaderTerm, type LeaderWork, WorkStuckError } from './leadership/leader-term.js'
export { Candidate, ElectionObserver } from './leadership/observer.js'
export type { Hold } from './locks/hold.js'
export { MultiLock, MultiLockHeld, type MultiLockOptions } from './locks/multilock.js'
export { Lock, lock, Mutex, type MutexOptions, type Participant } from './locks/mutex.js'
export { Permit } from './locks/permit.js'
export { RWLock, type RWLockOptions, type RWParticipant } from './locks/rwlock.js'
export { ReadLock, WriteLock } from './locks/rwlock-handles.js'
export type { RWKind } from './locks/rwlock-keys.js'
export { ReadSide, WriteSide } from './locks/rwlock-sides.js'
export {
  type PermitOptions,
  type PermitParticipant,
  Semaphore,
  type SemaphoreOptions,
} from './locks/semaphore.js'
export type { HandlerTimeoutOptions } from './locks/use-lock.js'
export { type GroupChange, type GroupEvents, GroupMember } from './membership/group-member.js'
export { GroupMembership, type GroupOptions } from './membership/group-membership.js'
export type { AbsenceReason } from './membership/key-reconciler.js'
export {
  Partitioner,
  type PartitionerEvents,
  type PartitionerOptions,
  PartitionMove,
} from './membership/partitioner.js'
export { PersistentNode } from './membership/persistent-node.js'
export type {
  PersistentNodeEvents,
  PersistentNodeOptions,
} from './membership/persistent-node-options.js'
export {
  type RendezvousMember,
  RendezvousOrder,
  rendezvous,
} from './membership/rendezvous-order.js'
export type { TopicHandler, TopicListener } from './pubsub/listener.js'
export {
  type SubscribeOptions,
  Topic,
  TopicCursor,
  type TopicOptions,
} from './pubsub/pubsub.js'
export type { TopicSubscription } from './pubsub/ready-subscription.js'
export type { Retention as TopicRetention } from './pubsub/retention.js'
export { type MissedMessages, TopicMessage } from './pubsub/subscription.js'
export { ItemFailedError, QueueFullError, UnrecoverableError } from './queue/errors.js'
export { type DeadLetter, DeadLetters, type DeadListOptions } from './queue/manage/dead-letters.js'
export type { DeleteFinishedOptions } from './queue/manage/finished-items.js'
export type {
  ItemReport,
  QueueReport,
  WaitingItem,
} from './queue/manage/inspect.js'
export type { QueuePauseOptions } from './queue/manage/timed-pause.js'
export type {
  ClaimOptions,
  EnqueueOptions,
  QueueOptions,
  ReplaceOptions,
} from './queue/options.js'
export type { Enqueued } from './queue/producer/insert-batch.js'
export type { ItemOptions } from './queue/producer/new-item.js'
export { Queue } from './queue/queue.js'
export type { KeepOptions, KeepRule } from './queue/store/keep.js'
export type { QueueLimits } from './queue/store/limits.js'
export type { InflightItem, QueueParticipant } from './queue/store/participants.js'
export {
  type ConsumeOptions,
  Consumer,
  type ConsumerEvents,
  type ItemFailedEvent,
  type ItemLostEvent,
} from './queue/worker/consumer.js'
export { type ItemHandler, QueueItem } from './queue/worker/item.js'
export type { NackOptions, RetryOptions as QueueRetryOptions } from './queue/worker/retry-rule.js'
export type { RateLimit } from './rate-limiter/rate.js'
export {
  type AcquireOptions,
  RateLimiter,
  type RateLimiterOptions,
  type RateLimitResult,
} from './rate-limiter/rate-limiter.js'
export type { BalancerOptions, PickOptions } from './registry/balancer.js'
export type { DrainOptions } from './registry/drain.js'
export type { EjectionOptions } from './registry/ejection.js'
export {
  checkAll,
  checkOwn,
  type HealthCheck,
  type HealthCheckOptions,
  type RunningHealthChecks,
} from './registry/health.js'
export { type HttpCheckOptions, httpCheck, tcpCheck } from './registry/host/probes.js'
export type {
  Instance,
  InstanceChange,
  InstanceMetadata,
  InstanceStatus,
  NewInstance,
} from './registry/instance.js'
export { PickedInstance } from './registry/picked.js'
export type { PickPolicy } from './registry/policies.js'
export type { InstancePreference } from './registry/preferences.js'
export { Registration } from './registry/registration.js'
export { Registry, type RegistryOptions } from './registry/registry.js'
export { Service } from './registry/service.js'
export type { ServiceEvents, ServiceOptions } from './registry/service-options.js'
export type { ShardInfo } from './shards/shard-store.js'
export type { ShardTerm, ShardWork } from './shards/shard-term.js'
export { Shards } from './shards/shards.js'
export {
  ConflictError,
  type Isolation,
  type StmOptions,
  stm,
  Transaction,
  type TransactionEntry,
} from './stm/stm.js'
