/**
 * Members with very different limits: all of them store, replay and send whatever one of them
 * accepts.
 */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Channel } from '../../client/host/transport.js'
import { encodeBytes } from '../../client/wire/codec.js'
import { PipelineCall } from '../../client/wire/generated/pipeline.js'
import { RequestOp } from '../../client/wire/generated/rpc.js'
import { Cluster, KV, Lease, Maintenance } from '../../client/wire/methods.js'
import { REQUEST_BYTES_LIMIT } from '../../server/config/limits.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { type Server, type ServerOptions, startServer } from '../../server/start-server.js'
import { RawPipeline } from './raw-pipeline.js'

const MiB = 2 ** 20

/** The highest limits, the defaults, and the lowest limits. */
const SETTINGS: readonly ServerOptions[] = [
  {
    maxRequestBytes: REQUEST_BYTES_LIMIT,
    maxTxnOps: 100_000,
    quotaBackendBytes: -1,
    snapshotCount: 1_000_000,
    maxLearners: 9,
    electionTimeoutMs: 5_000,
    heartbeatIntervalMs: 100,
  },
  {},
  {
    maxRequestBytes: 1,
    maxTxnOps: 1,
    snapshotCount: 1,
    snapshotCatchupEntries: 0,
    maxLearners: 1,
    electionTimeoutMs: 20_000,
    heartbeatIntervalMs: 500,
  },
]

let directory: string
let servers: Server[]
let start: (i: number) => Promise<Server>

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'settings-'))
  const ports = await findFreePorts(SETTINGS.length)
  const peer = (i: number) => `http://127.0.0.1:${ports[i]}`
  const initialCluster = Object.fromEntries(SETTINGS.map((_, i) => [`m${i}`, [peer(i)]]))
  start = (i) =>
    startServer({
      ...SETTINGS[i],
      name: `m${i}`,
      dataDir: join(directory, `m${i}`),
      listenClientUrls: [],
      listenPeerUrls: [peer(i)],
      initialAdvertisePeerUrls: [peer(i)],
      initialCluster,
    })
  servers = await Promise.all(SETTINGS.map((_, i) => start(i)))
  await Promise.all(servers.map((server) => server.ready()))
})

afterEach(async () => {
  await Promise.all(servers.map((server) => server.stop()))
  rmSync(directory, { recursive: true, force: true })
})

const channelTo = (i: number): Channel => servers[i]!.transport.connect('any')

async function makeLeader(i: number): Promise<void> {
  const from = servers.findIndex((server) => server.isLeader)
  if (from === i) return
  await channelTo(from).call(Maintenance.moveLeader, { targetID: servers[i]!.memberId })
}

/**
 * Writes what only the first member accepts: a large value, many operations, a short lease, a
 * pipeline call.
 */
async function writeExtremes(prefix: string, bytes: number): Promise<void> {
  const channel = channelTo(0)
  const key = (name: string) => Buffer.from(`${prefix}/${name}`)
  await channel.call(KV.put, { key: key('large'), value: Buffer.alloc(bytes, prefix) })
  const success = Array.from({ length: 3_000 }, (_, i) =>
    RequestOp.create({ requestPut: { key: key(`op/${i}`) } }),
  )
  await channel.call(KV.txn, { success })
  const { ID } = await channel.call(Lease.leaseGrant, { TTL: 1 })
  const stream = new RawPipeline(channel, ID)
  const put = { sequence: 1, put: { key: key('pipeline'), value: Buffer.alloc(bytes / 2, prefix) } }
  const answered = new Promise<void>((resolve, reject) => {
    const poll = setInterval(() => {
      if (stream.answers.length === 0 && stream.closed === undefined) return
      clearInterval(poll)
      if (stream.summaries.join() === 'put') resolve()
      else reject(new Error(stream.summaries.join() || String(stream.closed?.error)))
    }, 10)
  })
  stream.stream.send({ calls: [encodeBytes(PipelineCall, put)] })
  await answered
  stream.stream.end()
}

/** Returns the distinct hashes of all members: a single one if their histories are equal. */
async function hashes(revision: number): Promise<Set<number>> {
  const found = servers.map(async (_, i) => {
    const channel = channelTo(i)
    // A linearizable read, which waits until this member has applied all earlier writes.
    await channel.call(KV.range, { key: Buffer.from('k') })
    return (await channel.call(Maintenance.hashKV, { revision })).hash
  })
  return new Set(await Promise.all(found))
}

test('every leader replicates what the most permissive member accepts, and all members have it after a restart', async () => {
  for (const leader of SETTINGS.keys()) {
    await makeLeader(leader)
    // Every value exceeds the limits of the strictest member. The last one also exceeds every fixed
    // limit of the transport.
    await writeExtremes(`leader${leader}`, leader === 2 ? 17 * MiB : 1 * MiB)
  }
  const { members } = await channelTo(0).call(Cluster.memberList, {})
  expect(members.map(({ name }) => name).sort()).toEqual(['m0', 'm1', 'm2'])
  const { header } = await channelTo(0).call(KV.range, { key: Buffer.from('k') })
  // The first member leads while the others restart one at a time and replay their logs.
  await makeLeader(0)
  for (const i of [2, 1]) {
    await servers[i]!.stop()
    servers[i] = await start(i)
    await servers[i]!.ready()
  }
  expect((await hashes(header!.revision)).size).toBe(1)
}, 120_000)
