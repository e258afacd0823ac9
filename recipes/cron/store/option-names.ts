/** Names of all options, so that unknown ones are rejected. */

import type { Known } from '../../../client/internal.js'
import { REQUEST_NAMES } from '../../session/options.js'
import type { CronCloseOptions, CronOptions } from '../cron.js'
import type { TriggerOptions } from './manual.js'
import type { PauseOptions } from './pauses.js'

export const CRON_NAMES: Known<keyof CronOptions> = {
  node: true,
  tags: true,
  ttlSeconds: true,
  standInMs: true,
  prefix: true,
  concurrency: true,
}

export const STOP_NAMES: Known<keyof CronCloseOptions> = { drainMs: true }

export const TRIGGER_NAMES: Known<keyof TriggerOptions> = {
  overlap: true,
  data: true,
  ...REQUEST_NAMES,
}

export const PAUSE_NAMES: Known<keyof PauseOptions> = {
  job: true,
  note: true,
  by: true,
  ...REQUEST_NAMES,
}

export const HISTORY_NAMES = { limit: true, ...REQUEST_NAMES } as const
