/**
 * A power cut right after a command loses none of its files. In this model, a file or a directory
 * has after the cut only what it had at its last sync.
 */

import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeEach, expect, jest, test } from '@jest/globals'
import { sampleCases } from '../support/depth.js'
import { describeWithTools } from '../support/skip.js'

/** The contents at the last sync, by inode. */
const synced = new Map<number, string>()

function readContents(path: string): string {
  if (!fs.statSync(path).isDirectory()) return fs.readFileSync(path, 'latin1')
  const names = fs.readdirSync(path).filter((name) => !name.startsWith('.new'))
  return names.map((name) => `${name}:${fs.statSync(join(path, name)).ino}`).join()
}

function recordSync(path: string): void {
  synced.set(fs.statSync(path).ino, readContents(path))
}

/** Lists a folder and all that it contains, except the scratch folder of `member.sh`. */
function listTree(root: string): string[] {
  const names = fs.readdirSync(root, { recursive: true, encoding: 'utf8' })
  return [root, ...names.filter((name) => !/(^|\/)\.new/.test(name)).map((one) => join(root, one))]
}

function listLost(root: string): string[] {
  return listTree(root).filter((path) => synced.get(fs.statSync(path).ino) !== readContents(path))
}

/** Runs a command, and checks that it has made its files durable and overwritten none in place. */
async function expectDurable(root: string, command: () => Promise<unknown>): Promise<void> {
  const before = listTree(root)
    .filter((path) => fs.statSync(path).isFile() && !path.endsWith('issued.txt'))
    .map((path) => ({ path, text: readContents(path), fd: fs.openSync(path, 'r') }))
  try {
    await command()
    const overwritten = before.filter(({ fd, text }) => fs.readFileSync(fd, 'latin1') !== text)
    expect(overwritten.map(({ path }) => path)).toEqual([])
    expect(listLost(root)).toEqual([])
  } finally {
    for (const { fd } of before) fs.closeSync(fd)
  }
}

jest.unstable_mockModule('node:fs', () => ({
  ...fs,
  default: fs,
  fsync(fd: number, done: (error: null) => void) {
    // The members in this process keep changing their directories.
    try {
      recordSync(`/proc/self/fd/${fd}`)
    } catch {}
    done(null)
  },
}))
const { createFolderPath } = await import('../support/cluster-folder.js')
const { STAND_IN_TOOLS } = await import('../support/deploy/stand-in-cluster.js')
const { createMachines } = await import('../support/deploy/stand-in-machines.js')
const { OperatedFolder } = await import('../support/operated-folder.js')

beforeEach(() => synced.clear())

describeWithTools(STAND_IN_TOOLS, 'a power cut', () => {
  test.each(['systemd', 'compose', 'kubernetes'])('after init for %s', async (platform) => {
    const root = dirname(createFolderPath())
    const folder = new OperatedFolder(join(root, 'new', 'cluster'))
    const hosts = platform === 'kubernetes' ? [] : ['--hosts=a,b,c']
    await expectDurable(root, () => folder.attempt('init', `--for=${platform}`, ...hosts))
    expect(folder.read('cluster.json')).toContain(platform)
  })

  test('after credentials and certs', async () => {
    const folder = await OperatedFolder.create()
    const endpoints = `--endpoints=${(await folder.startMember()).clientUrls}`
    for (const args of [
      ['credentials', 'billing', endpoints],
      ['credentials', 'billing', '--new-password', endpoints],
      ['certs', 'renew'],
      ['credentials', 'billing', '--revoke', endpoints],
      ['certs', 'revoke', 'admin'],
    ])
      await expectDurable(folder.dir, async () =>
        expect(await folder.attempt(...args)).toMatchObject({ code: 0 }),
      )
  })

  test.each(
    sampleCases<[string, boolean]>(
      [
        ['systemd', true],
        ['compose', true],
        ['systemd', false],
      ],
      1,
    ),
  )('after deploy.sh under %s (member.sh syncs: %s)', async (platform, isCurrent) => {
    const folder = await OperatedFolder.create('--hosts=a,b,c', `--for=${platform}`)
    if (!isCurrent) folder.edit('members/a/member.sh', (text) => text.replace(/\bsync /g, ': '))
    const cluster = await createMachines(folder.dir)
    const etc = join(cluster.find('a').machine.root, 'etc')
    for (const path of listTree(etc)) recordSync(path)
    cluster.addScript('sync', 'exec record-sync "$PWD" "$@"')
    cluster.addProgram('record-sync', ([directory, ...args], { id }) => {
      const paths = args.map((path) => (path.startsWith('/') ? path : join(directory!, path)))
      if (id === 'a') for (const path of args[0] === '-f' ? listTree(etc) : paths) recordSync(path)
      return ''
    })
    const deploy = () => cluster.mustDeploy()
    await (isCurrent ? expectDurable(etc, deploy) : deploy())
    expect(listLost(etc)).toEqual([])
    if (!isCurrent) return
    await folder.run('certs', 'renew')
    await expectDurable(etc, deploy)
  })
})
