/** An iteration over a topic that starts at once, and whose start can be awaited. */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import { ClientMap, Iteration } from '../../client/internal.js'
import type { TopicMessage } from './subscription.js'

/**
 * The messages of a topic, from `Topic.subscribe`. It starts at that call, and watches the topic until
 * its iteration ends or `return()` is called.
 */
export interface TopicSubscription<T> extends AsyncGenerator<TopicMessage<T>, void, undefined> {
  /**
   * Resolves once the subscription receives every later message of any client, or learns of the gap.
   * While the cluster is down, it waits until the `signal` of the subscription aborts.
   *
   * @throws {ConclaveError} `closed`: the subscription has ended; `cancelled`, `permission-denied`, ….
   */
  ready(): Promise<void>
}

interface NamedTopic {
  readonly client: Keyspace
  readonly name: string
}

/** By topic, resolves when all subscriptions of a client so far are ready or have ended. */
const pendingStarts = new ClientMap<Promise<void>>()

/** Returns what a new message must wait for, so that it reaches the subscriptions of its own client. */
export function findPendingStarts({ client, name }: NamedTopic): Promise<void> | undefined {
  return pendingStarts.get(client, name)
}

/**
 * Asks for the first message ahead of the caller, and adds `ready()`.
 *
 * @param positioned resolves when `messages` has its position in the topic.
 * @param signal the caller's.
 */
export function startSubscription<T>(
  { client, name }: NamedTopic,
  messages: AsyncGenerator<TopicMessage<T>, void, undefined>,
  positioned: Promise<void>,
  signal: AbortSignal | undefined,
): TopicSubscription<T> {
  const first = messages.next()
  const started = Promise.race([positioned, first])
  const all = Promise.allSettled([pendingStarts.get(client, name), started]).then(() => {
    if (pendingStarts.get(client, name) === all) pendingStarts.delete(client, name)
  })
  pendingStarts.set(client, name, all)
  let [isFirstTaken, isEnded] = [false, false]
  const iteration = new Iteration({
    next: async () => {
      // The first message may have arrived long before this call.
      if (!isFirstTaken && signal?.aborted) throw createAbortError(name, signal)
      const result = isFirstTaken ? messages.next() : first
      isFirstTaken = true
      return (await result).value as TopicMessage<T> | undefined
    },
    close: async () => {
      isEnded = true
      await messages.return()
    },
  })
  const ready = async () => {
    await started
    if (isEnded)
      throw new ConclaveError('closed', `The subscription to '${name}' has ended. Subscribe again.`)
  }
  return Object.assign(iteration, { ready })
}

/** Creates the error of a subscription whose signal has aborted. */
export function createAbortError(name: string, signal: AbortSignal): ConclaveError {
  const message = `The subscription to the topic '${name}' was aborted.`
  return new ConclaveError('cancelled', message, { cause: signal.reason })
}
