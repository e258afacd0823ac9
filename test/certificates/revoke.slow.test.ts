/** `conclave certs revoke`, with members that read their files from the cluster's folder. */

import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'
import { OperatedFolder } from '../support/operated-folder.js'
import { testWithTools } from '../support/skip.js'
import { runOpenssl } from '../support/tools/certificates.js'
import { findTool } from '../support/tools/find-tool.js'
import { isServed, openConnection } from '../support/tools/is-served.js'

const MEMBER = 'members/localhost'
const openssl = findTool('openssl', 'OPENSSL_BIN')

type Tls = ReturnType<OperatedFolder['copyTls']>

const listServed = (url: string, copies: readonly Tls[]) =>
  Promise.all(copies.map((tls) => isServed(url, tls)))

test.each([
  ['admin', 'clientUrls'],
  ['credentials/orders', 'clientUrls'],
  [MEMBER, 'clientUrls'],
  [MEMBER, 'peerUrls'],
] as const)(
  'locks out every certificate of %s on the %s, also on open connections',
  async (holder, urls) => {
    const folder = await OperatedFolder.create()
    for (const name of ['orders', 'other']) await folder.writeService(name)
    const copies = [1, 2].map(() => {
      folder.signUnrecorded(holder)
      return folder.copyTls(holder)
    })
    rmSync(folder.path('authority/issued.txt'))
    const server = await folder.startMember()
    const url = server[urls][0]!
    const [old, other] = [
      await openConnection(url, copies[0]!),
      await openConnection(server.clientUrls[0]!, folder.copyTls('credentials/other')),
    ]
    expect(old.isServed).toBe(true)
    await folder.run('certs', 'revoke', holder)
    await old.closed
    await folder.run('certs', 'renew')
    expect(await listServed(url, [...copies, folder.copyTls(holder)])).toEqual([false, false, true])
    expect(other.session.destroyed).toBe(false)
  },
)

test('finds the key of a deleted subfolder, of a copied one, and of a file', async () => {
  const folder = await OperatedFolder.create()
  const names = ['deleted', 'copied', 'filed']
  for (const name of names) await folder.writeService(name)
  const copies = names.map((name) => folder.copyTls(`credentials/${name}`))
  rmSync(folder.path('credentials/deleted'), { recursive: true })
  cpSync(folder.path('credentials/copied'), folder.path('credentials/copy'), { recursive: true })
  await folder.run(
    'certs',
    'revoke',
    'deleted',
    folder.path('credentials/copied/'),
    folder.path('credentials/filed/cert.pem'),
  )
  const url = (await folder.startMember()).clientUrls[0]!
  expect(await listServed(url, copies)).toEqual([false, false, false])
  const replaced = ['copied', 'copy', 'filed'].map((name) => folder.copyTls(`credentials/${name}`))
  expect(await listServed(url, replaced)).toEqual([true, true, true])
})

test('loses no revocation to a concurrent command or a deleted list', async () => {
  const folder = await OperatedFolder.create()
  const holders = ['credentials/a', 'credentials/b', 'admin']
  for (const name of ['a', 'b']) await folder.writeService(name)
  const copies = holders.map((holder) => folder.copyTls(holder))
  await Promise.all(['a', 'b'].map((name) => folder.run('certs', 'revoke', name)))
  rmSync(folder.path('authority/crl.pem'))
  await folder.run('certs', 'revoke', 'admin')
  expect(await listServed((await folder.startMember()).clientUrls[0]!, copies)).toEqual([
    false,
    false,
    false,
  ])
})

test('renewal refuses a revoked key that has come back from a copy', async () => {
  const folder = await OperatedFolder.create()
  folder.signUnrecorded('admin')
  cpSync(folder.path('admin'), folder.path('../copy'), { recursive: true })
  folder.signUnrecorded('admin')
  await folder.run('certs', 'revoke', 'admin')
  cpSync(folder.path('../copy'), folder.path('admin'), { recursive: true })
  expect(await folder.attempt('certs', 'renew')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('is revoked'),
  })
  expect(folder.read('admin/cert.pem')).toBe(folder.read('../copy/cert.pem'))
})

test('changes no key after a wrong argument, or if it would drop the entries of a list', async () => {
  const folder = await OperatedFolder.create()
  await folder.writeService('localhost')
  const before = folder.copyTls('admin')
  const expectRefusal = async (words: string[], message: string) => {
    const { code, stderr } = await folder.attempt('certs', 'revoke', ...words)
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining(message)])
    expect(folder.copyTls('admin')).toEqual(before)
  }
  await expectRefusal([], 'needs the holder')
  for (const word of ['', 'authority', 'members'])
    await expectRefusal(['admin', word], 'has no key named')
  await expectRefusal(['localhost'], 'more than one meaning')
  await expectRefusal([folder.path('admin/ca.pem')], 'is not a certificate that the authority')
  folder.edit(`${MEMBER}/conclave.env`, (text) => `${text}ETCD_PEER_CRL_FILE="/etc/own.crl"\n`)
  await expectRefusal(['admin'], '/etc/own.crl, which is not in the folder')
  writeFileSync(folder.path('authority/crl.pem'), '')
  await expectRefusal(['admin'], 'not a complete revocation list')
})

testWithTools({ openssl }, 'OpenSSL accepts the list and the new certificate', async () => {
  const folder = await OperatedFolder.create()
  cpSync(folder.path(`${MEMBER}/cert.pem`), folder.path('old.pem'))
  await folder.run('certs', 'revoke', MEMBER)
  const files = [
    '-CAfile',
    folder.path('admin/ca.pem'),
    '-CRLfile',
    folder.path(`${MEMBER}/crl.pem`),
  ]
  const verify = (name: string) =>
    runOpenssl(openssl!, ['verify', '-x509_strict', '-crl_check', ...files, folder.path(name)])
  verify(`${MEMBER}/cert.pem`)
  expect(() => verify('old.pem')).toThrow(/revoked/)
})

test('a member that is added later gets the list', async () => {
  const folder = await OperatedFolder.create('--hosts=a')
  const old = folder.copyTls('members/a')
  rmSync(folder.path('members/a'), { recursive: true })
  await folder.run('certs', 'revoke', 'a')
  await folder.run('init', '--add=localhost')
  const { peerUrls } = await folder.startMember({ initialClusterState: 'new' })
  expect(await listServed(peerUrls[0]!, [old, folder.copyTls(MEMBER)])).toEqual([false, true])
})
