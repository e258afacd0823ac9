/** An iteration over a topic whose start can be awaited. */

import { ConclaveError } from '../../client/index.js'
import { Iteration } from '../../client/internal.js'
import type { TopicMessage } from './subscription.js'

/** The messages of a topic, from `Topic.subscribe`. It starts with `ready()` or the first `next()`. */
export interface TopicSubscription<T> extends AsyncGenerator<TopicMessage<T>, void, undefined> {
  /**
   * Starts the subscription, and resolves once it receives every later message or learns of the gap.
   * While the cluster is down, it waits until the `signal` of the subscription aborts.
   *
   * @throws {ConclaveError} `closed`: the subscription has ended; `cancelled`, `permission-denied`, ….
   */
  ready(): Promise<void>
}

/**
 * Adds `ready()`, which asks for the first message ahead of the caller.
 *
 * @param started resolves when `messages` has its position in the topic.
 */
export function addReady<T>(
  name: string,
  messages: AsyncGenerator<TopicMessage<T>, void, undefined>,
  started: Promise<void>,
): TopicSubscription<T> {
  let first: ReturnType<typeof messages.next> | undefined
  let [isFirstTaken, isEnded] = [false, false]
  const start = () => (first ??= messages.next())
  const iteration = new Iteration({
    next: async () => {
      const result = isFirstTaken ? messages.next() : start()
      isFirstTaken = true
      return (await result).value as TopicMessage<T> | undefined
    },
    close: async () => {
      isEnded = true
      await messages.return()
    },
  })
  const ready = async () => {
    await Promise.race([started, start()])
    if (isEnded)
      throw new ConclaveError('closed', `The subscription to '${name}' has ended. Subscribe again.`)
  }
  return Object.assign(iteration, { ready })
}
