/** Adds a callback that runs when a stream closes. */

import type { MessageStream, Receiver } from '../../../client/host/calls/stream.js'

/** Wraps a stream so that `onClose` is called when it closes, before the receiver is notified. */
export function withCloseCallback<In, Out>(
  stream: MessageStream<In, Out>,
  onClose: () => void,
): MessageStream<In, Out> {
  return {
    send: (message) => stream.send(message),
    sendBytes: (bytes) => stream.sendBytes(bytes),
    end: () => stream.end(),
    fail: (error) => stream.fail(error),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    receive: (receiver: Receiver<In>) =>
      stream.receive({
        message: (message) => receiver.message(message),
        end: () => receiver.end?.(),
        drain: () => receiver.drain?.(),
        close: (error) => {
          onClose()
          receiver.close(error)
        },
      }),
  }
}
