/**
 * Follows the dispatcher and the deputy in a queue with many workers, so that few of them hear of
 * each election.
 *
 * The workers with the greatest keys watch the two roles, as does each worker that is new, has a
 * role, or has found one vacant. Any other worker watches only the few that come after it.
 */

import { op } from '../../../client/index.js'
import { applyJitter } from '../../../client/internal.js'
import { onAbort } from '../../core/retry/abort.js'
import type { Session } from '../../core/session/session.js'
import { waitAtMost } from '../../core/waiting/time-limit.js'
import { waitForChange } from '../../core/waiting/wait-for-change.js'
import type { Role } from '../dispatcher/role.js'
import { limitToSession } from '../store/guarded.js'
import type { QueueKeys } from '../store/keys.js'
import { getKeyValues } from '../store/responses.js'

/** A worker that finds more workers than this when it joins uses {@link watchRoles}. */
export const FEW_WORKERS_MAX = 16

/** Number of workers that always watch the roles. */
const WATCHERS = 8
/** Longer than the deputy's lease, so that a new worker notices if all others have died. */
const NEW_WORKER_MS = 5_000
/** Longest time between two reads, in case all watchers have stopped but still have their keys. */
const READ_INTERVAL_MS = 60_000

/** The worker that follows the roles. */
interface Follower {
  readonly id: string
  readonly key: string
  readonly keys: QueueKeys
  readonly session: Session
  readonly signal: AbortSignal
}

/** Reports the roles to `role`. Rejects when a request fails, or the signal aborts. */
export async function watchRoles(worker: Follower, role: Role): Promise<void> {
  const { id, key, keys, session, signal } = worker
  const { client } = session
  const roles = { from: keys.one('control/deputy'), to: `${keys.one('control/dispatcher')}\0` }
  const later = { from: `${key}\0`, to: `${key.slice(0, key.lastIndexOf('/'))}0` }
  const newUntilMs = client.clock.now() + NEW_WORKER_MS
  for (;;) {
    const { responses, revision } = await client
      .txn()
      .then(op.get(roles), op.get(later, { limit: WATCHERS, keysOnly: true }))
      .commit({ ...limitToSession(session), signal })
    const holders = getKeyValues(responses[0])
    role.updateAll(holders, revision)
    const last = getKeyValues(responses[1])[WATCHERS - 1]
    const newMs = newUntilMs - client.clock.now()
    const isInvolved = holders.length < 2 || holders.some((kv) => kv.text() === id)
    const watched =
      last === undefined || isInvolved || newMs > 0
        ? { keyOrRange: roles, filters: [] }
        : { keyOrRange: { ...later, to: `${last.keyString}\0` }, filters: ['no-put' as const] }
    const wait = new AbortController()
    const stopListening = onAbort(signal, () => wait.abort(signal.reason))
    const change = waitForChange({ client, signal: wait.signal }, [watched], revision)
    const limitMs = newMs > 0 ? newMs : applyJitter(READ_INTERVAL_MS, 'half', client.random)
    await waitAtMost(client, change, limitMs).finally(() => {
      stopListening()
      wait.abort()
    })
  }
}
