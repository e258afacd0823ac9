/**
 * Members in one process with real time, disks and sockets: how they affect each other, and what
 * they leave behind.
 */

import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { MessageStream } from '../../client/host/calls/stream.js'
import { nodeClock } from '../../client/host/clock-node.js'
import { silentLog } from '../../client/host/log.js'
import type { Channel } from '../../client/host/transport.js'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { Cluster, Health, KV, Lease, Watch } from '../../client/wire/methods.js'
import type { RpcError } from '../../client/wire/status.js'
import { NodeDisk } from '../../server/host/disk/node.js'
import { findFreePorts, isPortFree } from '../../server/host/network/free-port.js'
import { InProcessNetwork } from '../../server/host/network/network-inprocess.js'
import { Member } from '../../server/member/member.js'
import { startCluster } from '../../server/start-cluster.js'
import { type Server, type ServerOptions, startServer } from '../../server/start-server.js'
import { cleanups } from '../support/cleanups.js'
import { waitFor } from '../support/processes/process-cluster.js'

let directory: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'conclave-embedded-'))
})

afterEach(async () => {
  await rm(directory, { recursive: true, force: true })
})

async function start(options: ServerOptions): Promise<Server> {
  const server = await startServer(options)
  cleanups.push(() => server.stop().catch(() => {}))
  return server
}

async function createOptions(): Promise<ServerOptions> {
  const [client, peer] = (await findFreePorts(2)).map((port) => `http://127.0.0.1:${port}`)
  return {
    name: 'a',
    dataDir: join(directory, 'a'),
    listenClientUrls: [client!],
    advertiseClientUrls: [client!],
    listenPeerUrls: [peer!],
    initialAdvertisePeerUrls: [peer!],
    initialCluster: { a: [peer!] },
  }
}

function channelTo(url: string): Channel {
  const channel = new GrpcTransport().connect(url)
  cleanups.push(() => channel.close())
  return channel
}

/** Resolves with the error with which a stream was closed. */
function end<In, Out>(stream: MessageStream<In, Out>): Promise<RpcError | undefined> {
  return new Promise((close) => stream.receive({ message: () => {}, close }))
}

/**
 * Makes syncs fail for all files that are opened from now on. @returns a function that restores
 * syncs.
 */
function breakSyncs(): () => void {
  const { open } = NodeDisk.prototype
  let broken = true
  NodeDisk.prototype.open = async function (path, mode) {
    const file = await open.call(this, path, mode)
    const sync = file.sync.bind(file)
    file.sync = () => (broken ? Promise.reject(new Error('EIO: i/o error')) : sync())
    return file
  }
  return () => {
    broken = false
    NodeDisk.prototype.open = open
  }
}

describe('a member that fails or stops', () => {
  test('releases its data directory and ports, and can be started again', async () => {
    const options = await createOptions()
    const first = await start(options)
    await first.ready()
    await first.stop()
    const restoreSyncs = breakSyncs()
    cleanups.push(restoreSyncs)
    // The failing sync causes either the start or the first write after it to fail.
    const failing = await startServer(options).catch(() => undefined)
    if (failing !== undefined) {
      await failing.failed
      await expect(failing.ready()).rejects.toThrow(/log|EIO/)
      await failing.stop()
    }
    restoreSyncs()
    const next = await start(options)
    await next.ready()
  })

  test('is not returned if it fails during the start', async () => {
    const options = await createOptions()
    const { open } = Member
    cleanups.push(() => {
      Member.open = open
    })
    Member.open = async (host, config, explicit) => {
      const member = await open.call(Member, host, config, explicit)
      host.exit(new Error('broken while opening'))
      return member
    }
    await expect(startServer(options)).rejects.toThrow(/broken while opening/)
    Member.open = open
    await (await start(options)).ready()
  })

  test('rejects ready() once it has stopped', async () => {
    const network = new InProcessNetwork(nodeClock)
    const url = (port: number) => `http://127.0.0.1:${port}`
    const server = await start({
      name: 'a',
      storage: 'memory',
      network,
      listenClientUrls: [],
      listenPeerUrls: [url(1)],
      initialAdvertisePeerUrls: [url(1)],
      initialCluster: { a: [url(1)], b: [url(2)] },
    })
    const before = server.ready()
    await server.stop()
    await expect(before).rejects.toThrow(/stopped/)
    await expect(server.ready()).rejects.toThrow(/stopped/)
  })
})

test('a server that waits for the data directory can use the ports of the previous server', async () => {
  const options = await createOptions()
  const first = await start(options)
  await first.ready()
  let second: Promise<Server> | undefined
  await new Promise<void>((onWaiting) => {
    const log = { ...silentLog, warn: () => onWaiting() }
    second = start({ ...options, log, lockWaitMs: Number.POSITIVE_INFINITY })
  })
  await first.stop()
  await (await second!).ready()
})

describe('a start on a port in use', () => {
  test('writes no data, so that a later start on another port creates the cluster', async () => {
    const options = await createOptions()
    const other = await start({ ...(await createOptions()), dataDir: join(directory, 'b') })
    const taken = [other.peerUrls[0]!]
    const initialCluster = { a: taken }
    await expect(
      startServer({
        ...options,
        listenPeerUrls: taken,
        initialAdvertisePeerUrls: taken,
        initialCluster,
      }),
    ).rejects.toMatchObject({ code: 'EADDRINUSE' })
    const clientUrls = [other.clientUrls[0]!]
    await expect(
      startServer({
        ...options,
        listenClientUrls: clientUrls,
        initialAdvertisePeerUrls: taken,
        initialCluster,
      }),
    ).rejects.toMatchObject({ code: 'EADDRINUSE' })
    const server = await start(options)
    await server.ready()
    const { members } = await server.transport.connect('any').call(Cluster.memberList, {})
    expect(members[0]!.peerURLs).toEqual(options.initialAdvertisePeerUrls)
  })

  test('writes no data for the other members', async () => {
    const port = await findStablePorts()
    const url = `http://127.0.0.1:${port + 5}`
    const other = await start({
      ...(await createOptions()),
      listenPeerUrls: [url],
      storage: 'memory',
    })
    const dataDir = join(directory, 'cluster')
    await expect(startCluster({ dataDir, port })).rejects.toMatchObject({ code: 'EADDRINUSE' })
    expect(await readdir(join(dataDir, 'm1'))).toEqual(['LOCK'])
    await other.stop()
  })
})

describe('a cluster', () => {
  test('leaves nothing running if one member cannot start', async () => {
    await writeFile(join(directory, 'm3'), 'a file in the place of a directory')
    const options = { dataDir: directory, sockets: false }
    await expect(startCluster(options)).rejects.toThrow(/file is in its place/)
    await rm(join(directory, 'm3'))
    const cluster = await startCluster(options)
    await cluster.stop()
  })

  test('is not returned if a member fails before all are ready', async () => {
    const { open } = Member
    cleanups.push(() => {
      Member.open = open
    })
    Member.open = async (host, config, explicit) => {
      const member = await open.call(Member, host, config, explicit)
      if (config.name === 'm2') queueMicrotask(() => setImmediate(() => host.exit(new Error('m2'))))
      return member
    }
    const starting = startCluster({ storage: 'memory', sockets: false })
    cleanups.push(() => starting.then((cluster) => cluster.stop()).catch(() => {}))
    await expect(starting).rejects.toThrow('m2')
  })

  test('replicates a request of the maximum size', async () => {
    const maxRequestBytes = 20 * 2 ** 20
    // The members share one event loop, which each copy of the request blocks for a while.
    const electionTimeoutMs = 5_000
    const cluster = await startCluster({ storage: 'memory', maxRequestBytes, electionTimeoutMs })
    cleanups.push(() => cluster.stop())
    const channel = cluster.members[0]!.transport.connect('any')
    const value = Buffer.alloc(maxRequestBytes - 1000)
    const key = Buffer.from('k')
    // On a busy machine, the three copies can outlast the server's time limit for a response.
    await channel
      .call(KV.put, { key, value })
      .catch((error: RpcError) => expect(error.message).toContain('request timed out'))
    for (const { transport } of cluster.members) {
      const local = transport.connect('any')
      const read = () => local.call(KV.range, { key, serializable: true, countOnly: true })
      await waitFor('the key on each member', async () => (await read()).count === 1)
    }
  })

  test('can restart a stopped member without sockets', async () => {
    const network = new InProcessNetwork(nodeClock)
    const names = ['a', 'b', 'c']
    const peer = (i: number) => `http://127.0.0.1:${10 + i}`
    const options = (i: number): ServerOptions => ({
      name: names[i]!,
      dataDir: join(directory, names[i]!),
      network,
      listenClientUrls: [`http://127.0.0.1:${20 + i}`],
      advertiseClientUrls: [`http://127.0.0.1:${20 + i}`],
      listenPeerUrls: [peer(i)],
      initialAdvertisePeerUrls: [peer(i)],
      initialCluster: Object.fromEntries(names.map((name, j) => [name, [peer(j)]])),
    })
    const servers = await Promise.all([0, 1, 2].map((i) => start(options(i))))
    await Promise.all(servers.map((server) => server.ready()))
    const at = servers.findIndex((server) => !server.isLeader)
    await servers[at]!.stop()
    const back = await start(options(at))
    const call = back.transport.connect('any').call(KV.range, { key: Buffer.from('k') })
    expect((await call).count).toBe(0)
  })
})

describe('a shutdown', () => {
  test('closes all open streams with an error and does not wait for their clients', async () => {
    const options = await createOptions()
    const server = await start(options)
    await server.ready()
    for (const channel of [channelTo(server.clientUrls[0]!), server.transport.connect('any')]) {
      await channel.call(KV.put, { key: Buffer.from('k'), value: Buffer.from('v') })
    }
    const outside = channelTo(server.clientUrls[0]!)
    const inside = server.transport.connect('any')
    const open = [outside, inside].flatMap((channel) => {
      const watch = channel.stream(Watch.watch, { metadata: { hasleader: 'true' } })
      const lease = channel.stream(Lease.leaseKeepAlive)
      const health = channel.stream(Health.watch)
      const streams = [end(watch), end(lease), end(health)]
      watch.send({ createRequest: { key: Buffer.from('k') } })
      lease.send({ ID: 1n })
      health.send({})
      return streams
    })
    await outside.call(KV.range, { key: Buffer.from('k') })
    const startedMs = performance.now()
    await server.stop()
    const reasons = await Promise.all(open)
    expect(reasons.map((reason) => reason?.details)).toEqual(
      Array(6).fill('etcdserver: server stopped'),
    )
    // The stop must not use up the grace period for clients, because no request was pending.
    expect(performance.now() - startedMs).toBeLessThan(1_900)
  })
})

/** Finds two consecutive ports below the ephemeral range, so that no other process gets them. */
async function findStablePorts(): Promise<number> {
  for (let port = 20_000 + ((process.pid * 2) % 10_000); port < 32_000; port += 2)
    if ((await isPortFree(port)) && (await isPortFree(port + 1))) return port
  throw new Error('No two consecutive free ports below 32000')
}

test('a cluster on disk can be restarted with its data and ports', async () => {
  const port = await findStablePorts()
  const dataDir = join(directory, 'cluster')
  const first = await startCluster({ size: 1, dataDir, port })
  cleanups.push(() => first.stop())
  await channelTo(first.endpoints[0]!).call(KV.put, { key: Buffer.from('k') })
  await first.stop()
  const second = await startCluster({ size: 1, dataDir, port })
  cleanups.push(() => second.stop())
  const { count } = await channelTo(second.endpoints[0]!).call(KV.range, { key: Buffer.from('k') })
  expect(count).toBe(1)
})

describe('a shutdown completes pending requests', () => {
  const puts = (channel: Channel) =>
    Promise.allSettled(
      Array.from({ length: 100 }, (_, i) => channel.call(KV.put, { key: Buffer.from(`k${i}`) })),
    )
  const failures = (results: PromiseSettledResult<unknown>[]) =>
    results.filter(({ status }) => status === 'rejected')

  test('of a single member over sockets', async () => {
    const options = await createOptions()
    const server = await start(options)
    await server.ready()
    const channel = channelTo(options.listenClientUrls![0]!)
    await channel.call(KV.put, { key: Buffer.from('warm') })
    const results = puts(channel)
    // This read follows the puts on the same connection, so its response shows that the member has
    // received them.
    await channel.call(KV.range, { key: Buffer.from('warm') })
    const [settled] = await Promise.all([results, server.stop()])
    expect(failures(settled)).toEqual([])
  })

  test('of a cluster without sockets', async () => {
    const cluster = await startCluster({ size: 3, storage: 'memory', sockets: false })
    const channels = cluster.endpoints.map((endpoint) => cluster.transport!.connect(endpoint))
    const results = Promise.all(channels.map(puts))
    await new Promise<void>((turn) => setImmediate(turn))
    const [settled] = await Promise.all([results, cluster.stop()])
    expect(settled.flatMap(failures)).toEqual([])
  })
})
