/**
 * Stops and kills of members, as a client 80 ms away sees them. The client balances over all members
 * and repeats nothing, like kube-apiserver. `STOP_ROUNDS` sets the number of stops and of kills.
 */

import { Client, credentials, Metadata } from '@grpc/grpc-js'
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { encodeBytes } from '../../client/wire/codec.js'
import { PutRequest } from '../../client/wire/generated/rpc.js'
import { KV, Watch } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { Link } from '../support/processes/link.js'
import {
  ProcessCluster,
  type ProcessMember,
  waitFor,
} from '../support/processes/process-cluster.js'
import { TcpProxy } from '../support/processes/proxy.js'

const ROUNDS = Number(process.env['STOP_ROUNDS'] ?? 4)
const DELAY = { latencyMs: 80 }
/** Ends a watch that the member has accepted. */
const CREATED = new RpcError(Status.CANCELLED, 'created')

jest.setTimeout(60_000 + ROUNDS * 30_000)

let cluster: ProcessCluster
let proxies: Map<ProcessMember, TcpProxy>

beforeEach(async () => {
  cluster = await ProcessCluster.start(3, { flags: ['--log-level=info'] })
  const link = new Link('client', 'members')
  link.addEffect({ there: DELAY, back: DELAY })
  proxies = new Map()
  for (const member of cluster.members)
    proxies.set(member, await TcpProxy.open(Number(new URL(member.endpoint).port), () => link))
})
afterEach(async () => {
  await Promise.all([...proxies.values()].map((proxy) => proxy.close()))
  await cluster.stop()
})

async function restart(member: ProcessMember): Promise<void> {
  member.start()
  await cluster.leader(true)
}

test('no write fails when a member gets SIGTERM, and each leader hands over', async () => {
  const addresses = [...proxies.values()].map(({ port }) => `127.0.0.1:${port}`)
  const put = Buffer.from(encodeBytes(PutRequest, { key: Buffer.from('k') }))
  const same = (bytes: Buffer) => bytes
  const failures: string[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const client = new Client(`ipv4:${addresses.join()}`, credentials.createInsecure(), {
      'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
      'grpc.use_local_subchannel_pool': 1,
    })
    let [sent, settled] = [0, 0]
    const writer = setInterval(() => {
      sent++
      client.makeUnaryRequest(KV.put.path, same, same, put, new Metadata(), (error) => {
        if (error) failures.push(`round ${round}: ${error.details}`)
        settled++
      })
    }, 15)
    try {
      await waitFor('writes', () => settled >= 20)
      const leader = await cluster.leader()
      const member = round % 2 === 0 ? leader : cluster.members.find((one) => one !== leader)!
      expect(await member.end('SIGTERM')).toBe(0)
      if (member === leader) await member.waitForLog('handing over leadership')
      const sentBefore = sent
      await waitFor('more writes', () => sent >= sentBefore + 20)
      clearInterval(writer)
      await waitFor('the last writes', () => settled === sent)
      await restart(member)
    } finally {
      clearInterval(writer)
      client.close()
    }
  }
  expect(failures).toEqual([])
})

test('no watch that requires a leader fails on a surviving member when the leader is killed', async () => {
  const failures: string[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const leader = await cluster.leader()
    const survivors = cluster.members.filter((member) => member !== leader)
    const channels = survivors.map((one) => new GrpcTransport().connect(proxies.get(one)!.url))
    let [opened, settled] = [0, 0]
    // Watches arrive before, during and after the election.
    const opener = setInterval(() => {
      const channel = channels[opened++ % 2]!
      const stream = channel.stream(Watch.watch, { metadata: { hasleader: 'true' } })
      stream.receive({
        message: () => stream.fail(CREATED),
        close: (error) => {
          if (error?.details !== CREATED.details) failures.push(`round ${round}: ${error?.details}`)
          settled++
        },
      })
      stream.send({ createRequest: { key: Buffer.from('k') } })
    }, 3)
    try {
      await waitFor('watches', () => settled >= 20)
      await leader.end('SIGKILL')
      await cluster.leader()
      clearInterval(opener)
      await waitFor('the last watches', () => settled === opened)
    } finally {
      clearInterval(opener)
      for (const channel of channels) channel.close()
    }
    await restart(leader)
  }
  expect(failures).toEqual([])
})
