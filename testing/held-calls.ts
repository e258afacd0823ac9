/**
 * Holds back calls to a paused process, and the responses to its own calls, until it resumes.
 *
 * As with SIGSTOP, connections stay open, and calls to the process time out. Requests that arrive
 * during the pause run when the process resumes, even if their callers have given up.
 */

import type { Route, ServiceTable } from '../client/host/calls/service.js'
import type { MessageStream, Receiver } from '../client/host/calls/stream.js'
import type { ProcessScheduler } from './member-clock.js'

/**
 * Delays the settlement of a promise while the process is paused. Never settles if the process
 * ends.
 */
export function deferResultWhilePaused<T>(
  result: Promise<T>,
  scheduler: ProcessScheduler,
): Promise<T> {
  return new Promise((resolve, reject) => {
    result.then(
      (value) => scheduler.run(() => resolve(value)),
      (error) => scheduler.run(() => reject(error)),
    )
  })
}

/** Delays calls to service handlers while the process is paused. */
export function deferCallsWhilePaused(
  services: ServiceTable,
  scheduler: ProcessScheduler,
): ServiceTable {
  return services.map(({ method, unary, streaming }): Route => {
    if (unary !== undefined)
      return {
        method,
        unary: (request, context) => {
          if (!scheduler.isPaused) return unary(request, context)
          const call = async () => unary(request, context)
          return new Promise((resolve) => scheduler.run(() => resolve(call())))
        },
      }
    return {
      method,
      streaming: (stream, context) =>
        scheduler.run(() =>
          streaming?.(
            deferStreamWhilePaused(stream, scheduler, () => {}),
            context,
          ),
        ),
    }
  })
}

/**
 * Delays the messages and events of a stream while the process is paused.
 *
 * @param onClose called without delay when the stream closes.
 */
export function deferStreamWhilePaused<In, Out>(
  stream: MessageStream<In, Out>,
  scheduler: ProcessScheduler,
  onClose: () => void,
): MessageStream<In, Out> {
  let isPausedByReceiver = false
  const receive = (receiver: Receiver<In>): void =>
    stream.receive({
      message: (message) => {
        if (!scheduler.isPaused) return scheduler.run(() => receiver.message(message))
        stream.pause()
        scheduler.run(() => {
          receiver.message(message)
          if (!isPausedByReceiver) stream.resume()
        })
      },
      end: () => scheduler.run(() => receiver.end?.()),
      drain: () => scheduler.run(() => receiver.drain?.()),
      close: (error) => {
        onClose()
        scheduler.run(() => receiver.close(error))
      },
    })
  return {
    send: (message) => stream.send(message),
    sendBytes: (bytes) => stream.sendBytes(bytes),
    end: () => stream.end(),
    fail: (error) => stream.fail(error),
    pause: () => {
      isPausedByReceiver = true
      stream.pause()
    },
    resume: () => {
      isPausedByReceiver = false
      stream.resume()
    },
    receive,
  }
}
