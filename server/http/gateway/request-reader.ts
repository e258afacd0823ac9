/** Reads the JSON messages of a request body or a WebSocket, within limits of size and time. */

import type { Readable } from 'node:stream'
import { cancelled } from '../../../client/host/calls/failure.js'
import { type Clock, nextTurn, type Timer } from '../../../client/host/clock.js'
import type { Codec } from '../../../client/wire/codec.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { messageTooLarge } from '../../host/http2/frames/message-assembler.js'
import { JsonDecoder } from './json/decoder.js'

/** Time that a client has to send one message. */
export const MESSAGE_TIMEOUT_MS = 30_000
/** Number of bytes that one request decodes in a turn of the event loop. */
const SLICE_BYTES = 16 * 1024
/** Each message counts as this many bytes in a slice, in addition to its size. */
const MESSAGE_COST_BYTES = 256
/** Shared, because a stack trace for each request would be slow. */
const CLOSED = cancelled()

/** The limits that all requests of a gateway share. */
export interface RequestLimits {
  /** Maximum size of a message as protobuf. */
  readonly messageBytesMax: number
  /** Maximum size of a message as JSON. */
  readonly jsonBytesMax: number
  /** Remaining bytes for incomplete messages. Small messages are accepted regardless. */
  freeBytes: number
}

/** Reads only while a message is requested, so that a busy handler slows down the client. */
export class RequestReader {
  readonly #input: Readable
  readonly #limits: RequestLimits
  readonly #clock: Clock
  #unread: Buffer = Buffer.alloc(0)
  #bytesSincePause = 0
  #error: RpcError | undefined
  #resume = () => {}
  readonly #wake = () => this.#resume()

  constructor(input: Readable, limits: RequestLimits, clock: Clock) {
    this.#input = input
    this.#limits = limits
    this.#clock = clock
    input.on('readable', this.#wake).on('end', this.#wake)
  }

  /** Reads the only message, and discards what follows. An empty body is an empty message. */
  async readSingle(codec: Codec<unknown>): Promise<unknown> {
    const message = await this.readNext(codec, this.#startTimeout())
    this.close()
    return message ?? codec.create()
  }

  /**
   * Reads the next message; undefined at the end of the input.
   *
   * @param timeout by default, the time limit starts with the first byte of the message.
   * @throws {RpcError} INVALID_ARGUMENT, RESOURCE_EXHAUSTED, DEADLINE_EXCEEDED or CANCELLED.
   */
  async readNext(codec: Codec<unknown>, timeout?: Timer): Promise<unknown> {
    const decoder = new JsonDecoder(codec.name)
    const { scanner } = decoder
    let size = 0
    this.#bytesSincePause += MESSAGE_COST_BYTES
    try {
      while (!scanner.isDone && (await this.#waitForBytes())) {
        const count = scanner.write(this.#unread.subarray(0, SLICE_BYTES))
        this.#unread = this.#unread.subarray(count)
        this.#bytesSincePause += count
        if (!scanner.hasStarted) continue
        size += count
        this.#limits.freeBytes -= count
        this.#checkSize(size)
        if (!scanner.isDone) timeout ??= this.#startTimeout()
      }
    } finally {
      timeout?.cancel()
      this.#limits.freeBytes += size
    }
    const bytes = decoder.finish()
    const { messageBytesMax } = this.#limits
    if (bytes.length > messageBytesMax) throw messageTooLarge(bytes.length, messageBytesMax)
    return scanner.hasStarted ? codec.decode(bytes) : undefined
  }

  /** Fails the read in progress, and discards all further input. */
  close(error?: RpcError): void {
    this.#error ??= error ?? CLOSED
    this.#wake()
    this.#input.off('readable', this.#wake).resume()
  }

  /** Resolves with false at the end of the input. */
  async #waitForBytes(): Promise<boolean> {
    if (this.#bytesSincePause >= SLICE_BYTES) {
      this.#bytesSincePause = 0
      await nextTurn(this.#clock)
    }
    for (;;) {
      if (this.#error !== undefined) throw this.#error
      if (this.#unread.length === 0) this.#unread = this.#input.read() ?? this.#unread
      if (this.#unread.length > 0) return true
      if (this.#input.readableEnded) return false
      await new Promise<void>((resolve) => {
        this.#resume = resolve
      })
    }
  }

  #checkSize(size: number): void {
    const { jsonBytesMax, freeBytes } = this.#limits
    if (size > jsonBytesMax)
      throw new RpcError(
        Status.RESOURCE_EXHAUSTED,
        `the request has more than ${jsonBytesMax} bytes of JSON: send less, or raise --max-request-bytes`,
      )
    if (freeBytes < 0 && size > SLICE_BYTES)
      throw new RpcError(
        Status.RESOURCE_EXHAUSTED,
        'the server is receiving too many large requests: try again later',
      )
  }

  #startTimeout(): Timer {
    return this.#clock.after(MESSAGE_TIMEOUT_MS, () => {
      const details = `the request did not arrive completely within ${MESSAGE_TIMEOUT_MS / 1000} s`
      this.close(new RpcError(Status.DEADLINE_EXCEEDED, details))
    })
  }
}
