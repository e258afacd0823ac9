/** Window updates are abuse only if they let the server send next to nothing. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { unary } from '../../../../client/host/calls/service.js'
import { EncodedMessage } from '../../../../client/wire/encoded-message.js'
import type { RangeResponse } from '../../../../client/wire/generated/rpc.js'
import { KV } from '../../../../client/wire/methods.js'
import { frame } from '../../../../test/support/bytes/http2-bytes.js'
import type { ListeningServer } from '../../network/listener.js'
import { ErrorCode, encodeUint32, FrameType } from '../frames/frames.js'
import { Http2Listener } from './listener.js'
import { OPENING, RawClient, request } from './raw-client.test.fixture.js'

const PIECE = Buffer.alloc(2 ** 20)
const PIECES = 400
/** Like nghttp2, the client opens its windows when it has received half of them. */
const UPDATE_BYTES = 32_768

let server: ListeningServer
let client: RawClient
beforeEach(async () => {
  const response = EncodedMessage.of<RangeResponse>(Array<Buffer>(PIECES).fill(PIECE))
  server = await new Http2Listener().listen({ url: 'http://127.0.0.1:0', requestBytesMax: 1 }, [
    unary(KV.range, () => response),
  ])
  client = new RawClient(server.url)
  client.send(OPENING, request(1, KV.range.path, Buffer.alloc(0)))
})
afterEach(async () => {
  client.socket.destroy()
  await server.close(0)
})

const openWindows = (bytes: number) =>
  [0, 1].map((stream) => frame(FrameType.WINDOW_UPDATE, 0, stream, encodeUint32(bytes)))

test('a client with the default windows can read a response of any size', async () => {
  client.socket.setNoDelay()
  let uncreditedBytes = 0
  for (let left = PIECES * PIECE.length + 5; left > 0;) {
    await client.receive(({ type }) => type === FrameType.DATA)
    for (const { type, payload } of client.frames.splice(0)) {
      expect(type).not.toBe(FrameType.GOAWAY)
      if (type !== FrameType.DATA) continue
      left -= payload.length
      uncreditedBytes += payload.length
      if (uncreditedBytes < UPDATE_BYTES) continue
      client.send(...openWindows(uncreditedBytes))
      uncreditedBytes = 0
    }
  }
})

test('a client that opens its windows byte by byte is disconnected', async () => {
  client.send(...Array.from({ length: 6_000 }, () => openWindows(1)).flat())
  const { payload } = await client.receive(({ type }) => type === FrameType.GOAWAY)
  expect(payload.readUInt32BE(4)).toBe(ErrorCode.ENHANCE_YOUR_CALM)
})
