/**
 * Watches through etcd's grpc-proxy, which chooses their ids and responds to create requests in any
 * order.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { connectPatiently } from '../support/client/patient.js'
import { takeEvents } from '../support/outcome.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { etcdServer, ProcessCluster } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'

const etcd = findEtcd()

describeWithTools({ etcd }, 'through a grpc-proxy', () => {
  let [cluster, proxy] = [
    undefined as ProcessCluster | undefined,
    undefined as ChildProcess | undefined,
  ]
  let client: Client

  beforeAll(async () => {
    cluster = await ProcessCluster.start(1, { server: etcdServer(etcd!) })
    const [port] = await findFreePorts(1)
    const address = `127.0.0.1:${port}`
    const flags = [`--endpoints=${cluster.endpoints[0]}`, `--listen-addr=${address}`]
    proxy = spawn(etcd!, ['grpc-proxy', 'start', ...flags], { stdio: 'ignore' })
    endWithParent(proxy)
    client = connectPatiently({ endpoints: [`http://${address}`] })
    await client.ready()
  })

  afterAll(async () => {
    client?.close()
    if (proxy?.kill()) await once(proxy, 'exit')
    await cluster?.stop()
  })

  test('every watch gets its own events, and closing one does not close the others', async () => {
    const keys = Array.from({ length: 200 }, (_, i) => `k/${i}`)
    const { revision } = await client.kv.put('k/0', 'before')
    const watchers = keys.map((key, i) =>
      client.watch(key, i % 3 === 0 ? { startRevision: revision + 1 } : {}),
    )
    // Close some watchers before the proxy has responded to their create requests, and some after
    // that.
    for (const i of [1, 50]) watchers[i]!.close()
    await Promise.all(watchers.filter(({ closed }) => !closed).map(({ created }) => created))
    for (const i of [2, 60]) watchers[i]!.close()
    await Promise.all(keys.map((key) => client.kv.put(key, key)))
    const open = keys.filter((_, i) => !watchers[i]!.closed)
    const reported = watchers
      .filter(({ closed }) => !closed)
      .map((watcher) => takeEvents(watcher, 1))
    expect((await Promise.all(reported)).map(([event]) => event?.kv.text())).toEqual(open)
  })
})
