/** The folder that `init` of a released version wrote, and its one member. */

import { dirname } from 'node:path'
import { applyEnvFile } from '../../../cli/members/proc/env-file.js'
import type { Coordinator } from '../../../recipes/index.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { cleanups } from '../../support/cleanups.js'
import { OperatedFolder } from '../../support/operated-folder.js'
import { ProcessMember, waitFor } from '../../support/processes/process-cluster.js'
import { getServer, runConclave, startService, type Version } from '../versions.js'
import { LONGEST_DAYS, loadStored, type Writer } from './stored-data.js'

/** Runs the member, the commands and the services of a folder, each in any version. */
export class FolderCluster {
  private constructor(
    readonly folder: OperatedFolder,
    readonly member: ProcessMember,
  ) {}

  /**
   * Like {@link loadStored}, for a folder from `init` and the data of its member, which ends after
   * `write`. The returned cluster is not running.
   */
  static async load<T>(
    writer: Writer,
    name: string,
    write: (version: Version, cluster: FolderCluster) => Promise<T>,
  ): Promise<{ cluster: FolderCluster; written: T }> {
    const { directory, written } = await loadStored(writer, name, async (version, at) => {
      const flags = ['--hosts=localhost', '--for=systemd', `--dir=${at}/cluster`, LONGEST_DAYS]
      await runConclave(version, 'init', ...flags)
      const cluster = await FolderCluster.#open(at)
      await cluster.restart(version)
      return write(version, cluster).finally(() => cluster.member.end('SIGTERM'))
    })
    return { cluster: await FolderCluster.#open(directory), written }
  }

  static async #open(directory: string): Promise<FolderCluster> {
    const folder = new OperatedFolder(`${directory}/cluster`)
    return new FolderCluster(folder, await createMember(folder))
  }

  /** Restarts the member. The wait for it uses the administrator's first certificate. */
  async restart(version: Version, flags: readonly string[] = []): Promise<void> {
    const { member } = this
    await member.end('SIGTERM')
    member.start({ server: await getServer(version), flags })
    await waitFor('a leader', async () => !member.isUp || Boolean((await member.status())?.leader))
    member.assertUp()
  }

  /** Runs a command that takes the folder and connects to the cluster. */
  run(version: Version, ...args: string[]): Promise<void> {
    const { folder, member } = this
    return runConclave(version, ...args, `--dir=${folder.dir}`, `--endpoints=${member.endpoint}`)
  }

  /** Returns the variables that `credentials` wrote for a service. */
  readVariables(service: string): NodeJS.ProcessEnv {
    const text = this.folder.read(`credentials/${service}/conclave.env`)
    return { ...applyEnvFile(text, {}), CONCLAVE_ENDPOINTS: this.member.endpoint }
  }

  /** Starts an instance of the service `orders`, with its credentials. */
  startService(version: Version): Promise<Coordinator> {
    const env = this.readVariables('orders')
    return startService(version, { endpoints: [this.member.endpoint] }, { env })
  }
}

/** Only the member's ports and paths differ from its settings. */
async function createMember(folder: OperatedFolder): Promise<ProcessMember> {
  const ports = await findFreePorts(3)
  const text = folder
    .read('members/localhost/conclave.env')
    .replace(/:(2379|2380|2381)$/gm, (_, port) => `:${ports[port - 2379]}`)
    .replaceAll('=/var/', `=${dirname(folder.dir)}/`)
    .replaceAll('/etc/conclave', folder.path('members/localhost'))
  const settings = applyEnvFile(text, {})
  const args = Object.entries(settings).map(
    ([name, value]) => `${name.replace('ETCD', '-').replaceAll('_', '-').toLowerCase()}=${value}`,
  )
  const member = new ProcessMember({
    name: 'localhost',
    endpoint: settings['ETCD_ADVERTISE_CLIENT_URLS']!,
    peerUrl: settings['ETCD_INITIAL_ADVERTISE_PEER_URLS']!,
    dataDir: settings['ETCD_DATA_DIR']!,
    args: [...args, '--bcrypt-cost=4'],
    tls: folder.copyTls('admin'),
  })
  cleanups.push(() => member.end())
  return member
}
