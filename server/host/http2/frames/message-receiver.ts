/** Extracts gRPC messages from the DATA frames of a connection. */

import type { Metadata } from '../../../../client/host/transport.js'
import { RpcError, Status } from '../../../../client/wire/status.js'
import { MESSAGE_PREFIX_BYTES } from './frame-writer.js'
import {
  decompress,
  isCompressed,
  MessageAssembler,
  readMessageLength,
} from './message-assembler.js'

/** A stream that receives messages. */
export interface IncomingStream {
  readonly isClosed: boolean
  /** Headers that the remote side sent before its messages. */
  readonly metadata: Metadata
  /** Holds the incomplete message. */
  assembler: MessageAssembler | undefined
  /** Handles a complete message between two offsets of a buffer. The buffer is reused later. */
  onMessage(bytes: Buffer, from: number, end: number): void
}

/** Passes complete messages to their streams, and limits the memory for incomplete ones. */
export class MessageReceiver {
  readonly #messageBytesMax: number
  readonly #incompleteBytesMax: number
  #incompleteBytes = 0

  /**
   * @param messageBytesMax limit for a message, both before and after decompression.
   * @param incompleteBytesMax limit for all incomplete messages of a connection together.
   */
  constructor(messageBytesMax: number, incompleteBytesMax: number) {
    this.#messageBytesMax = messageBytesMax
    this.#incompleteBytesMax = incompleteBytesMax
  }

  /**
   * Handles the data of a frame, which is usually exactly one message.
   *
   * @throws {RpcError} if a message is too large or cannot be decompressed.
   */
  receive(stream: IncomingStream, bytes: Buffer, from: number, end: number): void {
    if (stream.assembler === undefined && end - from >= MESSAGE_PREFIX_BYTES) {
      const length = readMessageLength(bytes, from, this.#messageBytesMax)
      if (length === end - from - MESSAGE_PREFIX_BYTES) {
        this.#pass(stream, bytes, from, end)
        return
      }
    }
    stream.assembler ??= new MessageAssembler(this.#messageBytesMax)
    const { assembler } = stream
    assembler.add(bytes.subarray(from, end), (message) =>
      this.#pass(stream, message, 0, message.length),
    )
    if (stream.isClosed) return
    this.#incompleteBytes += assembler.bufferedBytes - assembler.countedBytes
    assembler.countedBytes = assembler.bufferedBytes
    if (this.#incompleteBytes > this.#incompleteBytesMax)
      throw new RpcError(Status.RESOURCE_EXHAUSTED, 'too many incomplete messages')
  }

  /** Drops the incomplete message of a closed stream. */
  remove(stream: IncomingStream): void {
    this.#incompleteBytes -= stream.assembler?.countedBytes ?? 0
    stream.assembler = undefined
  }

  /** Decompresses a message if necessary, and passes it to its stream without the prefix. */
  #pass(stream: IncomingStream, bytes: Buffer, from: number, end: number): void {
    const start = from + MESSAGE_PREFIX_BYTES
    if (!isCompressed(bytes, from)) {
      stream.onMessage(bytes, start, end)
      return
    }
    const encoding = stream.metadata['grpc-encoding']
    const message = decompress(bytes.subarray(start, end), encoding, this.#messageBytesMax)
    stream.onMessage(message, 0, message.length)
  }
}
