/** The options for draining, and the wait for pending requests. */

import type { Keyspace } from '../../client/index.js'
import {
  checkNotNegative,
  checkOptionalFunction,
  checkOptionNames,
  checkPositive,
  checkSignal,
  type Known,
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

const DRAIN_NAMES: Known<keyof DrainOptions> = {
  waitMs: true,
  idle: true,
  timeoutMs: true,
  signal: true,
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkDrainOptions(options: DrainOptions): void {
  checkOptionNames(options, DRAIN_NAMES)
  const { waitMs, timeoutMs, idle, signal } = options
  if (waitMs !== undefined) checkNotNegative(waitMs, 'waitMs')
  if (timeoutMs !== undefined) checkPositive(timeoutMs, 'timeoutMs')
  checkOptionalFunction(idle, 'idle')
  checkSignal(signal)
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
