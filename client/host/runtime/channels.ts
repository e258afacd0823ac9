/** Typed access to Node's diagnostics channels. */

import {
  type Channel,
  channel,
  subscribe,
  tracingChannel,
  unsubscribe,
} from 'node:diagnostics_channel'

/** Channel for notices. Without subscribers, `publish` does nothing. */
export interface NoticeChannel<Notice extends object> {
  readonly hasSubscribers: boolean
  publish(notice: Notice): void
}

/**
 * Tracing channel for calls. It publishes the events `start`, `end`, `asyncStart`, `asyncEnd` and
 * `error`.
 */
export interface CallChannel<Context extends object> {
  readonly hasSubscribers: boolean
  /** Runs `call` and publishes its events. Adds `result` or `error` to the context. */
  trace<Result>(call: () => Promise<Result>, context: Context): Promise<Result>
}

/** Returns the channel with this name. */
export function noticeChannel<Notice extends object>(name: string): NoticeChannel<Notice> {
  const found: Channel = channel(name)
  return found as NoticeChannel<Notice>
}

/** Returns the tracing channel with this name: `tracing:<name>:start` and so on. */
export function callChannel<Context extends object>(name: string): CallChannel<Context> {
  const channels = tracingChannel<Context>(name)
  return {
    get hasSubscribers() {
      return channels.hasSubscribers
    },
    trace: (call, context) => channels.tracePromise(call, context),
  }
}

/** Subscribes to a channel. Returns a function that unsubscribes. */
export function onNotice<Notice extends object>(
  name: string,
  listener: (notice: Notice) => void,
): () => void {
  const subscriber = (notice: unknown) => listener(notice as Notice)
  subscribe(name, subscriber)
  return () => unsubscribe(name, subscriber)
}

/** Subscribes to the start and end of every call. Returns a function that unsubscribes. */
export function onCall<Context extends object>(
  name: string,
  started: (context: Context) => void,
  ended: (context: Context) => void,
): () => void {
  const channels = tracingChannel<Context>(name)
  const subscriber = { start: started, end() {}, asyncStart() {}, asyncEnd: ended, error() {} }
  channels.subscribe(subscriber)
  return () => channels.unsubscribe(subscriber)
}
