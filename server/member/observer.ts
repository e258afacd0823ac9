/** Hooks for the checkers of the deterministic simulation. Production members have none. */

import type { Entry } from '../../client/wire/generated/raft.js'
import type { RaftStatus, Ready } from '../raft/raft.js'
import type { AppliedEntry } from '../state/machine.js'

/**
 * Observes a running member. Each method is called before the member acts on what is reported. It
 * must not change its arguments, and stops the member if it throws.
 */
export interface MemberObserver {
  /** Raft has output. */
  ready?(ready: Ready, status: RaftStatus): void
  /** The member starts to apply an entry, which can take several turns of the event loop. */
  applying?(entry: Entry): void
  /** An entry was applied. `applied` is undefined if it had no effect, as with a repeated entry. */
  applied?(entry: Entry, applied: AppliedEntry | undefined): void
  /** A snapshot was installed. The state then corresponds to this log index. */
  installed?(index: number): void
  /** The member serves clients from this log index on, as it has caught up with its last run. */
  recovered?(memberId: bigint, index: number): void
}
