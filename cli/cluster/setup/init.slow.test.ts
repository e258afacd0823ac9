/** `conclave init` and `certs renew`: what they write, refuse, and leave alone. */

import { X509Certificate } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from '@jest/globals'
import { resolveConfig } from '../../../server/config/config.js'
import { createFolderPath, initCluster } from '../../../test/support/cluster-folder.js'
import { POSIX, testWithTools } from '../../../test/support/skip.js'
import { runInProcess } from '../../../test/support/tools/own-command.js'
import { applyEnvFile } from '../../members/proc/env-file.js'
import { parseServerCommand } from '../../members/server/server-options.js'
import { DAY_MS } from './cluster-folder.js'

const SYSTEMD = ['--hosts=a,b,c', '--for=systemd']

const listPaths = (folder: string) =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) =>
    path.replaceAll('\\', '/'),
  )
const read = (folder: string, path: string) => readFileSync(join(folder, path), 'utf8')
const readAll = (folder: string) =>
  Object.fromEntries(
    listPaths(folder).flatMap((path) =>
      statSync(join(folder, path)).isFile() ? [[path, read(folder, path)]] : [],
    ),
  )
const readCertificate = (folder: string, subfolder: string) =>
  new X509Certificate(read(folder, `${subfolder}/cert.pem`))

function readConfig(folder: string, member: string) {
  const { options, warnings } = parseServerCommand(
    [],
    applyEnvFile(read(folder, `members/${member}/conclave.env`), {}),
  )
  expect(warnings).toEqual([])
  return resolveConfig(options)
}

test('each member gets its own key, and settings that name all members', async () => {
  const folder = await initCluster(
    '--hosts= A.example.com,10.0.0.2',
    '--hosts=[FD00:0::3],',
    '--for=systemd',
  )
  const names = ['10.0.0.2', 'a.example.com', 'ip-fd00--3']
  expect(readdirSync(join(folder, 'members')).sort()).toEqual(names)
  for (const name of names) {
    const config = readConfig(folder, name)
    expect(config).toMatchObject({
      name,
      initialClusterAuth: true,
      listenPeerUrls: ['https://[::]:2380'],
    })
    expect(Object.keys(config.initialCluster).sort()).toEqual(names)
    expect(config.initialCluster[name]).toEqual(config.initialAdvertisePeerUrls)
    expect([config.maxHistoryBytes > 0, config.backupDir !== '']).toEqual([true, true])
  }
  expect(readCertificate(folder, 'members/ip-fd00--3').checkIP('fd00::3')).toBeDefined()
  expect(readCertificate(folder, 'members/a.example.com').checkIP('10.0.0.2')).toBeUndefined()
  const keys = Object.values(readAll(folder)).filter((text) => text.includes('PRIVATE KEY'))
  expect([keys.length, new Set(keys).size]).toEqual([5, 5])
})

test('a member on localhost is not reachable from other machines', async () => {
  const config = readConfig(await initCluster('--hosts=localhost', '--for=compose'), 'localhost')
  expect([...config.listenClientUrls, ...config.listenPeerUrls]).toEqual([
    'https://localhost:2379',
    'https://localhost:2380',
  ])
})

testWithTools(POSIX, 'only the owner can read the files', async () => {
  const folder = await initCluster(...SYSTEMD)
  await runInProcess(['certs', 'renew', `--dir=${folder}`])
  expect(
    ['.', ...listPaths(folder)].filter((path) => statSync(join(folder, path)).mode & 0o077),
  ).toEqual([])
})

test.each([
  ...[
    'a_b',
    '-a',
    'a-',
    'a..b',
    'a.',
    'a b',
    '$(id)',
    'a;b',
    "a'",
    'a\nb',
    'bücher',
    '*.a',
    'a'.repeat(64),
  ].map((host) => [[`--hosts=${host},b,c`], 'a name has parts']),
  ...['https://a', 'a:2379', 'me@a', '../a', '[a]:1'].map((host) => [
    [`--hosts=${host}`],
    'only the name or address',
  ]),
  ...['10.0.0.256', '10.1', '7', '0x7f', '010.0.0.1'].map((host) => [
    [`--hosts=${host}`],
    'not a valid IP address',
  ]),
  ...['0.0.0.0', '::', 'fe80::1%eth0', 'localhost,b,c', '127.0.0.1,127.0.0.2,127.0.0.3'].map(
    (hosts) => [[`--hosts=${hosts}`], 'other machines cannot connect'],
  ),
  [['--hosts=a,b,A'], 'occurs twice'],
  [['--hosts=a,b'], '1, 3, 5 or 7 hosts, not 2'],
  [['--hosts=,'], 'must not be empty'],
  [['--hosts', 'a', 'b', 'c'], 'separate hosts with commas'],
  [[], 'as in --hosts a,b,c'],
  [['--hosts=a', '--for=swarm'], 'systemd, compose or kubernetes, not "swarm"'],
  [['--hosts=a', '--image=a'], 'no effect with systemd'],
  [['--hosts=a', '--for=compose', '--image=a" b'], '--image must be a name'],
  [['--for=kubernetes', '--namespace=A.b'], '--namespace must have'],
  [['--hosts=a', '--days=0'], 'must be from 1 to 3650'],
] as [string[], string][])('%j is refused before anything is written', async (flags, message) => {
  const folder = createFolderPath()
  const { code, stderr } = await runInProcess([
    'init',
    '--for=systemd',
    `--dir=${folder}`,
    ...flags,
  ])
  expect([code === 0, stderr]).toEqual([false, expect.stringContaining(message)])
  expect(readdirSync(dirname(folder))).toEqual([])
})

test('it fills an empty folder, and changes none that has files', async () => {
  const folder = createFolderPath()
  mkdirSync(folder)
  const init = () => runInProcess(['init', ...SYSTEMD, `--dir=${folder}`])
  const results = await Promise.all([init(), init()])
  expect(results.map(({ code }) => code).sort()).toEqual([0, 1])
  const files = readAll(folder)
  expect(results.map(({ stdout }) => stdout).join('')).toContain(files['README.txt'])
  expect(await init()).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('never overwrites a key'),
  })
  expect(readAll(folder)).toEqual(files)
  expect(readdirSync(dirname(folder))).toEqual(['cluster'])
})

test('--add writes a member that joins the remaining ones', async () => {
  const folder = await initCluster(...SYSTEMD)
  const add = (host: string) => runInProcess(['init', `--add=${host}`, `--dir=${folder}`])
  const before = readAll(join(folder, 'members/c'))
  expect((await add('c')).stderr).toContain('occurs twice')
  expect(readAll(join(folder, 'members/c'))).toEqual(before)
  rmSync(join(folder, 'members/c'), { recursive: true })
  const script = `${read(folder, 'admin/env.sh')}alias c=conclave\n`
  writeFileSync(join(folder, 'admin/env.sh'), script)
  expect((await add('d')).stdout).toContain('member add d --peer-urls https://d:2380')
  const { initialCluster, initialClusterState } = readConfig(folder, 'd')
  expect([Object.keys(initialCluster), initialClusterState]).toEqual([['a', 'b', 'd'], 'existing'])
  expect(
    readCertificate(folder, 'members/d').verify(readCertificate(folder, 'authority').publicKey),
  ).toBe(true)
  expect(read(folder, 'admin/env.sh')).toBe(script.replace('//c:2379', '//d:2379'))
  rmSync(join(folder, 'admin/env.sh'))
  await add('e')
  expect(read(folder, 'admin/env.sh')).toContain('https://b:2379,https://d:2379,https://e:2379\n')
})

test('renew replaces all certificates and nothing else, and the old authority accepts them', async () => {
  const folder = await initCluster(...SYSTEMD, '--days=1')
  const before = readAll(folder)
  expect(await runInProcess(['certs', 'renew', `--dir=${folder}`, '--days=30'])).toMatchObject({
    code: 0,
  })
  const oldAuthority = new X509Certificate(before['authority/cert.pem']!)
  for (const [path, text] of Object.entries(readAll(folder))) {
    expect([path, text === before[path]]).toEqual([
      path,
      !/(ca|cert)\.pem$|issued\.txt$/.test(path),
    ])
    if (!/^(admin|members).*cert\.pem$/.test(path)) continue
    const [old, renewed] = [new X509Certificate(before[path]!), new X509Certificate(text)]
    expect(renewed.checkIssued(oldAuthority) && renewed.verify(oldAuthority.publicKey)).toBe(true)
    expect([renewed.subject, renewed.subjectAltName]).toEqual([old.subject, old.subjectAltName])
    expect(renewed.publicKey.equals(old.publicKey)).toBe(true)
    expect(Math.round((Date.parse(renewed.validTo) - Date.parse(old.validTo)) / DAY_MS)).toBe(29)
  }
})

test('renew changes nothing if one certificate is foreign or damaged', async () => {
  const [folder, other] = [await initCluster(...SYSTEMD), await initCluster(...SYSTEMD)]
  const expectRefusal = async (message: string) => {
    const before = readAll(folder)
    const result = await runInProcess(['certs', 'renew', `--dir=${folder}`])
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining(message) })
    expect(readAll(folder)).toEqual(before)
  }
  cpSync(join(other, 'members/c'), join(folder, 'members/c'), { recursive: true })
  await expectRefusal('another authority has signed')
  writeFileSync(join(folder, 'members/b/cert.pem'), 'empty')
  await expectRefusal(`cannot use ${join(folder, 'members/b/cert.pem')}`)
  rmSync(join(folder, 'members/a/cert.pem'))
  await expectRefusal('Copy the file back')
  rmSync(join(folder, 'cluster.json'))
  await expectRefusal('is not a folder that "conclave init" has written')
  expect(existsSync(join(folder, 'cluster.json'))).toBe(false)
})

test('renew says how to update the paths of a moved folder, and replaces a lost key of root', async () => {
  const [old, folder] = [await initCluster(...SYSTEMD), createFolderPath()]
  const renew = () => runInProcess(['certs', 'renew', `--dir=${folder}`])
  renameSync(old, folder)
  expect((await renew()).stderr).toContain('delete that script and run this command again')
  rmSync(join(folder, 'admin/env.sh'))
  expect(await renew()).toMatchObject({ code: 0, stderr: '' })
  expect(read(folder, 'admin/env.sh')).toContain(join(folder, 'admin', 'key.pem'))
  rmSync(join(folder, 'admin'), { recursive: true })
  expect(await renew()).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('certs revoke admin'),
  })
  expect(readCertificate(folder, 'admin').subject).toContain('CN=root')
})
