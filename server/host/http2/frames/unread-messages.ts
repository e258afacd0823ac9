/** Messages of a stream that its receiver has not asked for yet. */

import { MESSAGE_PREFIX_BYTES } from './frame-writer.js'

/** A queue of encoded messages. Flow control limits its size. */
export class UnreadMessages {
  readonly #messages: Buffer[] = []
  /** Total size in bytes, including prefixes, so that empty messages count too. */
  bytes = 0

  /** Number of messages. */
  get count(): number {
    return this.#messages.length
  }

  /** Adds the message between two offsets of a buffer. */
  push(buffer: Buffer, from: number, end: number): void {
    const view = buffer.subarray(from, end)
    // Receivers may keep parts of a message. Small messages are copied, so that these parts do not
    // keep the socket's whole buffer in memory.
    const message = view.length * 4 < view.buffer.byteLength ? Buffer.from(view) : view
    this.#messages.push(message)
    this.bytes += MESSAGE_PREFIX_BYTES + message.length
  }

  /** Removes the oldest message. */
  shift(): Buffer | undefined {
    const message = this.#messages.shift()
    if (message !== undefined) this.bytes -= MESSAGE_PREFIX_BYTES + message.length
    return message
  }

  clear(): void {
    this.#messages.length = 0
    this.bytes = 0
  }
}
