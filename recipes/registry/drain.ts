/** The options for draining, and the wait for pending requests. */

import type { Keyspace } from '../../client/index.js'
import {
  checkFunction,
  checkNotNegative,
  checkPositive,
  checkSignal,
  type OptionTable,
  sleep,
} from '../../client/internal.js'
import { formatFailure, recordFailure } from '../core/failure-record.js'

/** Options for `Registration.drain` and `Registry.drain`. */
export interface DrainOptions {
  /** How long clients have to stop sending requests, in milliseconds. Default: 2000. */
  readonly waitMs?: number | undefined
  /** Waits for pending requests, for example by shutting the server down gracefully. */
  readonly idle?: (() => Promise<unknown>) | undefined
  /** Time limit for `idle`, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined
  /** Aborting skips the waits. */
  readonly signal?: AbortSignal | undefined
}

/** The checks of the {@link DrainOptions}. */
export const DRAIN_OPTIONS: OptionTable<DrainOptions> = {
  waitMs: checkNotNegative,
  idle: checkFunction,
  timeoutMs: checkPositive,
  signal: checkSignal,
}

/** Calls the option `idle`, and waits for it. Logs a failure, and never rejects. */
export async function waitUntilIdle(
  client: Keyspace,
  key: string,
  { idle, timeoutMs = 30_000, signal }: DrainOptions,
): Promise<void> {
  if (idle === undefined) return
  const done = new AbortController()
  const isOver = signal === undefined ? done.signal : AbortSignal.any([done.signal, signal])
  const requests = Promise.resolve()
    .then(idle)
    .then(
      () => undefined,
      (error) => `failed: ${formatFailure(recordFailure(error))}`,
    )
  const timeout = sleep(client.clock, timeoutMs, isOver).then(() =>
    signal?.aborted ? undefined : `did not finish within ${timeoutMs} ms`,
  )
  const problem = await Promise.race([requests, timeout])
  done.abort()
  if (problem !== undefined) client.log?.warn(`While '${key}' was draining, idle() ${problem}.`)
}
