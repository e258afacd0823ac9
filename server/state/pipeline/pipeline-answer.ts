/**
 * Encodes the answers to a session's writes, in the form in which they are stored and sent.
 *
 * An answer is the response to a call in a pipeline, and is the same on all members. Most answers
 * belong to puts and contain only a revision; those are encoded by hand, without the codec.
 */

import {
  encodeBytes,
  encodeLarge,
  type Init,
  NO_BYTES,
  varintSize,
  writeVarint,
} from '../../../client/wire/codec.js'
import { toField } from '../../../client/wire/encoded-message.js'
import { answerTooLarge, EtcdStatus } from '../../../client/wire/etcd-errors.js'
import { PipelineAnswer, type PipelineError } from '../../../client/wire/generated/pipeline.js'
import type { PutResponse, TxnResponse } from '../../../client/wire/generated/rpc.js'
import { type RpcError, Status } from '../../../client/wire/status.js'
import { SESSION_ANSWERS_BYTES_MAX } from '../../config/limits.js'
import { type AnyResponse, estimateMinBytes, LARGE_RESPONSE_BYTES } from '../kv/response-budget.js'

/** Errors for calls in a session. etcd has no such errors. */
export const sessionErrors = {
  /** The bytes are not a call, or its number does not match its position. */
  invalidCall: new EtcdStatus(Status.INVALID_ARGUMENT, 'conclave: the call cannot be read'),
  /** A read has a sequence number. */
  numberedRead: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'conclave: a call that only reads takes no sequence number',
  ),
} as const

/** Names of the fields in a PipelineAnswer that contain the response to a write. */
export type AnswerKind = Exclude<keyof PipelineAnswer, 'revision' | 'range' | 'error'>

/** Numbers of the fields in a PipelineAnswer that contain the response to a read. */
const READ_FIELDS = { range: 10, txn: 13 } as const

const TAG_REVISION = 0x08
const TAG_PUT = 0x5a
/** First of the tag's two bytes. */
const TAG_ERROR = 0x8a

/** Encodes the answer to a put. */
export function encodePutAnswer(response: Init<PutResponse>): Uint8Array {
  if (response.prevKv !== undefined) return encodeAnswer('put', response)
  const revision = response.header!.revision!
  // Not from Buffer's pool: a kept answer would keep the whole pool in memory.
  const bytes = new Uint8Array(3 + varintSize(revision))
  bytes[0] = TAG_REVISION
  let at = writeVarint(bytes, 1, revision)
  bytes[at++] = TAG_PUT
  bytes[at] = 0
  return bytes
}

/**
 * Encodes the answer to a successful call. An answer that is too large to keep is replaced with an
 * error.
 *
 * @param minBytes the estimate of its size, if the caller has it already.
 */
export function encodeAnswer(
  kind: AnswerKind,
  response: AnyResponse,
  minBytes = estimateMinBytes(response, SESSION_ANSWERS_BYTES_MAX),
): Uint8Array {
  const revision = response.header!.revision!
  // Estimated first: encoding a much larger answer could exhaust the memory of every member.
  if (minBytes <= SESSION_ANSWERS_BYTES_MAX) {
    const encode = minBytes > LARGE_RESPONSE_BYTES ? encodeLarge : encodeBytes
    const bytes = encode(PipelineAnswer, { revision, [kind]: { ...response, header: undefined } })
    if (bytes.length <= SESSION_ANSWERS_BYTES_MAX) return copyFromPool(bytes)
  }
  return encodeRefusal(revision, answerTooLarge.error())
}

/** V8 keeps up to this many bytes on its heap, which is cheaper than a view of shared memory. */
const ON_HEAP_BYTES_MAX = 64
/** Larger answers get memory of their own. */
const SHARED_ANSWER_BYTES_MAX = 1024
const SHARED_BLOCK_BYTES_MAX = 8192

/** Encodes the answers to the transactions of one batch. Small ones share blocks of memory. */
export class TxnAnswerEncoder {
  #block = NO_BYTES.buffer
  #usedBytes = 0
  #callsLeft = 0

  /** @param callsLeft number of calls in the batch without an answer, including this one. */
  encode(response: Init<TxnResponse>, callsLeft: number): Uint8Array {
    const minBytes = estimateMinBytes(response, SESSION_ANSWERS_BYTES_MAX)
    if (minBytes > SHARED_ANSWER_BYTES_MAX) return encodeAnswer('txn', response, minBytes)
    const { header, succeeded, responses } = response
    this.#callsLeft = callsLeft
    const answer = { revision: header!.revision, txn: { succeeded, responses } }
    const bytes = encodeBytes(PipelineAnswer, answer as Init<PipelineAnswer>, this.#allocate)
    return bytes.length <= SESSION_ANSWERS_BYTES_MAX
      ? bytes
      : encodeAnswer('txn', response, minBytes)
  }

  readonly #allocate = (length: number): Uint8Array => {
    if (length <= ON_HEAP_BYTES_MAX || length > SHARED_ANSWER_BYTES_MAX)
      return new Uint8Array(length)
    if (this.#usedBytes + length > this.#block.byteLength) {
      this.#block = new ArrayBuffer(Math.min(SHARED_BLOCK_BYTES_MAX, length * this.#callsLeft))
      this.#usedBytes = 0
    }
    this.#usedBytes += length
    return new Uint8Array(this.#block, this.#usedBytes - length, length)
  }
}

/** Encodes the answer to a read from the pieces of its encoded response. */
export function encodeReadAnswer(
  revision: number,
  kind: keyof typeof READ_FIELDS,
  pieces: readonly Uint8Array[],
): Uint8Array {
  const start = encodeBytes(PipelineAnswer, { revision })
  return Buffer.concat([start, ...toField(READ_FIELDS[kind], pieces)])
}

/** Encodes the answer to a call that was rejected at a revision. */
export function encodeRefusal(
  revision: number,
  { code, details }: Pick<RpcError, 'code' | 'details'>,
): Uint8Array {
  return encodeError(revision, { status: code, text: details })
}

/** Encodes an error that is already part of the call. */
export function encodeError(revision: number, error: PipelineError): Uint8Array {
  return copyFromPool(encodeBytes(PipelineAnswer, { revision, error }))
}

/** Returns the status of an answer that a member has encoded. Decodes only errors. */
export function readAnswerStatus(answer: Uint8Array): Status {
  let at = 0
  if (answer[0] === TAG_REVISION) {
    at = 2
    while (answer[at - 1]! >= 0x80) at++
  }
  if (answer[at] !== TAG_ERROR) return Status.OK
  return PipelineAnswer.decode(answer).error!.status as Status
}

/** Copies bytes out of a shared buffer. */
function copyFromPool(bytes: Uint8Array): Uint8Array {
  return bytes.byteLength === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes)
}
