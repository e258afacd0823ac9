/**
 * The entry point of a member's checks for room. They precede the proposal, so they never affect how
 * an entry is applied. A write passes them in this order:
 *
 *     a producer's write        the limit on backlogs refuses it, long before the store is full
 *     a limited user's write    isolation refuses it
 *     any other write           raises the NOSPACE alarm if it does not fit
 *     every write               waits for a compaction while history fills a quota
 */

import { isReadOnly } from '../../../client/wire/txn-shape.js'
import type { ClientCall } from '../../state/auth/effects.js'
import type { UserIsolation } from '../isolation/user-isolation.js'
import { callBoth } from '../isolation/write-meter.js'
import type { BacklogLimit } from './backlog-limit.js'
import { hasBacklog } from './backlog-terms.js'
import type { CompactionWait } from './compaction-wait.js'
import type { SpaceAlarm } from './space-alarm.js'

/** The checks of {@link Admission}. */
export interface AdmissionOptions {
  readonly backlogs: BacklogLimit
  readonly isolation: UserIsolation
  readonly alarm: SpaceAlarm
  readonly compactionWait: CompactionWait
}

/** Decides whether the store has room for the writes of clients. */
export class Admission {
  readonly #checks: AdmissionOptions

  constructor(checks: AdmissionOptions) {
    this.#checks = checks
  }

  /**
   * Checks a valid write, and reserves room for it.
   *
   * @returns a function to call once when the write has been applied or dropped.
   * @throws {RpcError} `noSpace`; the errors of `BacklogLimit.admit` and `UserIsolation.admit`.
   */
  admit(username: string, call: ClientCall): (() => void) | undefined {
    const { backlogs, isolation, alarm, compactionWait } = this.#checks
    const { txn } = call
    let release = txn && hasBacklog(txn) && !isReadOnly(txn) ? backlogs.admit(txn) : undefined
    try {
      if (isolation.limits(username)) release = callBoth(release, isolation.admit(username, call))
      else if (release === undefined) alarm.assertRoomFor(call)
    } catch (error) {
      release?.()
      throw error
    }
    compactionWait.check(call)
    return release
  }
}
