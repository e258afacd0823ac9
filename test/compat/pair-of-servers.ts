/** Starts our server and etcd, each on its own socket and without data. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { startServer } from '../../server/index.js'
import { etcdServer, ProcessCluster } from '../support/processes/process-cluster.js'
import type { ServerPair } from './run-sequence.js'

/** A pair that runs until it is stopped. */
export interface RunningPair extends ServerPair {
  readonly addresses: { readonly ours: string; readonly etcd: string }
  stop(): Promise<void>
}

/** Starts both servers. @param storage where our server stores its data. */
export async function startPair(
  etcdBinary: string,
  storage: 'disk' | 'memory',
): Promise<RunningPair> {
  const ours = await startOurs(storage)
  const server = etcdServer(etcdBinary)
  const etcd = await ProcessCluster.start(1, { server }).catch(async (error: unknown) => {
    await ours.stop()
    throw error
  })
  const transport = new GrpcTransport()
  const channels = {
    ours: transport.connect(ours.url),
    etcd: transport.connect(etcd.endpoints[0]!),
  }
  return {
    ...channels,
    addresses: { ours: ours.url, etcd: etcd.endpoints[0]! },
    async stop() {
      channels.ours.close()
      channels.etcd.close()
      await Promise.all([ours.stop(), etcd.stop()])
    },
  }
}

async function startOurs(storage: 'disk' | 'memory') {
  const [client, peer] = await findFreePorts(2)
  const directory = await mkdtemp(join(tmpdir(), 'conclave-differential-'))
  const url = `http://127.0.0.1:${client}`
  const peerUrl = `http://127.0.0.1:${peer}`
  const server = await startServer({
    name: 'ours',
    dataDir: join(directory, 'data'),
    storage,
    enableGrpcGateway: true,
    listenClientUrls: [url],
    advertiseClientUrls: [url],
    listenPeerUrls: [peerUrl],
    initialAdvertisePeerUrls: [peerUrl],
    initialCluster: { ours: [peerUrl] },
  })
  await server.ready()
  return {
    url,
    async stop() {
      await server.stop()
      await rm(directory, { recursive: true, force: true })
    },
  }
}
