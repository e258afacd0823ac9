/** Reads of large values neither fill a member's memory nor hold up its other calls. */

import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { encodeBytes } from '../../client/wire/codec.js'
import { RangeRequest } from '../../client/wire/generated/rpc.js'
import { KV, Maintenance } from '../../client/wire/methods.js'
import { settings } from '../../server/host/http2/client/raw-server.test.fixture.js'
import { encodeUint32, FrameType, Setting } from '../../server/host/http2/frames/frames.js'
import {
  OPENING,
  RawClient,
  request,
} from '../../server/host/http2/server/raw-client.test.fixture.js'
import { type Cluster, startCluster } from '../../server/index.js'
import { StoreView } from '../../server/mvcc/store-view.js'
import { frame } from '../support/bytes/http2-bytes.js'

const VALUE = Buffer.alloc(2 ** 20)
const KEYS = 12

let cluster: Cluster
let client: Client
beforeAll(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory' })
  client = connect({ endpoints: cluster.endpoints, env: {}, pipeline: 'off', timeoutMs: 60_000 })
  for (let i = 0; i < KEYS; i++) await client.kv.put(`large/${i}`, VALUE)
})
afterEach(() => {
  jest.restoreAllMocks()
})
afterAll(async () => {
  client.close()
  await cluster.stop()
})

test('a range of a few large values is read in slices', async () => {
  const pause = jest.spyOn(StoreView.prototype, 'pause')
  expect((await client.kv.getAll('large/')).kvs).toHaveLength(KEYS)
  expect(pause).toHaveBeenCalledTimes(2)
})

test('reads that arrive together wait for a client that does not read, and other calls do not', async () => {
  const reads = 100
  const raw = new RawClient(cluster.endpoints[0]!)
  const range = encodeBytes(RangeRequest, { key: Buffer.from('large/0') })
  const countAnswered = () =>
    new Set(raw.frames.map(({ stream }) => stream).filter((id) => id > 0 && id < 2 * reads)).size
  let stream = 2 * reads + 1
  const checkStatus = async () => {
    stream += 2
    raw.send(request(stream, Maintenance.status.path, Buffer.alloc(0)))
    await raw.receive((one) => one.stream === stream)
  }
  try {
    // The server reads more requests at once the longer a connection has been busy.
    const unknownFrames = Array<Buffer>(40).fill(frame(0xff, 0, 0, Buffer.alloc(1_000)))
    raw.send(OPENING, settings([Setting.INITIAL_WINDOW_SIZE, 0]), ...unknownFrames)
    raw.send(...Array.from({ length: reads }, (_, i) => request(2 * i + 1, KV.range.path, range)))
    while (countAnswered() < 16) await checkStatus()
    for (let i = 0; i < 20; i++) await checkStatus()
    expect(countAnswered()).toBeLessThan(32)

    raw.send(
      settings([Setting.INITIAL_WINDOW_SIZE, 2 ** 30]),
      frame(FrameType.WINDOW_UPDATE, 0, 0, encodeUint32(2 ** 30)),
    )
    for (let i = 0; i < reads; i++)
      expect((await raw.response(2 * i + 1)).length).toBeGreaterThan(VALUE.length)
  } finally {
    raw.socket.destroy()
  }
})
