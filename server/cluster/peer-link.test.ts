/** Links to peers: the order of messages, limits, and reconnecting. */

import type { AddressInfo } from 'node:net'
import { connect, createServer, type Socket } from 'node:net'
import { describe, expect, test } from '@jest/globals'
import type { MessageStream, Receiver } from '../../client/host/calls/stream.js'
import { nodeClock } from '../../client/host/clock-node.js'
import type { Channel, Transport } from '../../client/host/transport.js'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import type { Init } from '../../client/wire/codec.js'
import type { PeerAck, PeerBatch } from '../../client/wire/generated/peer.js'
import { Message, MessageType } from '../../client/wire/generated/raft.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import {
  PEER_BATCH_BYTES,
  PEER_QUEUE_BYTES_MAX,
  PEER_RETRY_MS,
  PEER_RETRY_MS_MAX,
} from '../config/limits.js'
import { Http2Listener } from '../host/http2/server/listener.js'
import { PeerLink } from './peer-link.js'
import { createPeerService, type PeerTarget } from './peer-service.js'

const CONNECTION_LOST = new RpcError(Status.UNAVAILABLE, 'connection lost')

/** A stream that the link has opened. The test controls its other end. */
class FakeStream implements MessageStream<PeerAck, Init<PeerBatch>> {
  readonly sent: Init<PeerBatch>[] = []
  hasRoom = true
  hasEnded = false
  #receiver: Receiver<PeerAck> | undefined
  send(batch: Init<PeerBatch>): boolean {
    this.sent.push(batch)
    return this.hasRoom
  }
  sendBytes = () => true
  end(): void {
    this.hasEnded = true
  }
  fail(): void {}
  pause(): void {}
  resume(): void {}
  receive(receiver: Receiver<PeerAck>): void {
    this.#receiver = receiver
  }
  drain(): void {
    this.hasRoom = true
    this.#receiver!.drain!()
  }
  break(): void {
    this.#receiver!.close(CONNECTION_LOST)
  }
  get indexes(): number[] {
    return this.sent.flatMap(({ messages }) => messages!.map(({ index }) => index!))
  }
}

class Harness {
  readonly clock = new VirtualClock()
  readonly streams: FakeStream[] = []
  readonly connected: string[] = []
  openChannels = 0
  unreachableReports = 0
  readonly #transport: Transport = {
    connect: (address) => {
      this.connected.push(address)
      this.openChannels++
      return {
        stream: () => {
          this.streams.push(new FakeStream())
          return this.streams.at(-1)
        },
        close: () => {
          this.openChannels--
        },
      } as unknown as Channel
    },
  }
  readonly link: PeerLink

  constructor(urls = ['http://h:1']) {
    this.link = new PeerLink({
      clock: this.clock,
      transport: this.#transport,
      urls,
      clusterId: 7n,
      from: 1n,
      batchBytes: PEER_BATCH_BYTES,
      queueBytesMax: PEER_QUEUE_BYTES_MAX,
      onRemoved: () => {},
      onClusterMismatch: () => {},
      onUnreachable: () => {
        this.unreachableReports++
      },
    })
  }

  get stream(): FakeStream {
    return this.streams.at(-1)!
  }

  send(...indexes: number[]): void {
    this.link.send(indexes.map((index) => message(index)))
  }
}

function message(index: number, bytes = 0): Message {
  const entries = bytes === 0 ? [] : [{ index, term: 1, data: new Uint8Array(bytes) }]
  return Message.create({ type: MessageType.APPEND, to: 2n, from: 1n, index, entries })
}

describe('an open stream', () => {
  test('sends messages in order, in batches of limited size', () => {
    const harness = new Harness()
    harness.send(1, 2)
    harness.link.send([message(3, PEER_BATCH_BYTES - 1000), message(4, 2000), message(5, 10)])
    harness.link.send([message(6, 2 * PEER_BATCH_BYTES), message(7)])
    expect(harness.streams.length).toBe(1)
    expect(harness.stream.indexes).toEqual([1, 2, 3, 4, 5, 6, 7])
    expect(harness.stream.sent.map(({ messages }) => messages!.length)).toEqual([2, 1, 2, 1, 1])
    expect(harness.stream.sent[0]).toMatchObject({ clusterId: 7n, from: 1n })
  })

  test('queues messages while its buffer is full, and keeps their order', () => {
    const harness = new Harness()
    harness.send(1)
    harness.stream.hasRoom = false
    harness.send(2)
    harness.send(3)
    harness.send(4)
    expect(harness.stream.indexes).toEqual([1, 2])
    harness.stream.drain()
    harness.send(5)
    expect(harness.stream.indexes).toEqual([1, 2, 3, 4, 5])
    expect(harness.unreachableReports).toBe(0)
  })

  test('is bypassed by heartbeats while a large entry is in flight, and never has the same entry in its queue twice', () => {
    const harness = new Harness()
    harness.link.send([message(1, 1000)])
    const [first] = harness.streams
    first!.hasRoom = false
    harness.link.send([message(2, 1000)])
    harness.link.send([message(2, 1000), message(3, 1000), message(3, 1000)])
    const heartbeat = { type: MessageType.HEARTBEAT, to: 2n, from: 1n, term: 1 }
    harness.link.send([Message.create(heartbeat)])
    const types = harness.stream.sent.flatMap(({ messages }) => messages!.map(({ type }) => type))
    expect(types).toEqual([MessageType.HEARTBEAT])
    harness.stream.hasRoom = false
    for (let i = 0; i < 3; i++) harness.link.send([Message.create(heartbeat)])
    expect(harness.stream.sent).toHaveLength(2)
    expect(first!.indexes).toEqual([1, 2])
    first!.drain()
    expect(first!.indexes).toEqual([1, 2, 3])
  })

  test('drops messages that do not fit into the queue, and reports the peer as unreachable', () => {
    const harness = new Harness()
    harness.send(1)
    harness.stream.hasRoom = false
    harness.send(2)
    const large = PEER_QUEUE_BYTES_MAX / 4 - 1000
    for (let index = 3; index <= 8; index++) harness.link.send([message(index, large)])
    expect(harness.unreachableReports).toBe(2)
    harness.stream.drain()
    expect(harness.stream.indexes).toEqual([1, 2, 3, 4, 5, 6])
  })
})

describe('after the stream breaks', () => {
  test('the peer is reported once as unreachable, and queued messages are dropped', async () => {
    const harness = new Harness()
    harness.send(1)
    harness.stream.hasRoom = false
    harness.send(2)
    harness.send(3)
    harness.stream.break()
    harness.send(4)
    expect([harness.unreachableReports, harness.streams.length]).toEqual([1, 1])
    await harness.clock.run(PEER_RETRY_MS)
    harness.send(5)
    expect(harness.streams.length).toBe(2)
    expect(harness.stream.indexes).toEqual([5])
  })

  test('the delay before the next attempt doubles up to a limit, and ends early if the peer sends a message', async () => {
    const harness = new Harness()
    const pauses: number[] = []
    for (let tries = 0; tries < 8; tries++) {
      harness.send(tries)
      harness.stream.break()
      const brokenAtMs = harness.clock.now()
      const { length } = harness.streams
      while (harness.streams.length === length) {
        await harness.clock.run(10)
        harness.send(tries)
      }
      pauses.push(harness.clock.now() - brokenAtMs)
    }
    expect(pauses[0]).toBe(PEER_RETRY_MS)
    expect(pauses.slice(1, 4)).toEqual([2, 4, 8].map((times) => times * PEER_RETRY_MS))
    expect(Math.max(...pauses)).toBe(PEER_RETRY_MS_MAX)
    harness.stream.break()
    harness.link.retryNow()
    const { length } = harness.streams
    harness.send(1)
    expect(harness.streams.length).toBe(length + 1)
  })

  test('the link opens a new connection', async () => {
    const harness = new Harness()
    harness.send(1)
    harness.stream.break()
    await harness.clock.run(PEER_RETRY_MS)
    harness.send(2)
    expect([harness.connected.length, harness.openChannels]).toEqual([2, 1])
  })

  test('the link tries the next URL', async () => {
    const harness = new Harness(['http://h:1', 'http://h:2'])
    for (let tries = 0; tries < 3; tries++) {
      harness.send(1)
      harness.stream.break()
      await harness.clock.run(PEER_RETRY_MS_MAX)
    }
    harness.send(1)
    expect(harness.connected).toEqual(['http://h:1', 'http://h:2', 'http://h:1', 'http://h:2'])
    expect(harness.openChannels).toBe(1)
  })
})

test('a closed link sends nothing and releases its timer and channel', async () => {
  const harness = new Harness()
  harness.send(1)
  const first = harness.stream
  harness.link.close()
  harness.send(2)
  first.break()
  expect([first.indexes, first.hasEnded, harness.streams.length]).toEqual([[1], true, 1])
  expect([harness.clock.timerCount, harness.openChannels, harness.unreachableReports]).toEqual([
    0, 0, 0,
  ])
})

test('a silent connection is detected, and the link reconnects', async () => {
  const received: number[] = []
  const target = {
    clusterId: 7n,
    memberId: 2n,
    isRemovalDurable: () => false,
    recordStream: () => () => {},
    step: ({ messages }: PeerBatch) => received.push(...messages.map(({ index }) => index)),
  } as unknown as PeerTarget
  const url = 'http://127.0.0.1:0'
  const listening = await new Http2Listener().listen(
    { url, requestBytesMax: 1 << 20 },
    createPeerService(target),
  )
  let isCut = false
  const sockets = new Set<Socket>()
  const proxy = createServer((near) => {
    const far = connect(Number(new URL(listening.url).port), '127.0.0.1')
    for (const socket of [near, far]) {
      sockets.add(socket)
      socket.on('error', () => {})
    }
    near.on('data', (bytes) => isCut || far.write(bytes))
    far.on('data', (bytes) => isCut || near.write(bytes))
  })
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
  let onUnreachable: () => void = () => {}
  const unreachable = new Promise<void>((resolve) => {
    onUnreachable = resolve
  })
  const link = new PeerLink({
    clock: nodeClock,
    transport: new GrpcTransport(),
    urls: [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`],
    clusterId: 7n,
    from: 1n,
    batchBytes: PEER_BATCH_BYTES,
    queueBytesMax: PEER_QUEUE_BYTES_MAX,
    onRemoved: () => {},
    onClusterMismatch: () => {},
    onUnreachable: () => onUnreachable(),
  })
  const sendUntilReceived = async (index: number) => {
    while (!received.includes(index)) {
      link.send([message(index)])
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
  }
  await sendUntilReceived(1)
  isCut = true
  await unreachable
  isCut = false
  await sendUntilReceived(2)
  link.close()
  for (const socket of sockets) socket.destroy()
  proxy.close()
  await listening.close(0)
})
