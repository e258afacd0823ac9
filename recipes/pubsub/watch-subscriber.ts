/** Reports a subscriber that has missed messages, or does not come back for the next one. */

import type { Timer } from '../../client/index.js'
import { LimitedLog } from '../core/limited-log.js'
import type { Scope } from '../core/scope/scope.js'
import type { TopicMessage } from './subscription.js'

/** A subscriber counts as stalled after one to two such times with one message, in milliseconds. */
const STALL_MS = 60_000
/** How long missed messages count as a problem, in milliseconds. */
export const MISSED_MS = 3_600_000

/** Yields the same messages. */
export async function* watchSubscriber<T>(
  scope: Scope,
  messages: AsyncIterable<TopicMessage<T>>,
  signal: AbortSignal,
): AsyncGenerator<TopicMessage<T>, void, undefined> {
  const { client, name } = scope
  const { clock } = client
  let current: TopicMessage<T> | undefined
  let timer: Timer | undefined
  const report = (code: string, text: string, lasts: () => boolean) => {
    LimitedLog.of(client).warn(code, name, text)
    scope.report('subscription', text, () => !signal.aborted && lasts())
  }
  /** One timer serves many messages, so that a fast subscriber pays for none. */
  const check = (before?: TopicMessage<T>) => {
    timer = undefined
    if (current === undefined || signal.aborted) return
    if (current === before) {
      const text = `A subscriber of '${name}' has been busy with one message for over a minute, and gets no others. Make the body of its loop end.`
      return report('subscriber-stalled', text, () => current === before)
    }
    timer = clock.after(STALL_MS, check.bind(undefined, current))
    timer.release?.()
  }
  try {
    for await (current of messages) {
      if (current.missed !== undefined) {
        const untilMs = clock.now() + MISSED_MS
        const text = `A subscriber of '${name}' has missed messages, which the topic had dropped. Make it faster, or raise the topic's retention.`
        report('messages-missed', text, () => clock.now() < untilMs)
      }
      if (timer === undefined) check()
      yield current
      current = undefined
    }
  } finally {
    current = undefined
    timer?.cancel()
  }
}
