/** Stands in for a stream that could not be opened. */

import type { RpcError } from '../../wire/status.js'
import { queueMicrotask } from '../runtime/real-timers.js'
import type { MessageStream, Receiver } from './stream.js'

/** Creates a stream that closes with this error in a later microtask. */
export function failedStream<In, Out>(error: RpcError): MessageStream<In, Out> {
  return {
    send: () => false,
    sendBytes: () => false,
    end() {},
    fail() {},
    receive(receiver: Receiver<In>) {
      queueMicrotask(() => receiver.close(error))
    },
    pause() {},
    resume() {},
  }
}
