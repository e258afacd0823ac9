/** Closing a listener that has uncooperative clients. */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { streaming } from '../../../client/host/calls/service.js'
import { Watch } from '../../../client/wire/methods.js'
import {
  encodeRequestHeaders,
  FrameType,
  frame,
  PREFACE,
} from '../../../test/support/bytes/http2-bytes.js'
import { Http2Listener } from '../http2/server/listener.js'
import type { ListeningServer } from './listener.js'

const GRACE_MS = 1_000

const sockets: Socket[] = []
// A timer fires only if the test advances the time, so closing never ends if it waits any longer.
beforeEach(() => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
})
afterEach(() => {
  jest.useRealTimers()
  for (const socket of sockets.splice(0)) socket.destroy()
})

const HELLO = Buffer.concat([PREFACE, frame(FrameType.SETTINGS, 0, 0, Buffer.alloc(0))])
const WATCH = frame(
  FrameType.HEADERS,
  4,
  1,
  encodeRequestHeaders('h:1', '/etcdserverpb.Watch/Watch'),
)

interface Watches {
  readonly listening: ListeningServer
  /** Resolves when `count` watches are open. */
  opened(count: number): Promise<void>
  /** Resolves when the first watch ends, in the same turn of the event loop. */
  readonly ended: Promise<void>
}

async function listen(): Promise<Watches> {
  let count = 0
  let onOpen: () => void = () => {}
  let onEnd: () => void = () => {}
  const ended = new Promise<void>((resolve) => {
    onEnd = resolve
  })
  const watch = streaming(Watch.watch, (stream) => {
    stream.receive({ message() {}, close: onEnd })
    count++
    onOpen()
  })
  const url = 'http://127.0.0.1:0'
  const listening = await new Http2Listener().listen({ url, requestBytesMax: 1_000 }, [watch])
  const opened = (wanted: number) =>
    new Promise<void>((resolve) => {
      onOpen = () => {
        if (count >= wanted) resolve()
      }
      onOpen()
    })
  return { listening, opened, ended }
}

async function client({ url }: ListeningServer, first: Buffer): Promise<Socket> {
  const port = Number(new URL(url).port)
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
  sockets.push(socket)
  socket.on('error', () => {})
  await once(socket, 'connect')
  socket.write(first)
  return socket
}

test('clients that neither read nor close their connections do not delay closing', async () => {
  const { listening, opened } = await listen()
  const silent = await client(listening, Buffer.concat([HELLO, WATCH]))
  const halfClosed = await client(listening, Buffer.concat([HELLO, WATCH]))
  await client(listening, HELLO)
  await client(listening, PREFACE.subarray(0, 5))
  await opened(2)
  silent.pause()
  halfClosed.end()
  const closing = listening.close(GRACE_MS)
  // The listener allows 50 ms for the last frames.
  jest.advanceTimersByTime(GRACE_MS + 50)
  await expect(closing).resolves.toBeUndefined()
})

test('a client that disconnects at the same time does not delay closing', async () => {
  const { listening, opened, ended } = await listen()
  const socket = await client(listening, Buffer.concat([HELLO, WATCH]))
  await opened(1)
  socket.resetAndDestroy()
  await ended
  await expect(listening.close(GRACE_MS)).resolves.toBeUndefined()
})
