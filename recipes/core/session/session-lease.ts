/** What the owner of a key needs from its `Session`, which documents these members. */

import type { ConclaveError } from '../../../client/index.js'
import type { WaitingKeys } from '../../../client/internal.js'
import type { LossReason, LostError } from '../errors.js'
import type { LossFinding } from '../losses/loss.js'
import type { RetainingSession, Work } from './retained-keys.js'

/** A session, seen from one of its keys. */
export interface SessionLease extends RetainingSession {
  readonly id: bigint
  readonly isResumed: boolean
  readonly signal: AbortSignal
  readonly shouldMergeWrites: boolean
  readonly waitingKeys: WaitingKeys | undefined
  check(): void
  lose(reason: LossReason, cause?: ConclaveError): void
  reportLoss(work: Work, reason: LossReason): void
  findLossCause(reason: LossReason): LossFinding | undefined
  onLost(listener: (error: LostError) => void): () => void
}
