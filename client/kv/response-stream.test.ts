/** Tests reading the responses of a stream one by one. */

import { describe, expect, test } from '@jest/globals'
import { flushPromises } from '../../test/support/client/fake-members.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { createStreamPair } from '../host/calls/stream-pair.js'
import { SnapshotRequest, SnapshotResponse } from '../wire/generated/rpc.js'
import { RpcError, Status } from '../wire/status.js'
import { readResponses } from './response-stream.js'

function openStream() {
  const pair = createStreamPair(SnapshotRequest, SnapshotResponse)
  const requests: SnapshotRequest[] = []
  let closed: RpcError | undefined
  pair.server.receive({
    message: (message) => requests.push(message),
    close: (error) => {
      closed = error
    },
  })
  const bounds = { clock: new VirtualClock(), silenceMs: 1_000 }
  const responses = readResponses(pair.client, {}, bounds)
  return { server: pair.server, responses, requests, closed: () => closed }
}

describe('responses of a stream', () => {
  test('arrive in order after the request', async () => {
    const { server, responses, requests } = openStream()
    const first = responses.next()
    await flushPromises()
    expect(requests).toHaveLength(1)
    for (const remainingBytes of [3, 2, 1]) server.send({ remainingBytes })
    server.end()
    const seen = [(await first).value?.remainingBytes]
    for await (const { remainingBytes } of responses) seen.push(remainingBytes)
    expect(seen).toEqual([3, 2, 1])
  })

  test('are delivered before the error that closes the stream', async () => {
    const { server, responses } = openStream()
    const first = responses.next()
    await flushPromises()
    server.send({ remainingBytes: 1 })
    await flushPromises()
    server.fail(new RpcError(Status.UNAVAILABLE, 'gone'))
    expect((await first).value?.remainingBytes).toBe(1)
    await expect(responses.next()).rejects.toMatchObject({ code: Status.UNAVAILABLE })
  })

  test('are held back by the server while the client is not reading them', async () => {
    const { server, responses } = openStream()
    const first = responses.next()
    await flushPromises()
    let sent = 0
    for (; sent < 10_000; sent++) if (!server.send({ remainingBytes: sent })) break
    await flushPromises()
    expect((await first).value?.remainingBytes).toBe(0)
    await flushPromises()
    // Reading one message does not make room for thousands.
    expect(server.send({ remainingBytes: 10_000 })).toBe(false)
    expect(sent).toBeLessThan(1_000)
    await responses.return()
  })
})
