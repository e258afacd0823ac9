/** Snapshot transfers: limits, failures and cleanup. */

import { describe, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { InProcessTransport } from '../../client/host/transport-inprocess.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { Message, MessageType, SnapshotMetadata } from '../../client/wire/generated/raft.js'
import { Peer } from '../../client/wire/methods.js'
import type { RpcError } from '../../client/wire/status.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { createPeerService, type PeerTarget } from '../cluster/peer-service.js'
import type { Peers } from '../cluster/peers.js'
import { SNAPSHOTS_SENDING_MAX } from '../config/limits.js'
import { MemoryDatabases } from '../host/database/memory.js'
import { MemoryDisk } from '../host/disk/memory.js'
import { SnapshotEncoder } from '../storage/snapshot-format.js'
import { TABLES } from '../storage/tables.js'
import { SnapshotTransfers } from './snapshot-transfers.js'

const CLUSTER = 7n
const METADATA = SnapshotMetadata.create({ index: 50, term: 2, confState: { voters: [1n, 2n] } })
const snapshotTo = (to: bigint) => Message.create({ type: MessageType.SNAPSHOT, to, from: 1n })

/** Creates a sender and a receiver that share a disk. */
async function setup({ isAccepted = false } = {}) {
  const clock = new VirtualClock()
  const disk = new MemoryDisk()
  await disk.makeDirectory('snap')
  const database = await new MemoryDatabases().open('db', TABLES)
  const value = new Uint8Array(30_000)
  await database.write(
    Array.from({ length: 80 }, (_, i) => ({ table: 'kv', key: `k${10 + i}`, value })),
  )
  const harness = {
    clock,
    disk,
    reports: [] as [bigint, boolean][],
    stepped: [] as Message[],
    openSnapshots: 0,
    isInstalling: false,
    preparedBytes: 0,
    preparedChunks: [] as Buffer[],
    /** Delays the writes of the receiver. */
    writeGate: Promise.resolve() as Promise<void>,
    list: () => disk.list('snap'),
    async settle(ms = 100): Promise<void> {
      for (let i = 0; i < ms; i++) await clock.run(1)
    },
  }
  const open = disk.open.bind(disk)
  disk.open = async (path, mode) => {
    const file = await open(path, mode)
    const write = file.writeAt.bind(file)
    file.writeAt = async (offset, chunks) => {
      await harness.writeGate
      await write(offset, chunks)
    }
    return file
  }
  const createTransfers = (peers: unknown) =>
    new SnapshotTransfers({
      clock,
      disk,
      log: silentLog,
      peers: peers as Peers,
      clusterId: CLUSTER,
      selfId: 1n,
      directory: 'snap',
      freeze: async () => {
        const snapshot = database.snapshot()
        harness.openSnapshots++
        const close = snapshot.close.bind(snapshot)
        snapshot.close = () => {
          harness.openSnapshots--
          close()
        }
        return { snapshot, metadata: METADATA }
      },
      prepareInstall: () => ({
        write: async (chunk) => {
          harness.preparedBytes += chunk.length
          harness.preparedChunks.push(Buffer.from(chunk))
        },
        discard: async () => {
          harness.preparedBytes = 0
        },
      }),
      report: (peer, isDelivered) => harness.reports.push([peer, isDelivered]),
      step: (message) => {
        harness.stepped.push(message)
        clock.soon(() => {
          harness.isInstalling = isAccepted
        })
      },
      installing: () => harness.isInstalling,
    })
  const receiver = createTransfers(undefined)
  const target = {
    clusterId: CLUSTER,
    receiveSnapshot: (header) => receiver.receive(header),
  } as PeerTarget
  const services = createPeerService(target)
  const transport = new InProcessTransport({ clock, services: () => services })
  const channel = transport.connect('any')
  const sender = createTransfers({ channel: (id: bigint) => (id === 9n ? undefined : channel) })
  return { harness, sender, receiver, channel }
}

describe('sending', () => {
  test('writes a file, passes the message to Raft and reports success', async () => {
    const { harness, sender, receiver } = await setup()
    sender.send(snapshotTo(2n))
    await harness.settle()
    expect(harness.reports).toEqual([[2n, true]])
    expect(harness.stepped.map(({ snapshot }) => snapshot)).toEqual([METADATA])
    expect(harness.openSnapshots).toBe(0)
    expect(await harness.list()).toHaveLength(1)
    expect(receiver.findReceivedFile(METADATA)).toContain('snap/')
    await receiver.onInstalled()
    expect(await harness.list()).toEqual([])
  })

  test('to an unknown peer, twice to the same peer, or to too many peers fails', async () => {
    const { harness, sender } = await setup()
    harness.writeGate = new Promise(() => {})
    for (let to = 2n; to < 2n + BigInt(SNAPSHOTS_SENDING_MAX); to++) sender.send(snapshotTo(to))
    expect(harness.reports).toEqual([])
    sender.send(snapshotTo(2n))
    sender.send(snapshotTo(8n))
    sender.send(snapshotTo(9n))
    expect(harness.reports).toEqual([
      [2n, false],
      [8n, false],
      [9n, false],
    ])
  })

  test('fails when the connection breaks, and leaves no file', async () => {
    const { harness, sender, channel } = await setup()
    let open: () => void = () => {}
    harness.writeGate = new Promise((resolve) => {
      open = resolve
    })
    sender.send(snapshotTo(2n))
    await harness.settle(20)
    expect([harness.openSnapshots, (await harness.list()).length]).toEqual([1, 1])
    expect(harness.preparedBytes).toBeGreaterThan(0)
    channel.close()
    open()
    await harness.settle()
    expect(harness.preparedBytes).toBe(0)
    expect([harness.reports, harness.openSnapshots, await harness.list()]).toEqual([
      [[2n, false]],
      0,
      [],
    ])
  })

  test('is aborted by a stop', async () => {
    const { harness, sender } = await setup()
    harness.writeGate = new Promise(() => {})
    sender.send(snapshotTo(2n))
    await harness.settle(20)
    await sender.stop()
    await harness.settle()
    expect([harness.openSnapshots, harness.reports]).toEqual([0, [[2n, false]]])
  })
})

describe('receiving', () => {
  /** Sends a snapshot header. The outcome is null while the stream is open. */
  async function offer(
    channel: Awaited<ReturnType<typeof setup>>['channel'],
    clusterId = CLUSTER,
    term = 2,
  ) {
    const stream = channel.stream(Peer.sendSnapshot)
    const offered = { stream, outcome: null as RpcError | undefined | null }
    stream.receive({
      message: () => {},
      close: (error) => {
        offered.outcome = error
      },
    })
    const message = { ...snapshotTo(2n), term, snapshot: METADATA }
    stream.send({ header: { clusterId, from: 1n, message } })
    return offered
  }

  test.each([true, false])(
    'keeps what it has prepared if Raft accepts it: %s',
    async (isAccepted) => {
      const { harness, sender, receiver } = await setup({ isAccepted })
      sender.send(snapshotTo(2n))
      await harness.settle()
      const { size } = await harness.disk.open(receiver.findReceivedFile(METADATA), 'read')
      expect(harness.preparedBytes).toBe(isAccepted ? size : 0)
    },
  )

  test('a new snapshot replaces the previous one, unless the previous one is from a later term', async () => {
    const { harness, channel } = await setup()
    const chunk = { data: new SnapshotEncoder().encodeMetadata(METADATA) }
    const first = await offer(channel)
    first.stream.send(chunk)
    await harness.settle(10)
    expect(await harness.list()).toHaveLength(1)
    const again = await offer(channel)
    again.stream.send(chunk)
    first.stream.send(chunk)
    await harness.settle(10)
    expect([first.outcome, again.outcome]).toEqual([expect.any(Error), null])
    expect(await harness.list()).toHaveLength(1)
    const old = await offer(channel, CLUSTER, 1)
    await harness.settle(10)
    expect(old.outcome?.details).toBe(etcdErrors.requestTooManyRequests.text)
    expect(again.outcome).toBeNull()
    again.stream.fail(etcdErrors.canceled.error())
    await harness.settle(10)
    expect(await harness.list()).toEqual([])
  })

  test('is refused during an install, and from another cluster', async () => {
    const { harness, channel } = await setup()
    const foreign = await offer(channel, 8n)
    await harness.settle(10)
    expect(foreign.outcome?.details).toBe(etcdErrors.clusterIDMismatch.text)
    harness.isInstalling = true
    const early = await offer(channel)
    await harness.settle(10)
    expect(early.outcome?.details).toBe(etcdErrors.requestTooManyRequests.text)
    harness.isInstalling = false
    const now = await offer(channel)
    await harness.settle(10)
    expect(now.outcome).toBeNull()
  })

  test('does not load a frame with an incorrect checksum', async () => {
    const { harness, channel } = await setup()
    const encoder = new SnapshotEncoder()
    const [first, damaged] = [
      encoder.encodeMetadata(METADATA),
      encoder.encodeRecords('kv', [['a', Buffer.from('1')]]),
    ]
    damaged[damaged.length - 1]! ^= 1
    const offered = await offer(channel)
    for (const data of [first, damaged]) offered.stream.send({ data })
    await harness.settle(10)
    expect(offered.outcome?.details).toContain('incorrect checksum')
    expect(harness.preparedChunks).toEqual([first])
  })

  test('fails if the stream is invalid, but works again for the next one', async () => {
    const { harness, channel } = await setup()
    const bad = [
      [{ data: new Uint8Array(3) }],
      [{ header: { clusterId: CLUSTER, from: 1n, message: snapshotTo(2n) } }],
      [{ header: { clusterId: CLUSTER, from: 1n } }],
    ]
    for (const chunks of bad) {
      const stream = channel.stream(Peer.sendSnapshot)
      const end = new Promise<RpcError | undefined>((close) =>
        stream.receive({ message: () => {}, close }),
      )
      for (const chunk of chunks) stream.send(chunk)
      await harness.settle(10)
      expect((await end)?.code).toBe(3)
    }
    const garbage = await offer(channel)
    garbage.stream.send({
      data: Buffer.from('this text is not a snapshot, and neither is the rest'),
    })
    garbage.stream.end()
    await harness.settle(10)
    expect(garbage.outcome).toBeInstanceOf(Error)
    const cut = await offer(channel)
    cut.stream.end()
    await harness.settle(10)
    expect(cut.outcome).toBeInstanceOf(Error)
    expect([await harness.list(), harness.stepped]).toEqual([[], []])
    const good = await offer(channel)
    await harness.settle(10)
    expect(good.outcome).toBeNull()
  })
})
