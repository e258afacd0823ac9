/** All calls of the page. Their types reach the page through this table. */

import type { Call } from './context.js'
import * as locks from './locks.js'
import * as shell from './shell.js'

/** Calls that only read. */
export const QUERIES = {
  ...shell.queries,
  ...locks.queries,
} satisfies Record<string, Call>

/** Calls that change the cluster. Each returns a sentence that says what it did. */
export const ACTIONS = {
  ...locks.actions,
} satisfies Record<string, (...call: Parameters<Call>) => Promise<string>>
