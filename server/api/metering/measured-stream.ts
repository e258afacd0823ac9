/** Counts the messages and the status of a stream. */

import type { MessageStream, Receiver } from '../../../client/host/calls/stream.js'
import { type RpcError, Status } from '../../../client/wire/status.js'
import type { Monitor } from '../../member/monitoring/monitor.js'
import type { MethodStats } from '../../metrics/call-stats.js'

/** The server's end of a stream, which updates the metrics of its method. */
export class MeasuredStream<In, Out> implements MessageStream<In, Out> {
  readonly #stream: MessageStream<In, Out>
  readonly #monitor: Monitor
  readonly #stats: MethodStats
  readonly #startedAtMs: number
  readonly #audit: ((error: RpcError | undefined) => void) | undefined
  #isFinished = false

  /** @param audit called once, with the status of the stream. */
  constructor(
    stream: MessageStream<In, Out>,
    monitor: Monitor,
    stats: MethodStats,
    audit?: (error: RpcError | undefined) => void,
  ) {
    this.#audit = audit
    this.#stream = stream
    this.#monitor = monitor
    this.#stats = stats
    this.#startedAtMs = monitor.now()
    stats.started++
  }

  send(message: Out): boolean {
    this.#stats.messagesSent++
    return this.#stream.send(message)
  }

  sendBytes(bytes: Uint8Array): boolean {
    this.#stats.messagesSent++
    this.#monitor.calls.sentBytes += bytes.length
    return this.#stream.sendBytes(bytes)
  }

  end(): void {
    this.#finish(undefined)
    this.#stream.end()
  }

  fail(error: RpcError): void {
    this.#finish(error)
    this.#stream.fail(error)
  }

  pause(): void {
    this.#stream.pause()
  }

  resume(): void {
    this.#stream.resume()
  }

  receive(receiver: Receiver<In>): void {
    this.#stream.receive({
      message: (message) => {
        this.#stats.messagesReceived++
        receiver.message(message)
      },
      end: () => receiver.end?.(),
      drain: () => receiver.drain?.(),
      close: (error) => {
        this.#finish(error)
        receiver.close(error)
      },
    })
  }

  /** Also called by `end` and `fail`, because a rejected stream never gets a receiver. */
  #finish(error: RpcError | undefined): void {
    if (this.#isFinished) return
    this.#isFinished = true
    this.#audit?.(error)
    this.#stats.finish(error?.code ?? Status.OK, (this.#monitor.now() - this.#startedAtMs) / 1000)
  }
}
