/** Warnings that members log if they should form one cluster but have created several. */

import { afterEach, expect, test } from '@jest/globals'
import { nodeClock } from '../../client/host/clock-node.js'
import { type Log, type LogFields, silentLog } from '../../client/host/log.js'
import { InProcessNetwork } from '../../server/host/network/network-inprocess.js'
import { type Server, startServer } from '../../server/start-server.js'

const urls = { a: ['http://127.0.0.1:1'], b: ['http://127.0.0.1:2'], c: ['http://127.0.0.1:3'] }
type Name = keyof typeof urls

const servers: Server[] = []
afterEach(async () => {
  await Promise.all(servers.splice(0).map((server) => server.stop()))
})

/** Collects warnings. */
class Warnings {
  readonly #seen: [message: string, fields: LogFields][] = []
  #onWarning: () => void = () => {}

  readonly log: Log = {
    ...silentLog,
    warn: (message, fields = {}) => {
      this.#seen.push([message, fields])
      this.#onWarning()
    },
    child: () => this.log,
  }

  /** Resolves with the fields of the first warning that contains this text. */
  async find(text: string): Promise<LogFields> {
    for (;;) {
      const found = this.#seen.find(([message]) => message.includes(text))
      if (found !== undefined) return found[1]
      await new Promise<void>((resolve) => {
        this.#onWarning = resolve
      })
    }
  }
}

async function start(network: InProcessNetwork, name: Name, founders: readonly Name[]) {
  const warnings = new Warnings()
  const server = await startServer({
    name,
    network,
    storage: 'memory',
    log: warnings.log,
    listenClientUrls: [],
    listenPeerUrls: urls[name],
    initialAdvertisePeerUrls: urls[name],
    initialCluster: Object.fromEntries(founders.map((founder) => [founder, urls[founder]])),
    heartbeatIntervalMs: 10,
    electionTimeoutMs: 100,
  })
  servers.push(server)
  return { server, warnings }
}

test('both sides log the peer and both cluster ids', async () => {
  const network = new InProcessNetwork(nodeClock)
  const a = await start(network, 'a', ['a'])
  const b = await start(network, 'b', ['a', 'b', 'c'])
  await start(network, 'c', ['a', 'b', 'c'])
  await b.server.ready()
  const [clusterA, clusterB] = [a.server, b.server].map(({ clusterId }) => clusterId.toString(16))
  expect(await b.warnings.find('cluster ID mismatch')).toMatchObject({
    peerUrls: urls.a[0],
    localCluster: clusterB,
    peerCluster: clusterA,
  })
  expect(await a.warnings.find('cluster ID mismatch')).toMatchObject({
    peerUrls: expect.stringMatching(/^http:\/\/127.0.0.1:[23]$/),
    localCluster: clusterA,
    peerCluster: clusterB,
  })
})

test('a member without a leader logs the reason for each peer, and the solution', async () => {
  const network = new InProcessNetwork(nodeClock)
  const a = await start(network, 'a', ['a'])
  const b = await start(network, 'b', ['a', 'b', 'c'])
  const fields = await b.warnings.find('no leader')
  expect(fields).toMatchObject({
    unreachablePeers: expect.stringContaining(`${urls.c[0]}: `),
    peersOfOtherClusters: expect.stringContaining(
      `${urls.a[0]}: etcdserver: cluster ID mismatch (cluster ${a.server.clusterId.toString(16)})`,
    ),
    remedy: expect.stringContaining('--initial-cluster-state existing'),
  })
})
