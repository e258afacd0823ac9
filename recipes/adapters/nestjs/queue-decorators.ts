/** The decorators for methods that consume a queue, or listen to its consumer. */

import { checkString } from '../../../client/internal.js'
import { encodeName, type Name } from '../../coordinator/keys.js'
import type { ConsumeOptions, ConsumerEvents } from '../../queue/worker/consumer.js'
import { addDeclaration } from './decorators.js'

/**
 * Calls the method with `(item, signal)` for the items of a queue, as `Queue.consume` does: a method
 * with one parameter gets only the item. Its return value, or the last value of its Observable or generator, is the item's result. Invalid
 * options, and a second method for the same queue, fail the start of the application.
 *
 * @param queue the name, or a function of the provider that returns it.
 * @param options those of `Queue.consume`, or a function of the provider that returns them.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function Consume(
  queue: Name | ((provider: never) => Name),
  options: ConsumeOptions | ((provider: never) => ConsumeOptions) = {},
): MethodDecorator {
  return addDeclaration('conclave:consume', { name: requireName(queue), options })
}

/**
 * Calls the method for an event of this replica's `@Consume()` of a queue, which may be in another
 * provider. An unknown event fails the start of the application.
 *
 * @param queue the name, or a function of the provider that returns it.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function OnConsumerEvent(
  queue: Name | ((provider: never) => Name),
  event: keyof ConsumerEvents<unknown>,
): MethodDecorator {
  checkString(event, 'The event in @OnConsumerEvent(queue, event)')
  return addDeclaration('conclave:consumer-event', { name: requireName(queue), event })
}

/** Without a name, the method would consume a queue named after itself, which no producer knows. */
function requireName(queue: Name | ((provider: never) => Name)): typeof queue {
  const check = (name: Name) => {
    encodeName(name)
    return name
  }
  return typeof queue === 'function' ? (provider) => check(queue(provider)) : check(queue)
}
