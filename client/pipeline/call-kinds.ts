/**
 * The kinds of calls that the pipeline can carry, and how they are encoded. The pipeline is a
 * stream that a client's calls share.
 */

import { encodeBytes, type Init } from '../wire/codec.js'
import { type PipelineAnswer, PipelineCall } from '../wire/generated/pipeline.js'
import type { ResponseHeader } from '../wire/generated/rpc.js'
import type { Method } from '../wire/method.js'
import { KV, Lease } from '../wire/methods.js'
import { isReadOnly } from '../wire/txn-shape.js'

type Field = Exclude<keyof PipelineCall & keyof PipelineAnswer, undefined>

/** Response with a header, which the pipeline sends separately. */
export interface ResponseWithHeader {
  header: ResponseHeader | undefined
}

/** Encoding of one kind of call. */
export interface CallKind {
  /** Unary method with the same effect. */
  readonly method: Method<unknown, ResponseWithHeader, 'unary'>
  /**
   * Whether the request may write. Writes have sequence numbers, so that a write that is sent twice
   * is applied only once.
   */
  isNumbered(request: unknown): boolean
  /**
   * Encodes a PipelineCall without its sequence number, which is appended when the call is sent.
   */
  encode(request: unknown): Uint8Array
  /** Decodes a request that {@link encode} has encoded. */
  decode(bytes: Uint8Array): unknown
  /** Returns the response in an answer; undefined if the answer belongs to another kind of call. */
  readResponse(answer: PipelineAnswer): ResponseWithHeader | undefined
}

function createCallKind<Request, Response extends ResponseWithHeader>(
  method: Method<Request, Response, 'unary'>,
  field: Field,
  encode: (request: Init<Request>) => Init<PipelineCall>,
  isNumbered: (request: Init<Request>) => boolean = () => true,
): readonly [string, CallKind] {
  const row: CallKind = {
    method: method as Method<unknown, ResponseWithHeader, 'unary'>,
    isNumbered: (request) => isNumbered(request as Init<Request>),
    encode: (request) => encodeBytes(PipelineCall, encode(request as Init<Request>)),
    decode: (bytes) => PipelineCall.decode(bytes)[field],
    readResponse: (answer) => answer[field] as ResponseWithHeader | undefined,
  }
  return [method.path, row]
}

const KINDS = new Map<string, CallKind>([
  createCallKind(
    KV.range,
    'range',
    (range) => ({ range }),
    () => false,
  ),
  createCallKind(KV.put, 'put', (put) => ({ put })),
  createCallKind(KV.deleteRange, 'deleteRange', (deleteRange) => ({ deleteRange })),
  createCallKind(
    KV.txn,
    'txn',
    (txn) => ({ txn }),
    (txn) => !isReadOnly(txn),
  ),
  createCallKind(KV.compact, 'compaction', (compaction) => ({ compaction })),
  createCallKind(Lease.leaseGrant, 'leaseGrant', (leaseGrant) => ({ leaseGrant })),
  createCallKind(Lease.leaseRevoke, 'leaseRevoke', (leaseRevoke) => ({ leaseRevoke })),
])

/** Returns the kind of a method; undefined if the pipeline does not carry it. */
export function findCallKind(path: string): CallKind | undefined {
  return KINDS.get(path)
}
