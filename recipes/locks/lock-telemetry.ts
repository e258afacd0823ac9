/** Reports the wait for a lock, and the time for which a lock or leadership is held. */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import { type LockKind, recipeTelemetry } from '../../client/internal.js'
import type { KeyOwnership } from './key-ownership.js'

/** A lock or an election, as telemetry names it. */
export interface LockSubject {
  readonly kind: LockKind | 'election'
  readonly name: string
}

/** Reports that a key is held until it is released or lost. */
export function observeHold(held: KeyOwnership | undefined, { kind, name }: LockSubject): void {
  const { observer } = recipeTelemetry
  // The handles of a reentrant lock share one ownership.
  if (observer === undefined || held?.state !== 'held' || held.activity !== undefined) return
  const { fencingToken, session } = held
  held.activity = observer.start(
    session.client.clock,
    kind === 'election'
      ? { type: 'leader.term', name, fencingToken }
      : { type: 'lock.hold', kind, name, fencingToken },
  )
}

/** Calls `acquire`, and reports the wait and the hold. A campaign's wait is not reported. */
export async function observeAcquisition<Held extends KeyOwnership | undefined>(
  { clock }: Keyspace,
  subject: LockSubject,
  acquire: () => Promise<Held>,
): Promise<Held> {
  const { kind, name } = subject
  const wait =
    kind === 'election'
      ? undefined
      : recipeTelemetry.observer?.start(clock, { type: 'lock.wait', kind, name })
  let held: Held
  try {
    held = await (wait === undefined ? acquire() : wait.run(acquire))
  } catch (error) {
    wait?.fail(error)
    wait?.end(error instanceof ConclaveError ? (error.timeoutReason ?? error.code) : 'failure')
    throw error
  }
  wait?.end(held === undefined ? 'not-free' : 'acquired')
  observeHold(held, subject)
  return held
}
