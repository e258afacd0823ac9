/** `conclave get --stream`: reads a range that may be too large for one message. */

import { ConclaveError } from '../../../client/errors.js'
import { readResponses } from '../../../client/kv/response-stream.js'
import type { Init } from '../../../client/wire/codec.js'
import { type RangeRequest, RangeResponse } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import type { CliContext } from '../../core/cli-context.js'

/** Reads a range with `RangeStream`, and joins the pieces. @throws {ConclaveError} */
export async function readRangeStream(
  { client, options }: CliContext,
  request: Init<RangeRequest>,
): Promise<RangeResponse> {
  // Unlike a stream, a unary call logs in and moves on to an endpoint that responds.
  await client.rpc(
    KV.range,
    { key: request.key, countOnly: true, serializable: true },
    { intent: 'read' },
  )
  const timeoutMs = options.commandTimeout
  const stream = client.stream(KV.rangeStream, { timeoutMs })
  const pieces = readResponses(stream, request, { clock: client.clock, silenceMs: timeoutMs })
  const joined = RangeResponse.create({ kvs: [] })
  try {
    for await (const { rangeResponse: piece } of pieces) {
      if (piece === undefined) continue
      for (const kv of piece.kvs) joined.kvs.push(kv)
      joined.header = piece.header ?? joined.header
      joined.more ||= piece.more
      joined.count = piece.count || joined.count
    }
  } catch (error) {
    throw ConclaveError.from(error)
  }
  return joined
}
