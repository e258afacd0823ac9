/** The errors of queues. */

import { ConclaveError } from '../../client/index.js'
import {
  checkOptions,
  describeValue,
  readProperty,
  recognizeCopies,
} from '../../client/internal.js'
import { type Failure, formatFailure } from '../core/failure-record.js'
import { explainNoRoom } from '../core/no-room.js'

/** The new items would take the queue above `lengthMax`. Nothing was enqueued. */
export class QueueFullError extends ConclaveError {
  override readonly name = 'QueueFullError'
  declare readonly code: 'queue-full'

  constructor(name: string, lengthMax: number) {
    super(
      'queue-full',
      `The queue '${name}' is full: this call would exceed its lengthMax of ${lengthMax}. Try again later, or set whenFull: 'wait'.`,
    )
  }
}

/**
 * A failure that another attempt cannot resolve. If a handler throws it, the item becomes a dead
 * letter at once, or the cron run fails without retries.
 *
 * @example
 * new Queue<string>(client, 'mails').consume(({ value }) => {
 *   if (!value.includes('@')) throw new UnrecoverableError(`Not an address: ${value}`)
 * })
 */
export class UnrecoverableError extends ConclaveError {
  override readonly name: string = 'UnrecoverableError'
  declare readonly code: 'unrecoverable'

  constructor(
    message = 'The item cannot be processed.',
    options: { readonly cause?: unknown } = {},
  ) {
    checkOptions(options, { cause: true })
    super('unrecoverable', message, { cause: options.cause })
  }
}

/** The item that `Queue.run` or `Queue.result` waited for has become a dead letter. */
export class ItemFailedError extends ConclaveError {
  override readonly name = 'ItemFailedError'
  declare readonly code: 'item-failed'
  /** Id of the item. */
  readonly id: string
  /** What its last attempt threw, as the dead letter stores it. */
  readonly failure: Failure

  constructor(queue: string, id: string, failure: Failure) {
    super(
      'item-failed',
      `The item ${id} in the queue '${queue}' has failed: ${formatFailure(failure)}`,
    )
    this.id = id
    this.failure = failure
  }
}
recognizeCopies({ ItemFailedError, QueueFullError, UnrecoverableError })

/** An existing item refuses a call for its id. Users see a plain `ConclaveError`. */
export class IdConflictError extends ConclaveError {
  readonly id: string

  constructor(code: 'invalid-argument' | 'failed-precondition', id: string, text: string) {
    super(code, text)
    this.id = id
  }
}

/** Creates the error for a call that would move an unfinished item into another group. */
export function createGroupConflict(
  queue: string,
  id: string,
  group: string,
  isCancelled: boolean,
): IdConflictError {
  const remedy = isCancelled
    ? 'It is cancelled, but its handler still runs. Try again when that has ended, or use another id.'
    : 'Remove it first.'
  const text = `The item ${id} in the queue '${queue}' is not in the group ${describeValue(group)}, and cannot move there. ${remedy}`
  return new IdConflictError('invalid-argument', id, text)
}

/** Creates the error for an enqueue with the id of a dead letter that holds its group. */
export function createHoldingError(queue: string, id: string): IdConflictError {
  const text = `The item ${id} was not enqueued, because a dead letter of the queue '${queue}' has its id and holds its group. Requeue or purge that letter, or correct it with upsert().`
  return new IdConflictError('failed-precondition', id, text)
}

/** Whether this is an {@link UnrecoverableError}, possibly from another copy of the package. */
export function isUnrecoverable(thrown: unknown): boolean {
  return readProperty(thrown, 'code') === 'unrecoverable'
}

/** Adds the queue's name and the remedy to a `no-space` error. */
export function explainFullStore(error: unknown, name: string): unknown {
  const remedy =
    "Let consumers work off the queue, purge its dead letters, or set whenFull: 'wait'."
  return explainNoRoom(error, `more items in the queue '${name}'`, remedy)
}

/** Creates the error for a call on a closed queue. */
export function createClosedError(name: string): ConclaveError {
  return new ConclaveError('closed', `The queue '${name}' is closed. Create a new one.`)
}

/** Creates the error for the handler of a cancelled item, and for those who wait for its result. */
export function createCancelledError(name: string, id: string): ConclaveError {
  return createStopError(`The item ${id} in the queue '${name}' was cancelled or removed.`)
}

/** Creates the reason with which the signal of an item or a cron run aborts. */
export function createStopError(
  text: string,
  willRunAgain: () => boolean | undefined = () => false,
): ConclaveError {
  const field = { enumerable: true, configurable: true, get: willRunAgain }
  return Object.defineProperty(new ConclaveError('cancelled', text), 'willRunAgain', field)
}
