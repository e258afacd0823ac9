/** Former names of exports, for programs written for version 0.1. */

import type { Reconnected } from '../client/index.js'
import type { CronCloseOptions } from './cron/cron.js'
import type { MissedMessages } from './pubsub/subscription.js'
import type { HealthCheck, HealthCheckOptions, RunningHealthChecks } from './registry/health.js'
import { PickedInstance } from './registry/picked.js'

/** @deprecated Use `HealthCheck`. */
export type Check = HealthCheck

/** @deprecated Use `RunningHealthChecks`. */
export type Checking = RunningHealthChecks

/** @deprecated Use `HealthCheckOptions`. */
export type CheckOptions = HealthCheckOptions

/** @deprecated Use `MissedMessages`. */
export type Missed = MissedMessages

/** @deprecated Use `PickedInstance`. */
export const Picked = PickedInstance
/** @deprecated Use `PickedInstance`. */
export type Picked = PickedInstance

/** @deprecated Use `Reconnected` from `conclave`. */
export type Recovered = Reconnected

/** @deprecated Use `CronCloseOptions`. */
export type StopOptions = CronCloseOptions
