/** The errors of queues. */

import { ConclaveError } from '../../client/index.js'
import { checkOptionNames, readProperty, recognizeCopies } from '../../client/internal.js'
import { explainNoRoom } from '../core/no-room.js'

/** The queue has `lengthMax` items. Nothing was enqueued. */
export class QueueFullError extends ConclaveError {
  override readonly name = 'QueueFullError'
  declare readonly code: 'queue-full'

  constructor(name: string, lengthMax: number) {
    super(
      'queue-full',
      `The queue '${name}' is full: it has ${lengthMax} items. Try again later, or set whenFull: 'wait'.`,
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
    checkOptionNames(options, { cause: true })
    super('unrecoverable', message, { cause: options.cause })
  }
}
recognizeCopies({ QueueFullError, UnrecoverableError })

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
