/** Public API of `conclave/nestjs`: a module and decorators for NestJS applications. */

export { Coordinator } from '../../coordinator/coordinator.js'
export type { DeadLetter } from '../../queue/manage/dead-letters.js'
export { Queue } from '../../queue/queue.js'
export {
  type ConsumeOptions,
  Consumer,
  type ConsumerEvents,
  type ItemFailedEvent,
  type ItemLostEvent,
} from '../../queue/worker/consumer.js'
export { QueueItem } from '../../queue/worker/item.js'
export { ConsumerRegistry } from './consumer-registry.js'
export { CronExpression } from './cron-expression.js'
export type { CronOptions, CronTime } from './cron-job.js'
export {
  Cron,
  currentLock,
  currentRun,
  Leader,
  Lock,
  type LockMethodOptions,
  Shards,
} from './decorators.js'
export { ConclaveHealthIndicator } from './health-indicator.js'
export { ConclaveModule } from './module.js'
export type {
  ConclaveModuleAsyncOptions,
  ConclaveModuleClassOptions,
  ConclaveModuleOptions,
  ConclaveOptionsFactory,
} from './module-options.js'
export { Consume, OnConsumerEvent } from './queue-decorators.js'
export {
  getQueueToken,
  InjectQueue,
  type RegisterQueueAsyncOptions,
  type RegisterQueueOptions,
} from './queue-module.js'
export type { ScheduledJob, TickDate } from './scheduled-job.js'
export { SchedulerRegistry } from './scheduler-registry.js'
export {
  ConclaveThrottlerStorage,
  type ConclaveThrottlerStorageOptions,
} from './throttler-storage.js'
