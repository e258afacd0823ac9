/** What the parts of a node's worker share. */

import type { Keyspace } from '../../../client/index.js'
import type { Scope } from '../../core/scope/scope.js'
import type { CronKeys } from '../store/keys.js'
import type { LiveIndex } from '../store/live-index.js'
import type { CronReporter } from './cron-reporter.js'
import type { JobHandler } from './run-context.js'

/** The node that commits steps, and the state that they are based on. */
export interface ClaimContext {
  readonly client: Keyspace
  readonly keys: CronKeys
  readonly node: string
  /** The coordinator of the node, if it has one. */
  readonly scope: Scope
  readonly handlers: ReadonlyMap<string, JobHandler>
  readonly reports: CronReporter
  /** The current index. */
  readonly index: LiveIndex
  /** Returns the time of the group, in milliseconds since 1970; see group-clock.ts. */
  getWallMs(): number
  /** Has a job examined again, at the latest after `ms`. Default: soon. */
  touch(job: string, ms?: number): void
  /** Has the queued jobs examined soon. */
  scheduleCycle(): void
}
