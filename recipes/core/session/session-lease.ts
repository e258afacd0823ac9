/** What the owner of a key needs from its `Session`, which documents these members. */

import type { ConclaveError, Keyspace } from '../../../client/index.js'
import type { LossReason, LostError } from '../errors.js'

/** A session, seen from one of its keys. */
export interface SessionLease {
  readonly client: Keyspace
  readonly id: bigint
  readonly isResumed: boolean
  readonly alive: boolean
  readonly signal: AbortSignal
  readonly shouldMergeWrites: boolean
  check(): void
  lose(reason: LossReason, cause?: ConclaveError): void
  onLost(listener: (error: LostError) => void): () => void
}
