/** Stand-ins for ssh, systemd and Docker Compose. */

import { mkdirSync, readFileSync } from 'node:fs'
import { toCommandLine } from '../../../cli/cluster/deploy/shell.js'
import { applyEnvFile } from '../../../cli/members/proc/env-file.js'
import type { Variables } from './local-machine.js'
import { StandInCluster, type StandInHost } from './stand-in-cluster.js'

/** Returns the hosts of a folder for systemd or Compose. No member runs yet. */
export async function createMachines(folder: string): Promise<StandInCluster> {
  const cluster = await StandInCluster.create(folder)
  const start = async (host: StandInHost, waits: boolean) => {
    if (host.isStuck) return
    const text = readFileSync(host.mapPaths('/etc/conclave/conclave.env'), 'utf8')
    await host.start(applyEnvFile(text, {}) as Variables)
    if (waits) await cluster.waitUntilReady(host)
  }
  for (const host of cluster.hosts)
    mkdirSync(host.mapPaths('/etc/systemd/system'), { recursive: true })
  cluster.addProgram('ssh', ([, id, line]) => {
    // The scripts get the host's paths and the test's user as they arrive.
    const script = `s,/(etc|var/lib|var/backups)/(conclave|systemd),${cluster.find(id!).machine.root}&,g
      s,^owner=.*,owner=${process.getuid!()},; s,-x /usr/local/bin/conclave,x,`
    const adapt = `${toCommandLine('sed', '-Ei', script)} "$copy"/*.sh`
    const adapted = line!.replace('-xmf - ', (unpack) => `${unpack}&& ${adapt} `)
    return cluster.runOn(cluster.find(id!), adapted, line)
  })
  cluster.addScript('id', 'echo 0')
  cluster.addScript('journalctl', '')
  cluster.addScript('runuser', 'shift 3; exec "$@"')
  cluster.addProgram('systemctl', async ([verb, flag], host) => {
    if (verb === 'start') await start(host, flag !== '--no-block')
    if (verb === 'stop') await host.stop()
    return verb === 'is-active' && !host.server && !host.isStuck ? 'exit 3' : ''
  })
  cluster.addProgram('docker', async ([, , , verb, ...args], host) => {
    if (verb === 'down' || args.includes('--force-recreate')) await host.stop()
    if (verb === 'up') await start(host, args.includes('--wait'))
    const command = args.slice(args.indexOf('conclave') + 1)
    if (verb === 'run') return toCommandLine('sh', ...command)
    if (verb === 'exec') return `IN_CONTAINER=${host.starts} ${toCommandLine(...command)}`
    return verb === 'ps' && (host.server || host.isStuck) ? "echo 'Up (healthy)'" : ''
  })
  return cluster
}
