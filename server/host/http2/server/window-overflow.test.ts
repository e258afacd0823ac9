/** A connection whose flow-control window overflows is released. */

import { expect, test } from '@jest/globals'
import { FrameType, frame } from '../../../../test/support/bytes/http2-bytes.js'
import { ErrorCode } from '../frames/frames.js'
import { Http2Listener } from './listener.js'
import { OPENING, RawClient } from './raw-client.test.fixture.js'

test('a window update that overflows closes the connection', async () => {
  const server = await new Http2Listener().listen(
    { url: 'http://127.0.0.1:0', requestBytesMax: 100 },
    [],
  )
  const client = new RawClient(server.url)
  try {
    client.send(OPENING, frame(FrameType.WINDOW_UPDATE, 0, 0, Buffer.from('7fffffff', 'hex')))
    await client.closed
    const { payload } = await client.receive(({ type }) => type === FrameType.GOAWAY)
    expect(payload.readUInt32BE(4)).toBe(ErrorCode.FLOW_CONTROL_ERROR)
  } finally {
    client.socket.destroy()
    await server.close(0)
  }
})
