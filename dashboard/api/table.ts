/** All calls of the page. Their types reach the page through this table. */

import * as attention from './attention.js'
import * as cluster from './cluster.js'
import type { Call } from './context.js'
import * as cron from './cron.js'
import * as keys from './keys.js'
import * as leases from './leases.js'
import * as locks from './locks.js'
import * as queues from './queues.js'
import * as services from './services.js'
import * as shell from './shell.js'

/** Calls that only read. */
export const QUERIES = {
  ...shell.queries,
  ...attention.queries,
  ...services.queries,
  ...locks.queries,
  ...cron.queries,
  ...queues.queries,
  ...keys.queries,
  ...leases.queries,
  ...cluster.queries,
} satisfies Record<string, Call>

/** Calls that change the cluster. Each returns a sentence that says what it did. */
export const ACTIONS = {
  ...services.actions,
  ...locks.actions,
  ...cron.actions,
  ...queues.actions,
  ...keys.actions,
  ...cluster.actions,
} satisfies Record<string, (...call: Parameters<Call>) => Promise<string>>
