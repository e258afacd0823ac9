/**
 * Closes the parts of a coordinator in order, within one time limit.
 *
 * 1. Leave the registry and the elections that this instance has not won. Give clients time to notice.
 * 2. Take no more requests, ticks or items, and wait for those that are running.
 * 3. Abort the leaders' signals, wait for their callbacks, and resign.
 * 4. Take no more locks, and wait for the callbacks that hold one.
 * 5. Send no more requests, and wait for those that are pending.
 * 6. Abort the signals of the locks. Keep the keys of running callbacks until the last second.
 * 7. Revoke the leases, which frees whatever is left.
 */

import type { Keyspace } from '../../client/index.js'
import { messageOf } from '../../client/internal.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import type { LeaderSelector } from '../leadership/leader-selector.js'
import { isStuckError } from '../leadership/leader-term.js'
import type { Registry } from '../registry/registry.js'
import type { RunningHandlers } from './running-handlers.js'
import type { SessionGroups } from './session-groups.js'

/** Stops taking work, and resolves when the running work has ended or `drainMs` have passed. */
export type Drain = (drainMs: number) => unknown

/** What a coordinator has opened. */
export interface OpenParts {
  readonly registry: Registry
  readonly drains: readonly Drain[]
  readonly leaders: readonly LeaderSelector[]
  /** Resolves when step 4 may begin. */
  readonly afterDrain: () => Promise<unknown>
  readonly refuseLocks: () => void
  readonly handlers: RunningHandlers
  readonly refuseRequests: () => void
  /** The pending calls to `fetch` and to recipes, and async listeners. */
  readonly requests: Pick<RunningHandlers, 'waitUntilIdle' | 'labels'>
  /** Returns the items that the program has claimed by itself. */
  readonly closeQueues: () => Promise<unknown>[]
  readonly sessions: readonly SessionGroups[]
}

/** Time that clients have to stop sending requests, in milliseconds. */
const NOTICE_MS = 500
/** Upper bound on the time that is kept for the steps 3 to 5, and for 6 and 7, in milliseconds. */
const RESERVE_MS_MAX = 2_500
/** The share of that time that is kept for step 7. */
const LAST_SHARE = 0.4

/** Closes the parts. Logs failures, and never rejects. */
export async function shutDown(client: Keyspace, parts: OpenParts, timeoutMs: number) {
  const { clock, log } = client
  const { registry, drains, leaders, handlers, requests, sessions } = parts
  const endMs = clock.now() + timeoutMs
  const reserveMs = Math.min(RESERVE_MS_MAX, timeoutMs / 4)
  const leftMs = (reserves: number) => Math.max(0, endMs - reserves * reserveMs - clock.now())
  const report = (error: unknown) =>
    log?.warn(`A step in closing the coordinator failed: ${messageOf(error)}`)
  const settle = (steps: readonly Promise<unknown>[], ms: number) =>
    waitAtMost(client, Promise.all(steps.map((step) => step.catch(report))), ms)

  for (const groups of sessions) groups.retainUntil(endMs - LAST_SHARE * reserveMs)
  for (const leader of leaders) leader.stopCampaigning()
  const waitMs = Math.min(NOTICE_MS, reserveMs / 2)
  const leaving = registry.registrations.map((one) =>
    one.registered ? one.drain({ waitMs }) : one.close(),
  )
  await settle(leaving, reserveMs)
  const drainMs = leftMs(2)
  const draining = drains.map(async (drain) => drain(drainMs))
  await settle(draining, drainMs)
  const resigning = leaders.map((leader) => leader.close().catch(ignoreStuck))
  await settle(resigning, leftMs(1))
  await settle([parts.afterDrain()], leftMs(1))
  parts.refuseLocks()
  await settle([handlers.waitUntilIdle(), ...draining.map(ignoreFailure)], leftMs(1))
  parts.refuseRequests()
  await settle([requests.waitUntilIdle()], leftMs(1))
  if (handlers.labels.length > 0) {
    for (const groups of sessions) groups.abort()
    await settle(
      [handlers.waitUntilIdle().then(() => requests.waitUntilIdle())],
      leftMs(LAST_SHARE),
    )
  }
  const [stuck, unanswered] = [handlers.labels, requests.labels]
  await settle(parts.closeQueues(), leftMs(LAST_SHARE / 2))
  await settle([...sessions.flatMap((groups) => groups.close()), registry.close()], leftMs(0))
  if (stuck.length > 0)
    log?.warn(
      `The coordinator has closed, but the callback of ${stuck.slice(0, 10).join(', ')} is still running, ` +
        'and other instances may take over its work. Make it return when its signal aborts, or raise closeTimeoutMs.',
    )
  if (unanswered.length > 0)
    log?.warn(
      `The coordinator has closed, but a request to ${unanswered.slice(0, 10).join(', ')} is still pending. ` +
        'Pass it a signal that ends it, or raise closeTimeoutMs.',
    )
}

/** The callback still has until step 7. */
function ignoreStuck(error: unknown): void {
  if (!isStuckError(error)) throw error
}

function ignoreFailure(promise: Promise<unknown>): Promise<unknown> {
  return promise.catch(() => {})
}
