/** Fixture: a temporary directory with real servers of both kinds, and their tools. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from '@jest/globals'
import { type Client, type ConnectOptions, connect } from '../../../client/index.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { startServer } from '../../../server/start-server.js'
import { etcdServer, ProcessMember, waitFor } from '../../support/processes/process-cluster.js'
import type { CommandResult } from '../../support/tools/command-run.js'
import { runInProcess } from '../../support/tools/own-command.js'

/** The directory and the URLs of a member. */
export interface MemberSetup {
  readonly dataDir: string
  readonly endpoint: string
  readonly peerUrl: string
  /** Flags that a restore and a server both accept. */
  readonly flags: readonly string[]
}

/** Runs the `conclave` command in this process. */
export const conclave = (...args: string[]): Promise<CommandResult> => runInProcess(args)

/** Asserts that a command succeeds, and returns its standard output. */
export async function succeed(command: Promise<CommandResult>): Promise<string> {
  const { code, stdout, stderr } = await command
  expect(code === 0 ? '' : `exit code ${code}: ${stderr}`).toBe('')
  return stdout
}

/** Owns files, servers and clients until {@link Workspace.close}. */
export class Workspace {
  readonly #directory = mkdtempSync(join(tmpdir(), 'conclave-backup-'))
  readonly #cleanups: (() => unknown)[] = []
  #members = 0

  path(name: string): string {
    return join(this.#directory, name)
  }

  /** Chooses a new directory and free ports for the only member of a cluster. */
  async planMember(): Promise<MemberSetup> {
    const urls = (await findFreePorts(2)).map((port) => `http://127.0.0.1:${port}`)
    const [endpoint, peerUrl] = urls as [string, string]
    const dataDir = this.path(`data-${++this.#members}`)
    const flags = [
      '--name=m',
      `--data-dir=${dataDir}`,
      `--initial-cluster=m=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
    ]
    return { dataDir, endpoint, peerUrl, flags }
  }

  async startConclave({ dataDir, endpoint, peerUrl }: MemberSetup, walDir?: string) {
    const server = await startServer({
      name: 'm',
      dataDir,
      walDir,
      bcryptCost: 4,
      listenClientUrls: [endpoint],
      advertiseClientUrls: [endpoint],
      listenPeerUrls: [peerUrl],
      initialAdvertisePeerUrls: [peerUrl],
    })
    this.#cleanups.push(() => server.stop())
    await server.ready()
    return server
  }

  async startEtcd(program: string, setup: MemberSetup): Promise<ProcessMember> {
    const args = [
      ...setup.flags,
      `--listen-client-urls=${setup.endpoint}`,
      `--advertise-client-urls=${setup.endpoint}`,
      `--listen-peer-urls=${setup.peerUrl}`,
      '--bcrypt-cost=4',
    ]
    const member = new ProcessMember({ ...setup, name: 'm', args, server: etcdServer(program) })
    this.#cleanups.push(() => member.end())
    member.start()
    await waitFor('etcd to serve clients', () => {
      member.assertUp()
      return member.stderr.includes('serving client traffic')
    })
    return member
  }

  connect({ endpoint }: MemberSetup, auth?: ConnectOptions['auth']): Client {
    const client = connect({
      endpoints: [endpoint],
      auth,
      env: {},
      pipeline: 'off',
      timeoutMs: 30_000,
    })
    this.#cleanups.push(() => client.close())
    return client
  }

  async close(): Promise<void> {
    for (const cleanup of this.#cleanups.reverse()) await cleanup()
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
