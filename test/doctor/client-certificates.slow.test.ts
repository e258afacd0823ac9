/** What `conclave doctor` sees of clients' certificates, revocation lists and slow handshakes. */

import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { expect, test } from '@jest/globals'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { OperatedFolder } from '../support/operated-folder.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { doctor } from './run-doctor.js'

/** Longer than a client waits for the status of a silent member. */
const HANDSHAKE_MS = 2_300

function ask(folder: OperatedFolder, endpoints: readonly string[]) {
  return doctor(
    endpoints,
    ...folder.toAdminFlags(),
    '--skip=backups,clocks',
    '--dial-timeout=20s',
    '--command-timeout=20s',
  )
}

test('names a service while one of its instances has a certificate near its end', async () => {
  const folder = await OperatedFolder.create()
  const endpoints = (await folder.startMember()).clientUrls
  await folder.writeService('bücher "1"')
  const holder = 'credentials/b%C3%BCcher%20%221%22'
  const startInstance = async () => {
    const client = connectPatiently({ endpoints, tls: folder.copyTls(holder), env: {} })
    cleanups.push(() => client.close())
    await expect(client.kv.get('a')).rejects.toMatchObject({ code: 'unauthenticated' })
    return client
  }
  folder.signUnrecorded(holder, [-360, 2.5])
  const forgotten = await startInstance()
  await folder.run('certs', 'renew')
  await startInstance()
  const { found, text } = await ask(folder, endpoints)
  expect(found).toEqual(['warning certificates bücher "1"'])
  expect(text).toContain('expires in 2d')
  forgotten.close()
  await waitFor('no finding', async () => (await ask(folder, endpoints)).found.length === 0)
})

test('waits for a slow handshake as long as its flags say', async () => {
  const folder = await OperatedFolder.create()
  const port = Number(new URL((await folder.startMember()).clientUrls[0]!).port)
  const proxy = createServer((socket) => {
    socket.on('error', () => {})
    setTimeout(() => pipeline(socket, connect(port, '127.0.0.1'), socket, () => {}), HANDSHAKE_MS)
  })
  cleanups.push(() => void proxy.close())
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const report = await ask(folder, [`https://127.0.0.1:${(proxy.address() as AddressInfo).port}`])
  expect(report.findings.map(({ check }) => check)).toEqual(['proxy'])
  expect(report.unchecked.sort()).toEqual(['backups', 'clocks'])
})
