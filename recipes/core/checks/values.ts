/** Validates clients, codecs and other objects that callers pass in. */

import { types } from 'node:util'
import type { Keyspace } from '../../../client/index.js'
import { checkFunction, describeValue, invalidArgument } from '../../../client/internal.js'

/** Checks that a value is a client or a namespace. @throws {ConclaveError} `invalid-argument`. */
export function checkClient(client: Keyspace): void {
  if (client?.kv !== undefined && client.clock !== undefined) return
  throw invalidArgument(
    `client must be a client from connect() or a namespace, not ${describeValue(client)}.`,
  )
}

/** Checks the handler of a queue or a cron job. @throws {ConclaveError} `invalid-argument`. */
export function checkHandler(handler: unknown, name = 'handler'): void {
  checkFunction(handler, name)
  if (types.isGeneratorFunction(handler))
    throw invalidArgument(
      `${name} must not be a generator function: it would count as done without having run. Remove the * after \`function\`.`,
    )
}

/**
 * Checks that a value is a codec.
 *
 * @param methods the methods that the codec must have.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkCodec(codec: unknown, methods: readonly ('encode' | 'decode')[]): void {
  const functions = Object(codec) as Readonly<Record<string, unknown>>
  const missing = methods.find((method) => typeof functions[method] !== 'function')
  if (missing === undefined) return
  const lack = functions === codec ? ` without ${missing}()` : ''
  const needed = methods.map((method) => `${method}()`).join(' and ')
  throw invalidArgument(
    `codec must be an object with ${needed}, such as json(), not ${describeValue(codec)}${lack}.`,
  )
}

/**
 * Rejects direct calls to a constructor that only the recipes may call.
 *
 * @param isInternal whether the constructor got the arguments that only the recipes can pass.
 * @param instead what to call, such as `mutex.acquire()`.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkInternalCall(isInternal: boolean, name: string, instead: string): void {
  if (isInternal) return
  throw invalidArgument(`The constructor of ${name} is internal. Call ${instead} instead.`)
}
