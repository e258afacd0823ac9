/** Explains the older option names of cron to a caller that passes them to a queue. */

import { checkOptionNames, invalidArgument, type Known } from '../../client/internal.js'

const ADVICE = Object.entries({
  retry: 'Pass attemptsMax, backoffMinMs and backoffMaxMs as options of the queue or of enqueue().',
  timeoutMs: 'To limit the time of a handler, pass handlerTimeoutMs to consume() or @Consume().',
})

/** Rejects unknown options of a queue, consumer or item. @throws {ConclaveError} `invalid-argument`. */
export function checkQueueOptionNames(options: object, known: Known<string>): void {
  try {
    checkOptionNames(options, known)
  } catch (error) {
    const found = ADVICE.find(([name]) => !known[name] && Object(options)[name] !== undefined)
    throw found ? invalidArgument(`Unknown option '${found[0]}'. ${found[1]}`) : error
  }
}
