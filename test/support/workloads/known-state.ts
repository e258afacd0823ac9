/**
 * State that all clients of a run share: the newest known revisions, and leases that may be alive.
 *
 * Sharing makes stale responses detectable: a client that has used a revision from another client's
 * response must not read an older one afterwards.
 */

import type { Answer, Operation } from '../../checkers/operation.js'
import type { SeededRandom } from '../random.js'

/** Maximum number of leases that are kept. */
const LEASES_MAX = 16

/** What the clients of a run have learned from responses. */
export class KnownState {
  /** Highest revision in any response so far. */
  revision = 1
  /** Revision of the last acknowledged compaction; 0 before the first. */
  compactRevision = 0
  /** Time of the next compaction, on the recorder's clock. */
  compactionDueMs = 0
  readonly #leases: bigint[] = []

  /** Updates the state after an operation has completed. */
  recordOperation({ call, answer }: Operation): void {
    this.revision = Math.max(this.revision, revisionOf(answer))
    if (call.kind === 'compaction' && answer?.kind === 'ok')
      this.compactRevision = Math.max(this.compactRevision, call.request.revision)
    if (call.kind === 'leaseGrant' && answer?.kind !== 'failed') this.#remember(call.request.ID)
  }

  /**
   * Draws a revision for a read or watch: usually a readable one, sometimes a compacted or future
   * one.
   */
  someRevision(random: SeededRandom): number {
    const { revision, compactRevision } = this
    if (random.chance(0.1))
      return Math.max(1, random.pick([compactRevision - 1, compactRevision, revision + 1]))
    const from = Math.max(1, compactRevision)
    return random.chance(0.5)
      ? random.between(from, Math.max(from, revision))
      : Math.max(from, revision - random.between(0, 10))
  }

  /** Draws a lease that may be alive; 0n if there is none. */
  someLease(random: SeededRandom): bigint {
    return this.#leases.length === 0 ? 0n : random.pick(this.#leases)
  }

  #remember(id: bigint): void {
    this.#leases.push(id)
    if (this.#leases.length > LEASES_MAX) this.#leases.shift()
  }
}

/** Returns the revision in a response, or 0 if there is none. */
export function revisionOf(answer: Answer | undefined): number {
  return answer?.kind === 'ok' ? (answer.response.header?.revision ?? 0) : 0
}
