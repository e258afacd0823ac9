/** Commands that write to a cluster's folder again keep what the operator has changed. */

import {
  chmodSync,
  chownSync,
  lchownSync,
  lstatSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { expect, test } from '@jest/globals'
import { DAY_MS } from '../../cli/cluster/setup/cluster-folder.js'
import { OperatedFolder } from '../support/operated-folder.js'
import { POSIX, testWithTools } from '../support/skip.js'

const ORDERS = 'credentials/orders'
const VARIABLES = `${ORDERS}/conclave.env`
const IS_ROOT = process.geteuid?.() === 0

test.each(['\n', '\r\n'])(
  'variables, comments and paths stay, with the line ending %j',
  async (ending) => {
    const folder = await OperatedFolder.create()
    await folder.writeService('orders', 1, '/run/credentials/orders')
    const own =
      '# mine\nPGPASSWORD=pa$5WORD\nexport A="two\nCONCLAVE_PASSWORD=lines" # it\'s\nB="a"b\n'
    folder.edit(VARIABLES, (text) =>
      (text.replace('localhost', 'proxy').replace('ca.pem', 'all.pem') + own).replaceAll(
        '\n',
        ending,
      ),
    )
    folder.edit('admin/env.sh', (text) => `${text}alias c=conclave\n`)
    const [before, script] = [folder.read(VARIABLES), folder.read('admin/env.sh')]
    await folder.run('certs', 'renew')
    await folder.writeService('orders')
    expect(folder.read(VARIABLES)).toBe(before)
    await folder.run('certs', 'revoke', 'orders', 'admin')
    expect(folder.read(VARIABLES).split(/[\da-f]{48}/)).toEqual(before.split('first'))
    expect(folder.read('admin/env.sh')).toBe(script)
    await folder.writeService('orders', 1, '/new')
    expect(folder.read(VARIABLES)).toBe(
      before.replaceAll('/run/credentials/orders', '/new').replace('all.pem', 'ca.pem'),
    )
  },
)

test('a service gets the endpoint of a new member, unless the operator has chosen its endpoints', async () => {
  const folder = await OperatedFolder.create('--hosts=a,b,c')
  for (const name of ['orders', 'near']) await folder.writeService(name)
  folder.edit('credentials/near/conclave.env', (text) => text.replace(/,.*/, ''))
  await folder.run('init', '--add=d')
  for (const name of ['orders', 'near']) await folder.writeService(name)
  expect(folder.read(VARIABLES)).toContain('https://c:2379,https://d:2379\n')
  expect(folder.read('credentials/near/conclave.env')).toContain('=https://a:2379\n')
})

test('each certificate keeps its lifetime, and a CA file its other authorities', async () => {
  const folder = await OperatedFolder.create('--hosts=a', '--days=3650')
  await folder.writeService('orders', 20)
  const other = `# next\n${(await OperatedFolder.create()).read('admin/ca.pem')}`
  folder.edit('members/a/ca.pem', (text) => other + text)
  const holders = ['admin', 'members/a', ORDERS]
  for (const command of [['renew'], ['revoke', ...holders]]) {
    await folder.run('certs', ...command)
    const certificates = holders.map((holder) => folder.readCertificate(holder))
    const lifetimes = certificates.map((one) => Date.parse(one.validTo) - Date.parse(one.validFrom))
    expect(lifetimes).toEqual([3650, 3650, 20].map((days) => days * DAY_MS + 3_600_000))
    expect(folder.read('members/a/ca.pem')).toBe(other + folder.read('authority/cert.pem'))
  }
})

test('--add-hosts adds names to one member, which later certificates keep', async () => {
  const folder = await OperatedFolder.create('--hosts=a,b,c')
  const other = folder.read('members/b/cert.pem')
  const before = folder.readCertificate('members/a').subjectAltName
  await folder.run('certs', 'renew', 'a', '--add-hosts=Store.example,a,::1,10.0.0.7,fd00::7')
  expect(folder.read('members/b/cert.pem')).toBe(other)
  await folder.run('certs', 'renew')
  await folder.run('certs', 'revoke', 'a')
  expect(folder.readCertificate('members/a').subjectAltName).toBe(
    `${before}, DNS:store.example, IP Address:10.0.0.7, IP Address:FD00:0:0:0:0:0:0:7`,
  )
  expect((await folder.attempt('certs', 'renew', 'admin', '--add-hosts=a')).stderr).toContain(
    'applies to members',
  )
})

testWithTools(POSIX, 'files keep their owner, group and mode', async () => {
  const folder = await OperatedFolder.create()
  await folder.writeService('orders')
  const paths = ['ca.pem', 'cert.pem', 'key.pem', 'conclave.env'].map((name) =>
    folder.path(`${ORDERS}/${name}`),
  )
  for (const path of paths) {
    chmodSync(path, 0o460)
    if (IS_ROOT) chownSync(path, 1234, 4321)
  }
  const readAccess = () =>
    paths.map((path) => statSync(path)).map(({ uid, gid, mode }) => [uid, gid, mode])
  const before = readAccess()
  await folder.run('certs', 'renew')
  await folder.run('certs', 'revoke', 'orders')
  await folder.writeService('orders', 1, '/new')
  expect(readAccess()).toEqual(before)
})

testWithTools(
  POSIX,
  'linked folders and files are renewed, and a broken link is named',
  async () => {
    const folder = await OperatedFolder.create()
    await folder.writeService('orders')
    const links = [ORDERS, 'members/localhost', 'admin/cert.pem'].map((name) => folder.path(name))
    for (const [i, link] of links.entries()) {
      renameSync(link, folder.path(`../${i}`))
      symlinkSync(folder.path(`../${i}`), link)
    }
    const readTargets = () =>
      ['../0/cert.pem', '../1/cert.pem', '../2'].map((name) => folder.read(name))
    const before = readTargets()
    await folder.run('certs', 'renew')
    expect(readTargets().filter((text) => before.includes(text))).toEqual([])
    expect(links.every((link) => lstatSync(link).isSymbolicLink())).toBe(true)
    rmSync(folder.path('../0'), { recursive: true })
    expect((await folder.attempt('certs', 'renew')).stderr).toContain(
      'orders is a link to a folder that does not exist',
    )
    await folder.run('certs', 'revoke', 'admin')
  },
)

testWithTools(
  { root: IS_ROOT },
  "root follows no link of a service to another user's file",
  async () => {
    const folder = await OperatedFolder.create()
    await folder.writeService('orders')
    const link = folder.path(`${ORDERS}/ca.pem`)
    writeFileSync(folder.path('notes'), 'mine')
    rmSync(link)
    symlinkSync(folder.path('notes'), link)
    lchownSync(link, 1234, 1234)
    expect((await folder.attempt('certs', 'renew')).stderr).toContain('does not own its target')
    expect(folder.read('notes')).toBe('mine')
  },
)
