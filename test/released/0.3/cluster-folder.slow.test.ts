/** Today's server and commands work with a folder that `init` and `credentials` of 0.3 wrote. */

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { applyEnvFile } from '../../../cli/members/proc/env-file.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { cleanups } from '../../support/cleanups.js'
import { connectPatiently } from '../../support/client/patient.js'
import { ProcessMember, waitFor } from '../../support/processes/process-cluster.js'
import { describeReleased } from '../released-build.js'
import { getServer, runConclave, startService, type Version } from './versions.js'

const read = (...path: string[]) => readFileSync(join(...path), 'utf8')

/** Creates the member of a folder. Only its ports and paths differ from its settings. */
async function createMember(folder: string, root: string): Promise<ProcessMember> {
  const files = join(folder, 'members/localhost')
  const ports = await findFreePorts(3)
  const text = read(files, 'conclave.env')
    .replace(/:(2379|2380|2381)$/gm, (_, port) => `:${ports[port - 2379]}`)
    .replaceAll('=/var/', `=${root}/`)
    .replaceAll('/etc/conclave', files)
  const settings = applyEnvFile(text, {})
  const args = Object.entries(settings).map(
    ([name, value]) => `${name.replace('ETCD', '-').replaceAll('_', '-').toLowerCase()}=${value}`,
  )
  const admin = (name: string) => read(folder, 'admin', `${name}.pem`)
  const member = new ProcessMember({
    name: 'localhost',
    endpoint: settings['ETCD_ADVERTISE_CLIENT_URLS']!,
    peerUrl: settings['ETCD_INITIAL_ADVERTISE_PEER_URLS']!,
    dataDir: settings['ETCD_DATA_DIR']!,
    args: [...args, '--bcrypt-cost=4'],
    tls: { ca: admin('ca'), cert: admin('cert'), key: admin('key') },
  })
  cleanups.push(() => member.end())
  return member
}

async function restart(member: ProcessMember, version: Version): Promise<void> {
  await member.end('SIGTERM')
  member.start({ server: await getServer(version) })
  await waitFor('a leader', async () => !member.isUp || Boolean((await member.status())?.leader))
  member.assertUp()
}

describeReleased('the folder of a cluster of 0.3', () => {
  test('serves through an upgrade, new credentials, a renewal and a revocation', async () => {
    const root = mkdtempSync(join(tmpdir(), 'conclave-released-'))
    cleanups.push(() => rmSync(root, { recursive: true, force: true }))
    const folder = join(root, 'cluster')
    await runConclave('0.3', 'init', '--hosts=localhost', '--for=systemd', `--dir=${folder}`)
    const member = await createMember(folder, root)
    const endpoints = [member.endpoint]
    const run = (version: Version, ...args: string[]) =>
      runConclave(version, ...args, `--dir=${folder}`, `--endpoints=${endpoints}`)
    const readVariables = (service: string) => ({
      ...applyEnvFile(read(folder, 'credentials', service, 'conclave.env'), {}),
      CONCLAVE_ENDPOINTS: member.endpoint,
    })
    await restart(member, '0.3')
    await run('0.3', 'credentials', 'orders', '--queue=mails')
    const env = readVariables('orders')
    const expectAccess = async (version: Version, queueName: string) => {
      const app = await startService(version, { endpoints }, { env })
      const queue = app.queue<number>(queueName)
      queue.consume(({ value }) => value + 1)
      expect(await app.lock('a', () => queue.run(1, { group: 'g' }))).toBe(2)
      expect(await app.once([version, queueName], () => 3, { keepMs: 60_000 })).toBe(3)
      await expect(app.client.kv.get('secret')).rejects.toMatchObject({ code: 'permission-denied' })
      await app.close()
    }

    // The role of 0.3 must be enough for today's recipes.
    await restart(member, 'today')
    await expectAccess('today', 'mails')
    await run('today', 'credentials', 'orders', '--queue=invoices')
    await run('today', 'credentials', 'billing', '--read=prices/')
    await expectAccess('0.3', 'invoices')

    const owners = ['authority', 'admin', 'members/localhost', 'credentials/orders']
    const readCertificates = () => owners.map((owner) => read(folder, owner, 'cert.pem'))
    const before = readCertificates()
    await run('today', 'certs', 'renew')
    expect(readCertificates().filter((cert) => before.includes(cert))).toEqual([])
    // The wait for the leader still uses the certificates that 0.3 has issued.
    await restart(member, 'today')
    await expectAccess('0.3', 'mails')
    await expectAccess('today', 'invoices')
    const billing = connectPatiently({ endpoints, env: readVariables('billing') })
    cleanups.push(() => billing.close())
    expect(await billing.kv.get('prices/1')).toBeNull()

    await run('today', 'credentials', 'orders', '--revoke', '--queue=mails')
    const app = await startService('0.3', { endpoints }, { env })
    await expect(app.queue('mails').enqueue(1)).rejects.toMatchObject({ code: 'permission-denied' })
  })
})
