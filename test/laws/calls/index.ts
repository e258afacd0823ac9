/** The table of all public calls. `complete.test.ts` checks that none is missing. */

import { ADMIN_ROWS } from './admin.js'
import { BARRIER_ROWS } from './barriers.js'
import { CLIENT_OBJECT_ROWS } from './client.js'
import { CONFIG_ROWS } from './config.js'
import { COORDINATOR_ROWS } from './coordinator.js'
import { COUNTER_ROWS } from './counters.js'
import { CRON_ROWS } from './cron.js'
import { INSPECTOR_ROWS } from './inspector.js'
import { KV_ROWS } from './kv.js'
import { LEADERSHIP_ROWS } from './leadership.js'
import { LIMITER_ROWS } from './limiter.js'
import { LOCK_ROWS } from './locks.js'
import { MEMBERSHIP_ROWS } from './membership.js'
import { QUEUE_ROWS } from './queue.js'
import { REGISTRY_ROWS } from './registry.js'
import { SESSION_ROWS } from './session.js'
import { SHARD_ROWS } from './shards.js'
import { STM_ROWS } from './stm.js'
import { TOPIC_ROWS } from './topic.js'

/** The calls of `conclave`. */
export const CLIENT_ROWS = [CLIENT_OBJECT_ROWS, KV_ROWS, ADMIN_ROWS].flat()

/** The calls of `conclave/recipes`. */
export const RECIPE_ROWS = [
  BARRIER_ROWS,
  CONFIG_ROWS,
  COORDINATOR_ROWS,
  COUNTER_ROWS,
  CRON_ROWS,
  INSPECTOR_ROWS,
  LEADERSHIP_ROWS,
  LIMITER_ROWS,
  LOCK_ROWS,
  MEMBERSHIP_ROWS,
  QUEUE_ROWS,
  REGISTRY_ROWS,
  SESSION_ROWS,
  SHARD_ROWS,
  STM_ROWS,
  TOPIC_ROWS,
].flat()

export const ROWS = [...CLIENT_ROWS, ...RECIPE_ROWS]
