/**
 * Runs the same tests on every kind of server that recipes support: ours with the pipeline, ours
 * with unary calls, and etcd.
 */

import { afterAll, afterEach, beforeAll, describe } from '@jest/globals'
import type { Client, ConnectOptions } from '../../../client/index.js'
import { startCluster } from '../../../server/index.js'
import { connectPatiently } from '../../support/client/patient.js'
import { IS_FULL } from '../../support/depth.js'
import {
  etcdServer,
  ProcessCluster,
  type RunningCluster,
} from '../../support/processes/process-cluster.js'
import { describeWithTools } from '../../support/skip.js'
import { findEtcd } from '../../support/tools/find-tool.js'

/** The server that a test runs on. */
export interface OnServer {
  readonly endpoints: readonly string[]
  /** Creates a client, which is closed after the test. */
  client(options?: Partial<ConnectOptions>): Client
}

async function startOurs(): Promise<RunningCluster> {
  const cluster = await startCluster({ size: 1, storage: 'memory' })
  return { endpoints: [...cluster.endpoints], stop: () => cluster.stop() }
}

/**
 * Declares the tests once for each kind of server. If etcd is not installed, its tests are replaced
 * by a single skipped one.
 */
export function onServers(tests: (server: OnServer) => void): void {
  // In a short run, etcd covers the unary calls.
  if (IS_FULL) suite('on our server, with unary calls', startOurs, 'off', tests)
  onBothServers(tests)
}

/** Like {@link onServers}, for large tables: only etcd gets unary calls. */
export function onBothServers(tests: (server: OnServer) => void): void {
  suite('on our server, with the pipeline', startOurs, 'auto', tests)
  const etcd = findEtcd()
  describeWithTools({ etcd }, 'etcd', () =>
    suite('on etcd', () => ProcessCluster.start(1, { server: etcdServer(etcd!) }), 'auto', tests),
  )
}

function suite(
  title: string,
  start: () => Promise<RunningCluster>,
  pipeline: 'auto' | 'off',
  tests: (server: OnServer) => void,
): void {
  describe(title, () => {
    let cluster: RunningCluster
    const clients: Client[] = []
    beforeAll(async () => {
      cluster = await start()
    })
    afterEach(() => {
      for (const client of clients.splice(0)) client.close()
    })
    afterAll(() => cluster?.stop())
    tests({
      get endpoints() {
        return cluster.endpoints
      },
      client(options) {
        const client = connectPatiently({ endpoints: cluster.endpoints, pipeline, ...options })
        clients.push(client)
        return client
      },
    })
  })
}
