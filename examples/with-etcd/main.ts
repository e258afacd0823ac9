/**
 * Runs the application from `examples/embedded` on etcd: on the cluster at CONCLAVE_ENDPOINTS, or
 * else on a new member, if `etcd` is on the PATH or ETCD_BIN contains its path.
 */

import { connect } from 'conclave'
import { etcdServer, ProcessCluster } from '../../test/support/processes/process-cluster.js'
import { findEtcd } from '../../test/support/tools/find-tool.js'
import { runApplication } from '../application.js'

const NO_ETCD = `No etcd found. Do one of these:
  - install etcd, so that it is on the PATH (Debian: apt install etcd-server)
  - set ETCD_BIN=/path/to/etcd
  - set CONCLAVE_ENDPOINTS=http://host:2379 to use a running cluster`

async function runOn(endpoints: readonly string[]): Promise<void> {
  const client = connect({ endpoints })
  try {
    console.log(`On ${endpoints.join(', ')}`)
    await runApplication(client)
    console.log('The same program runs on conclave and on etcd.')
  } finally {
    client.close()
  }
}

async function runOnNewMember(binary: string): Promise<void> {
  const cluster = await ProcessCluster.start(1, { server: etcdServer(binary) })
  try {
    await runOn(cluster.endpoints)
  } finally {
    await cluster.stop()
  }
}

const configured = process.env['CONCLAVE_ENDPOINTS']
const binary = findEtcd()
try {
  if (configured !== undefined && configured !== '') await runOn(configured.split(','))
  else if (binary !== undefined) await runOnNewMember(binary)
  else throw Object.assign(new Error('no etcd'), { code: 'ENOENT' })
} catch (error) {
  const { code, cause } = error as { code?: unknown; cause?: { code?: unknown } }
  if (code !== 'ENOENT' && cause?.code !== 'ENOENT') throw error
  console.log(NO_ETCD)
  process.exitCode = 1
}
