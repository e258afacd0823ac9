/** The base class of all errors thrown by the client, the recipes and the server. */

import { recognizeCopies } from './copies.js'
import {
  ADVICE,
  type AdvisedCode,
  CODE_BY_ETCD_NAME,
  CODE_BY_STATUS,
  type ErrorCode,
  TRANSIENT,
} from './error-codes.js'
import { hidePasswords } from './host/text/hide-passwords.js'
import { toJsonObject } from './kv/json-form.js'
import { messageOf, readProperty } from './thrown-value.js'
import { BACKLOG_REFUSED } from './wire/backlog.js'
import {
  answerTooLarge,
  type EtcdErrorName,
  findEtcdErrorName,
  noPasswordUser,
  removalUnconfirmed,
  resolveStatus,
} from './wire/etcd-errors.js'
import { RpcError, Status } from './wire/status.js'
import { CLIENT_REFUSED, readUserRefusal } from './wire/user-limits.js'

export type { ErrorCode } from './error-codes.js'

/** Whether a call reads or writes. A failed read can be retried; a write might be applied twice. */
export type Intent = 'read' | 'write'

/**
 * Why a recipe's wait timed out.
 *
 * - `busy`: the cluster responded, but others held the lock, the queue was empty, and so on.
 * - `unavailable`: the cluster did not respond in time.
 */
export type TimeoutReason = 'busy' | 'unavailable'

/** The client that holds a lock, a permit or a leadership. */
export interface Holder {
  /** Its `owner`, or the value that a leader has published. Empty for etcd's own clients. */
  readonly owner: string
  readonly fencingToken: number
  readonly leaseId: bigint
  readonly key: string
}

/** Optional fields of a {@link ConclaveError}. */
export interface ConclaveErrorOptions {
  readonly cause?: unknown
  /** Status and text from the server or the transport. */
  readonly etcd?: { readonly status: Status; readonly text: string } | undefined
  /** Whether the write may have been applied. Default false. */
  readonly outcomeUnknown?: boolean | undefined
  /** With code `compacted`: the oldest revision that can be read. */
  readonly compactRevision?: number | undefined
  readonly timeoutReason?: TimeoutReason | undefined
  readonly heldBy?: Holder | undefined
}

/**
 * Error with a stable code.
 *
 * Programs should match on `code`. `transient` is true if the same call may succeed later;
 * `outcomeUnknown` is true if a failed write may have been applied.
 *
 * @example
 * try {
 *   await client.kv.put('counter', '1')
 * } catch (error) {
 *   if (!(error instanceof ConclaveError)) throw error
 *   if (error.outcomeUnknown) console.log((await client.kv.get('counter'))?.text())
 *   else console.error(error.code, error.message)
 * }
 */
export class ConclaveError extends Error {
  override readonly name: string = 'ConclaveError'
  /** Stable; see {@link ErrorCode}. */
  readonly code: ErrorCode
  /** Status and text from the server or the transport; undefined for the client's own errors. */
  readonly etcd: { readonly status: Status; readonly text: string } | undefined
  /**
   * Whether the write may have been applied. If so, read the key before you retry, or retry with a
   * condition that fails if the write was applied. With code `answer-too-large`, it was applied.
   */
  readonly outcomeUnknown: boolean
  /**
   * With code `compacted`: the oldest revision that can be read. It is 1 if the store was replaced,
   * and 0 if unknown, as after a `kv.get`.
   */
  readonly compactRevision: number
  /** If the wait of a recipe timed out: whether the recipe was busy, or the cluster was down. */
  declare readonly timeoutReason?: TimeoutReason
  /**
   * With the `timeoutReason` `busy`, from a lock, semaphore or election: the oldest holder. Absent
   * if it has released meanwhile.
   */
  declare readonly heldBy?: Holder
  /**
   * With code `cancelled`, as the `signal.reason` of a queue item or a cron run: whether the work
   * starts again once the handler has stopped. It is true after a shutdown, for a job only if its
   * options repeat the run, and false if the work was cancelled, replaced or removed. It turns false
   * if that happens while the handler stops, so read it when you need it. Absent from other errors.
   */
  declare readonly willRunAgain?: boolean

  constructor(code: ErrorCode, message: string, options: ConclaveErrorOptions = {}) {
    super(
      hidePasswords(`${message ?? ''}`),
      options.cause === undefined ? undefined : { cause: options.cause },
    )
    this.code = code
    this.etcd = options.etcd
    this.outcomeUnknown = options.outcomeUnknown ?? false
    this.compactRevision = options.compactRevision ?? 0
    const { timeoutReason, heldBy } = options
    if (timeoutReason !== undefined) Object.assign(this, { timeoutReason }, heldBy && { heldBy })
  }

  /**
   * Whether the same call may succeed later, for example after an election, a restart or an
   * overload. Retry a write only if `outcomeUnknown` is false or a condition guards the write.
   */
  get transient(): boolean {
    return TRANSIENT.has(this.code)
  }

  /** Returns all fields, the message, and the cause's message, for `JSON.stringify`. */
  toJSON(): Record<string, unknown> {
    const { name, message, transient, cause } = this
    const reason = cause === undefined ? undefined : messageOf(cause)
    return { ...toJsonObject(this), name, message, transient, cause: reason }
  }

  /**
   * Converts any thrown value to a {@link ConclaveError}.
   *
   * @param intent `write` if the failed call was a write, whose outcome may be unknown. Default
   *   `read`.
   */
  static from(error: unknown, intent: Intent = 'read'): ConclaveError {
    if (error instanceof ConclaveError) return error
    if (error instanceof RpcError) return fromRpcError(error, intent)
    // Checked by name: an error from another realm is not an instance of this Error.
    const name = readProperty(error, 'name')
    if (name === 'AbortError' || name === 'TimeoutError') return createAbortError(error)
    return new ConclaveError('internal', `${ADVICE.internal} (${messageOf(error)})`, {
      cause: error,
    })
  }
}
recognizeCopies({ error: ConclaveError })

/** Creates an `invalid-argument` error. */
export function invalidArgument(message: string, cause?: unknown): ConclaveError {
  return new ConclaveError('invalid-argument', message, { cause })
}

/** Creates an error with the standard message for its code. */
export function createError(code: AdvisedCode, options?: ConclaveErrorOptions): ConclaveError {
  return new ConclaveError(code, ADVICE[code], options)
}

/**
 * Creates the error for an aborted call: `deadline-exceeded` if the signal timed out, like one from
 * `AbortSignal.timeout()`, otherwise `cancelled`.
 *
 * @param reason the signal's `reason`.
 */
export function createAbortError(reason: unknown, outcomeUnknown = false): ConclaveError {
  const options = { cause: reason, outcomeUnknown }
  if (readProperty(reason, 'name') !== 'TimeoutError') return createError('cancelled', options)
  const message = 'The signal of the call timed out before a response arrived. Give it more time.'
  return new ConclaveError('deadline-exceeded', message, options)
}

function fromRpcError(error: RpcError, intent: Intent): ConclaveError {
  const known = toErrorCode(error)
  const outcomeUnknown =
    known === 'answer-too-large' || (intent === 'write' && !isKnownNotApplied(error))
  const code = outcomeUnknown && OUTCOME_UNKNOWN_CODES.has(known) ? 'outcome-unknown' : known
  const text = error.details === '' ? '' : ` (${error.details})`
  const message = readOwnAdvice(error.details) ?? ADVICE[code] + text
  return new ConclaveError(code, message, {
    cause: error,
    etcd: { status: error.code, text: error.details },
    outcomeUnknown,
  })
}

/** Returns the advice that a conclave server has put into an error's text. */
function readOwnAdvice(text: string): string | undefined {
  return text === removalUnconfirmed.text ? text.replace('conclave: ', '') : readUserRefusal(text)
}

/** Codes that are replaced by `outcome-unknown` if the write may have been applied. */
const OUTCOME_UNKNOWN_CODES: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'unavailable',
  'deadline-exceeded',
  'unknown',
])

function toErrorCode(error: RpcError): AdvisedCode {
  const name = findEtcdErrorName(error.details)
  if (name !== undefined) return CODE_BY_ETCD_NAME[name]
  if (error.details.startsWith(BACKLOG_REFUSED)) return 'no-space'
  if (error.details.startsWith(CLIENT_REFUSED)) return 'no-space'
  if (error.details === noPasswordUser.text) return 'unauthenticated'
  if (error.details === answerTooLarge.text) return 'answer-too-large'
  // The request was never sent. The cause says why the client had no connection or no address.
  if (error.neverSent && error.code !== Status.CANCELLED && error.cause instanceof ConclaveError)
    return error.cause.code as AdvisedCode
  if (isOversized(error)) return 'request-too-large'
  // Servers may send unknown status numbers.
  return (CODE_BY_STATUS as Partial<Record<number, AdvisedCode>>)[error.code] ?? 'unknown'
}

/** Whether gRPC rejected the message because of its size, before etcd checked its own limit. */
function isOversized({ code, details }: RpcError): boolean {
  return code === Status.RESOURCE_EXHAUSTED && /larger than max/i.test(details)
}

/** Statuses which mean that the server rejected the request and did not apply it. */
const REJECTION_STATUSES = new Set<Status>([
  Status.INVALID_ARGUMENT,
  Status.NOT_FOUND,
  Status.ALREADY_EXISTS,
  Status.PERMISSION_DENIED,
  Status.FAILED_PRECONDITION,
  Status.OUT_OF_RANGE,
  Status.UNIMPLEMENTED,
  Status.DATA_LOSS,
  Status.UNAUTHENTICATED,
])

/**
 * etcd errors which mean that the request was not applied, even though their gRPC status does not
 * prove it. `noSpace` is not one of them: the write that makes the database reach its quota fails
 * with this error, but is applied.
 */
const REJECTION_ERROR_NAMES = new Set<EtcdErrorName>([
  'requestTooManyRequests',
  'memberNotEnoughStarted',
  'unhealthy',
  'notSupportedForLearner',
  'noLeader',
  'userEmpty',
  'permissionDenied',
  'invalidAuthToken',
  'authOldRevision',
])

/** Whether the request was certainly not applied. */
function isKnownNotApplied(error: RpcError): boolean {
  if (error.neverSent || REJECTION_STATUSES.has(resolveStatus(error))) return true
  if (error.details === noPasswordUser.text) return true
  const name = findEtcdErrorName(error.details)
  return (name !== undefined && REJECTION_ERROR_NAMES.has(name)) || isOversized(error)
}
