/** The servers that benchmarks compare: ours, and etcd if it is installed. */

import { spawnSync } from 'node:child_process'
import { cpus } from 'node:os'
import {
  etcdServer,
  OUR_COMMAND,
  ProcessCluster,
  type ServerProgram,
} from '../test/support/processes/process-cluster.js'
import { findEtcd } from '../test/support/tools/find-tool.js'

/** A cluster of processes under measurement. */
export interface BenchmarkCluster {
  readonly endpoints: readonly string[]
  readonly pids: readonly number[]
  /** Client URL of the leader. */
  readonly leader: string
  stop(): Promise<void>
}

/** A server program that benchmarks can run as a cluster. */
export interface BenchmarkServer {
  readonly name: string
  readonly program: ServerProgram
  /** Starts a cluster with this number of members, and waits for a leader. */
  start(size: number): Promise<BenchmarkCluster>
}

/** Our server, as compiled in `dist`. */
export const conclave = createServer('conclave', OUR_COMMAND)

/** Our server, and etcd if it is installed. Prints versions and the number of cores to stderr. */
export function findServers(): BenchmarkServer[] {
  const etcd = findEtcdServer()
  const servers = etcd === undefined ? [conclave] : [conclave, etcd]
  process.stderr.write(
    `${servers.map(({ name }) => name).join(' and ')} on ${cpus().length} cores, Node ${process.version}` +
      `${etcd === undefined ? '; no etcd to compare with: put it on the PATH or set ETCD_BIN' : ''}\n`,
  )
  return servers
}

/** Returns etcd, if it is on the PATH or in `ETCD_BIN`. */
export function findEtcdServer(): BenchmarkServer | undefined {
  const binary = findEtcd()
  if (binary === undefined) return undefined
  const { status, stdout } = spawnSync(binary, ['--version'], { encoding: 'utf8' })
  if (status !== 0) throw new Error(`${binary} --version failed`)
  const version = /etcd Version: (\S+)/.exec(stdout)?.[1] ?? ''
  return createServer(`etcd ${version}`, etcdServer(binary))
}

function createServer(name: string, server: ServerProgram): BenchmarkServer {
  return {
    name,
    program: server,
    async start(size) {
      const cluster = await ProcessCluster.start(size, { server, flags: ['--log-level=error'] })
      const { endpoint } = await cluster.leader()
      return {
        endpoints: cluster.endpoints,
        pids: cluster.members.map(({ pid }) => pid!),
        leader: endpoint,
        stop: () => cluster.stop(),
      }
    },
  }
}
