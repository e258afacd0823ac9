/** Errors thrown by the recipes. Each is a {@link ConclaveError}. */

import { ConclaveError, type ErrorCode, type KeyValue } from '../../client/index.js'
import { recognizeCopies } from '../../client/internal.js'
import { formatSeconds, LOSS_CAUSES, type LossFinding } from './losses/loss.js'

/**
 * Why a session, or something held with it, was lost.
 *
 * - `expired`: the lease was not renewed in time, or the server revoked it.
 * - `deleted`: another client deleted the key, for example with `etcdctl del`, or revoked its lease.
 * - `closed`: `close()` was called on the session.
 * - `orphaned`: `orphan()` was called on the session.
 * - `client-closed`: the client was closed before the session.
 * - `refused`: the server rejected the renewal of the lease; see `cause`.
 * - `store-reset`: the cluster lost its data or was restored from a backup.
 * - `disconnected`: with `releaseOn: 'disconnect'`, the lifelines through a proxy have broken.
 */
export type LossReason =
  | 'expired'
  | 'deleted'
  | 'closed'
  | 'orphaned'
  | 'client-closed'
  | 'refused'
  | 'store-reset'
  | 'disconnected'

const LOSS_MESSAGES: Readonly<Record<LossReason, string>> = {
  expired: 'its lease was not renewed in time, or was revoked. Stop all work that depends on it.',
  deleted: 'the key was deleted. Stop all work that depends on it.',
  disconnected: 'the connections to the cluster have broken. Stop all work that depends on it.',
  closed: 'the session was closed.',
  orphaned: 'the session was orphaned, and this process stopped renewing its lease.',
  'client-closed': 'the client was closed. Close sessions before their client.',
  refused: 'the server rejected the renewal of the lease. See the cause.',
  'store-reset':
    'the cluster lost its data or was restored from a backup. Stop all work that depends on it, then acquire it again.',
}

/**
 * A session, or a lock, leadership or other key held with it, was lost. It cannot be recovered:
 * acquire it again. The abort signals of sessions, locks and leaderships have this error as their
 * `reason`.
 */
export class LostError extends ConclaveError {
  override readonly name = 'LostError'
  declare readonly code: 'lost'
  readonly reason: LossReason
  /**
   * What led to the loss, as in the field `cause` of its log line. Undefined if the program has ended
   * the session itself, or the cause is unknown. Later versions may add causes.
   *
   * - `blocked`: the event loop was blocked for longer than `blockedMsMax`.
   * - `paused`: the whole process was paused, or the runtime allows no threads.
   * - `silent`: the cluster did not respond. It was down, or this process was cut off.
   * - `cut-off`: the cluster was up, and let the lease expire while this process could not reach it.
   * - `removed`: the key was deleted, or the lease was revoked.
   * - `unanswered`: closing stopped waiting for the cluster to confirm the end of the work.
   * - `store-reset`, `refused`, `disconnected`: see the {@link reason} of that name.
   */
  readonly lossCause:
    | 'blocked'
    | 'paused'
    | 'silent'
    | 'cut-off'
    | 'removed'
    | 'unanswered'
    | 'store-reset'
    | 'refused'
    | 'disconnected'
    | undefined

  /** @param label subject of the message, such as "The session 1f". */
  constructor(
    label: string,
    reason: LossReason,
    cause?: unknown,
    /** @internal */ finding?: LossFinding,
  ) {
    const why = finding && LOSS_CAUSES[finding.cause](formatSeconds(finding.durationMs), '').reason
    super('lost', `${label} was lost: ${LOSS_MESSAGES[reason]}${why ? ` ${why}` : ''}`, { cause })
    this.reason = reason
    this.lossCause = finding?.cause ?? (reason === 'deleted' ? 'removed' : undefined)
  }
}

/** A handle was used after it had been released, which is a programming error. */
export class NotHeldError extends ConclaveError {
  override readonly name = 'NotHeldError'
  declare readonly code: 'not-held'

  /**
   * @param label subject of the message, such as "The lock 'a'".
   * @param advice last sentence of the message.
   */
  constructor(label: string, advice = 'Acquire it again.') {
    super('not-held', `${label} is not held by this handle. ${advice}`)
  }
}

/** A key is held by another client. */
export class TakenError extends ConclaveError {
  override readonly name = 'TakenError'
  declare readonly code: 'taken'
  /**
   * The key-value pair that the other client put. Undefined if another object on the same session
   * holds the key.
   */
  readonly holder: KeyValue | undefined

  constructor(key: string, holder: KeyValue | undefined) {
    const owner =
      holder === undefined
        ? 'another object on the same session'
        : `another client (lease ${holder.lease.toString(16)})`
    super('taken', `The key ${key} is held by ${owner}. It will be put as soon as it is free.`)
    this.holder = holder
  }
}

/** A semaphore has no limit, or one that is lower than the number of permits requested. */
export class LimitError extends ConclaveError {
  override readonly name = 'LimitError'
  declare readonly code: 'limit'
  /** The stored limit. Undefined if none is stored. */
  readonly stored: number | undefined

  /** @param requested the limit that the caller expected, or the number of permits it asked for. */
  constructor(
    semaphore: string,
    requested: { readonly limit: number } | { readonly permits: number },
    stored: number | undefined,
  ) {
    const state = stored === undefined ? 'has no stored limit' : `has the limit ${stored}`
    const problem =
      'limit' in requested
        ? `, not ${requested.limit}. Use the same limit everywhere, omit the option, or change it with setLimit()`
        : stored === undefined
          ? '. Pass the option limit, or call setLimit()'
          : `: cannot acquire ${requested.permits} permits`
    super('limit', `The semaphore '${semaphore}' ${state}${problem}.`)
    this.stored = stored
  }
}
recognizeCopies({ LostError, NotHeldError, TakenError, LimitError })

/** Whether a retry can succeed without any other change; see {@link ConclaveError.transient}. */
export function isTransient(error: unknown): boolean {
  return error instanceof ConclaveError && error.transient
}

/** Whether this is a {@link ConclaveError} with the given code. */
export function hasCode(error: unknown, code: ErrorCode): error is ConclaveError {
  return error instanceof ConclaveError && error.code === code
}

/** Whether the failed write may have been applied. */
export function isOutcomeUnknown(error: unknown): error is ConclaveError {
  return error instanceof ConclaveError && error.outcomeUnknown
}

/** Creates the error for a call that was aborted or timed out while its write was in flight. */
export function createOutcomeUnknownError(error: ConclaveError): ConclaveError {
  return new ConclaveError(
    'outcome-unknown',
    `The write may or may not have been applied. Read the value before you retry. (${error.message})`,
    { cause: error, outcomeUnknown: true },
  )
}

/** Returns a plain {@link ConclaveError} with `outcomeUnknown` and the same code, and others as they are. */
export function withOutcomeUnknown(error: unknown): unknown {
  if (!(error instanceof ConclaveError) || error.constructor !== ConclaveError) return error
  if (error.outcomeUnknown) return error
  const { code, message, cause, etcd, timeoutReason } = error
  return new ConclaveError(code, message, { cause, etcd, timeoutReason, outcomeUnknown: true })
}

/**
 * Ignores a {@link LostError}, since the abort signal of the lost object has already reported it.
 * Throws everything else.
 */
export function rethrowUnlessLost(error: unknown): void {
  if (!(error instanceof LostError)) throw error
}
