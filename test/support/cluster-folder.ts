/** Creates the folder of a secured cluster for a test, and starts members with its certificates. */

import { mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { applyEnvFile } from '../../cli/members/proc/env-file.js'
import { ProcessCluster } from './processes/process-cluster.js'
import { runInProcess } from './tools/own-command.js'

/** Returns a path in a new folder, which is removed at the end of the run. */
export function createFolderPath(): string {
  return join(mkdtempSync(join(process.env['TEST_RUN_DIR']!, 'init-')), 'cluster')
}

/** Runs `conclave init`, and returns the folder. @throws if the command fails. */
export async function initCluster(...flags: string[]): Promise<string> {
  const folder = createFolderPath()
  const { code, stderr } = await runInProcess(['init', `--dir=${folder}`, ...flags])
  if (code !== 0) throw new Error(stderr)
  return folder
}

/** Running members, the administrator's TLS options, and the variables of each user. */
export type SecuredCluster = Awaited<ReturnType<typeof startSecuredCluster>>

/** Starts members on loopback. @param commands such as `credentials billing`. */
export async function startSecuredCluster(size: number, commands: readonly string[]) {
  const directory = await initCluster('--hosts=localhost', '--for=systemd')
  const read = (name: string) => readFileSync(join(directory, 'admin', name))
  const tls = { ca: read('ca.pem'), cert: read('cert.pem'), key: read('key.pem') }
  const member = join(directory, 'members', 'localhost')
  const files = [`--cert-file=${member}/cert.pem`, `--key-file=${member}/key.pem`]
  const trust = ['--client-cert-auth', `--trusted-ca-file=${member}/ca.pem`]
  const flags = ['--bcrypt-cost=4', '--initial-cluster-auth', '--isolate-users', ...files, ...trust]
  const cluster = await ProcessCluster.start(size, { tls, flags })
  const { endpoints } = cluster
  for (const line of commands) {
    const args = [...line.split(' '), `--dir=${directory}`, `--endpoints=${endpoints}`]
    const { code, stderr } = await runInProcess(args)
    if (code === 0) continue
    await cluster.stop()
    throw new Error(stderr)
  }
  const toVariables = (user: string): NodeJS.ProcessEnv => {
    const text = readFileSync(join(directory, 'credentials', user, 'conclave.env'), 'utf8')
    return { ...applyEnvFile(text, {}), CONCLAVE_ENDPOINTS: endpoints.join() }
  }
  return { cluster, tls, toVariables }
}
