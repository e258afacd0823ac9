/** Resolves the files of `conclave init --for compose` with Compose, and runs them as processes. */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from '@jest/globals'
import { CONCLAVE_VERSION } from '../../server/config/version.js'
import { initCluster } from '../support/cluster-folder.js'
import { LocalMachine } from '../support/deploy/local-machine.js'
import { COMMAND, waitFor } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import { run } from '../support/tools/command-run.js'
import { findCommand } from '../support/tools/find-tool.js'

const HOSTS = ['a', 'b', 'c']
const compose = findCommand('docker-compose', 'DOCKER_COMPOSE_BIN')
const init = (...flags: string[]) => initCluster(`--hosts=${HOSTS}`, '--for=compose', ...flags)

let machines: LocalMachine[] = []
afterAll(() => Promise.all(machines.map((machine) => machine.remove())))

async function readService(folder: string, host: string) {
  const file = join(folder, 'members', host, 'compose.yaml')
  const { code, stdout, stderr } = await run(compose, [
    '--file',
    file,
    'config',
    '--format',
    'json',
  ])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return JSON.parse(stdout).services.conclave
}

describeWithTools({ 'docker-compose': compose.program }, 'conclave init --for compose', () => {
  test('pulls an image only if --image names one', async () => {
    const local = await readService(await init(), 'a')
    expect(local).toMatchObject({ image: `conclave:${CONCLAVE_VERSION}`, pull_policy: 'never' })
    const named = await readService(await init('--image=example.com/c:1'), 'a')
    expect([named.image, named.pull_policy]).toEqual(['example.com/c:1', undefined])
  })

  test('forms a healthy cluster on the network of its hosts, with its files in its volumes', async () => {
    const folder = await init()
    machines = await LocalMachine.create(...HOSTS)
    for (const [i, machine] of machines.entries()) {
      const { environment, volumes, network_mode } = await readService(folder, HOSTS[i]!)
      expect(network_mode).toBe('host')
      const isMounted = (path: string) =>
        volumes.some(({ target }: { target: string }) => path.startsWith(target))
      const paths = Object.values<string>(environment).filter((value) => value.startsWith('/'))
      expect(paths.filter((path) => !isMounted(path))).toEqual([])
      for (const name of ['ca.pem', 'cert.pem', 'key.pem', 'crl.pem'])
        machine.writeFiles('/etc/conclave', {
          [name]: readFileSync(join(folder, 'members', HOSTS[i]!, name)),
        })
      machine.clusterFolder = folder
      machine.start(['node', COMMAND, 'server'], environment)
    }
    for (const machine of machines) {
      await machine.waitUntilReady()
      expect(await machine.withClient(({ auth }) => auth.status())).toMatchObject({ enabled: true })
      const listFiles = () =>
        readdirSync(machine.map('/var/backups/conclave'), { recursive: true, encoding: 'utf8' })
      await waitFor('a backup', () => listFiles().some((name) => name.endsWith('.db')))
    }
    const { environment } = await readService(folder, 'a')
    const check = machines[0]!.command(['node', 'deploy/docker/health-check.mjs'], environment)
    expect(await run(check, [])).toMatchObject({ code: 0 })
  })
})
