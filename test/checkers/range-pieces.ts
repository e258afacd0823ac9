/** Reads a range in parts and combines them into the response of a single range request. */

import { type Client, ConclaveError, type RequestOptions } from '../../client/index.js'
import { type RangeRequest, RangeResponse } from '../../client/wire/generated/rpc.js'
import { KV } from '../../client/wire/methods.js'

/**
 * Reads with RangeStream from the current endpoint, without retries.
 *
 * @throws {ConclaveError} in the same cases as a read.
 * @throws {Error} if the stream ended without an error, but its last part is missing.
 */
export function readStreamed(
  client: Client,
  request: RangeRequest,
  options: RequestOptions,
): Promise<RangeResponse> {
  return new Promise((resolve, reject) => {
    const pieces: RangeResponse[] = []
    const stream = client.stream(KV.rangeStream, options)
    stream.receive({
      message({ rangeResponse }) {
        pieces.push(rangeResponse ?? RangeResponse.create())
      },
      close(error) {
        const last = pieces.at(-1)
        if (error !== undefined) reject(ConclaveError.from(error))
        else if (last?.header === undefined)
          reject(new Error('The range stream ended without its last part'))
        else resolve({ ...last, kvs: pieces.flatMap(({ kvs }) => kvs) })
      },
    })
    stream.send(request)
    stream.end()
  })
}
