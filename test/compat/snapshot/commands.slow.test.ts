/** Output, errors and exit codes of `conclave snapshot` and `conclave import`, on real files. */

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { KV } from '../../../client/wire/methods.js'
import { Mutex } from '../../../recipes/index.js'
import { startCluster } from '../../../server/index.js'
import { COMMAND } from '../../support/processes/process-cluster.js'
import { run } from '../../support/tools/command-run.js'
import { conclave, type MemberSetup, succeed, Workspace } from './workspace.js'

const workspace = new Workspace()
const file = workspace.path('backup.db')
const key = Buffer.from('k')
let source: MemberSetup

beforeAll(async () => {
  source = await workspace.planMember()
  await workspace.startConclave(source)
  for (const value of [Buffer.alloc(1e6, 'old'), Buffer.from('new')])
    await workspace.connect(source).rpc(KV.put, { key, value })
  const output = await succeed(conclave('snapshot', 'save', file, '--endpoints', source.endpoint))
  expect(output).toBe(`Snapshot saved at ${file}\nServer version 3.7.0\n`)
})
afterAll(() => workspace.close())

const failure = (code: number, text: string) => ({
  code,
  stdout: '',
  stderr: expect.stringContaining(text),
})
const restore = (path: string, { flags }: MemberSetup, ...more: string[]) =>
  conclave('snapshot', 'restore', path, ...flags, ...more)
const readKey = ({ endpoint }: MemberSetup) =>
  succeed(conclave('get', 'k', '--endpoints', endpoint))

test('status prints the columns of etcdutl', async () => {
  const status = (format: string) => succeed(conclave('snapshot', 'status', file, '-w', format))
  expect(await status('simple')).toMatch(/^[0-9a-f]+, 3, 1, 1.1 MB, 3.6.0\n$/)
  expect(await status('table')).toContain('| REVISION | TOTAL KEYS | TOTAL SIZE | VERSION |')
})

test.each([
  ['snapshot save', 128, 'snapshot save expects one argument'],
  ['snapshot save NEW/file --endpoints URL', 5, 'no such file or directory'],
  ['snapshot status', 128, 'requires exactly one argument'],
  ['snapshot status NEW', 1, 'no such file or directory'],
  ['snapshot status .', 1, 'is not a regular file'],
  ['snapshot status FILE -w yaml', 4, 'unsupported output format'],
  ['snapshot restore', 128, 'requires exactly one argument'],
  ['snapshot restore NEW --data-dir NEW', 1, 'no such file or directory'],
  ['snapshot restore FILE --data-dir FILE', 1, 'a file is in its place'],
  ['snapshot restore FILE --data-dir NEW --bump-revision 5', 128, '--mark-compacted required'],
  ['snapshot restore FILE --data-dir NEW --mark-compacted', 128, '--mark-compacted required'],
  ['snapshot restore FILE --data-dir NEW --bump-revision=-1', 1, 'invalid argument "-1"'],
  ['snapshot restore FILE --data-dir NEW --initial-cluster a=URL', 1, "couldn't find local name"],
  [
    'snapshot restore FILE --data-dir NEW --initial-cluster default=URL',
    1,
    '--initial-cluster has',
  ],
  ['snapshot restore FILE --data-dir NEW --ran-until soon', 128, '--ran-until must be a time'],
  ['snapshot restore FILE --data-dir NEW --ran-until 2999-01-01t00:00z', 128, 'in the future'],
  [
    'snapshot restore FILE --data-dir NEW --ran-until now --initial-cluster a=URL,b=URL',
    128,
    'would mean another time on each member: use --ran-until 2',
  ],
  ['import --data-dir NEW', 128, 'import needs --from-etcd'],
  ['import --from-etcd URL --data-dir NEW --initial-cluster a=URL,b=URL', 128, '--save-snapshot'],
])('%s exits with %i and creates nothing', async (line, code, text) => {
  const values: Record<string, string> = {
    FILE: file,
    NEW: workspace.path('new'),
    URL: source.endpoint,
  }
  const args = line.split(' ').map((word) => word.replace(/[A-Z]+/g, (name) => values[name]!))
  expect(await conclave(...args)).toEqual(failure(code, text))
  expect(existsSync(workspace.path('new'))).toBe(false)
})

test.each<[string, (bytes: Buffer) => Buffer]>([
  ['expected sha256', (bytes) => bytes.fill(bytes[500_000]! ^ 1, 500_000, 500_001)],
  ['it ends after 8192 of', (bytes) => bytes.subarray(0, 8192)],
  ['snapshot missing hash', (bytes) => bytes.subarray(0, -1)],
  ['it is empty', () => Buffer.alloc(0)],
  ['it is compressed', (bytes) => gzipSync(bytes)],
  ['copied as text', (bytes) => Buffer.from(`\ufeff${bytes}`, 'utf16le')],
])('a damaged file is refused, and no server starts: %s', async (text, damage) => {
  const damaged = workspace.path('damaged.db')
  writeFileSync(damaged, damage(readFileSync(file)))
  const member = await workspace.planMember()
  expect(await conclave('snapshot', 'status', damaged)).toEqual(failure(1, text))
  expect(await restore(damaged, member)).toEqual(failure(1, text))
  await expect(workspace.startConclave(member)).rejects.toThrow(/unfinished restore/)
})

test('a file without a digest needs --skip-hash-check', async () => {
  const bare = workspace.path('bare.db')
  writeFileSync(bare, readFileSync(file).subarray(0, -32))
  const member = await workspace.planMember()
  expect(await restore(bare, member)).toEqual(failure(1, 'snapshot missing hash'))
  await succeed(restore(bare, member, '--skip-hash-check'))
  await workspace.startConclave(member)
  expect(await readKey(member)).toBe('k\nnew\n')
})

test('restore leaves a directory alone that is in use or has other files', async () => {
  expect(await restore(file, source)).toEqual(failure(1, 'not empty'))
  expect(await readKey(source)).toBe('k\nnew\n')
  const member = await workspace.planMember()
  mkdirSync(join(member.dataDir, 'photos'), { recursive: true })
  expect(await restore(file, member)).toEqual(failure(1, 'not empty'))
  expect(readdirSync(member.dataDir)).toEqual(['photos'])
})

test('--wal-dir gets the log, unless it has one', async () => {
  const [member, other] = [await workspace.planMember(), await workspace.planMember()]
  const walDir = workspace.path('wal')
  await succeed(restore(file, member, '--wal-dir', walDir))
  expect(await restore(file, other, '--wal-dir', walDir)).toEqual(failure(1, 'holds a log'))
  await expect(workspace.startConclave(member)).rejects.toThrow(/holds no log/)
  await workspace.startConclave(member, walDir)
  expect(await readKey(member)).toBe('k\nnew\n')
})

test('--bump-revision raises the revision and compacts the history', async () => {
  const member = await workspace.planMember()
  const bump = (by: number) => restore(file, member, `--bump-revision=${by}`, '--mark-compacted')
  expect(await bump(2 ** 53)).toEqual(failure(1, 'choose a smaller value'))
  await succeed(bump(1e10))
  await workspace.startConclave(member)
  const client = workspace.connect(member)
  await expect(client.rpc(KV.range, { key, revision: 1e10 })).rejects.toThrow(/compacted/)
  const { header, prevKv } = await client.rpc(KV.put, { key, prevKv: true })
  expect([header!.revision, prevKv!.modRevision]).toEqual([1e10 + 4, 3])
})

describe('with keys of recipes', () => {
  const backup = workspace.path("the shop's backup.db")
  let old: MemberSetup
  const takeToken = (member: MemberSetup) =>
    new Mutex(workspace.connect(member), 'printer').using((lock) => lock.fencingToken)

  beforeAll(async () => {
    old = await workspace.planMember()
    await workspace.startConclave(old)
    await takeToken(old)
    await succeed(conclave('snapshot', 'save', backup, '--endpoints', old.endpoint))
  })

  /** Expects a restore to be refused, and runs the command that it prints. */
  async function followRefusal(path: string, member: MemberSetup, ...more: string[]) {
    const refused = await restore(path, member, ...more)
    expect(refused).toEqual(failure(1, 'can repeat fencing tokens'))
    expect(existsSync(member.dataDir)).toBe(false)
    const line = refused.stderr.trim().split('\n').at(-1)!.replace('conclave', '"$@"')
    await succeed(run({ program: 'sh', first: ['-c', line, 'sh'] }, [process.execPath, COMMAND]))
  }

  test('a plain restore writes nothing, and prints a command that repeats no token', async () => {
    const [member, walDir] = [await workspace.planMember(), workspace.path('other wal')]
    const token = await takeToken(old)
    await followRefusal(backup, member, '--wal-dir', walDir)
    await workspace.startConclave(member, walDir)
    expect(await takeToken(member)).toBeGreaterThan(token)
  })

  test("a plain restore of a member's database is refused too", async () => {
    await workspace.connect(old).maintenance.hash(old.endpoint)
    const database = join(old.dataDir, 'member', 'db')
    await followRefusal(database, await workspace.planMember(), '--skip-hash-check')
  })

  test('the file of --save-snapshot restores the other members, and is otherwise a backup', async () => {
    const [a, b] = [await workspace.planMember(), await workspace.planMember()]
    const kept = workspace.path('kept.db')
    const cluster = `--initial-cluster=m=${a.peerUrl},b=${b.peerUrl}`
    const imported = await conclave(
      'import',
      `--from-etcd=${old.endpoint}`,
      `--save-snapshot=${kept}`,
      ...a.flags,
      cluster,
    )
    const [clusterId] = /of cluster \w+\n$/.exec(imported.stderr)!
    const alone = `--initial-cluster=b=${b.peerUrl}`
    expect(await restore(kept, b, '--name=b', alone)).toEqual(failure(1, '--ran-until now'))
    expect((await restore(kept, b, '--name=b', cluster)).stderr).toContain(clusterId)
    rmSync(a.dataDir, { recursive: true })
    await followRefusal(kept, a, cluster)
  })
})

test('save skips endpoints that are down, and refuses those of two clusters', async () => {
  const [down, other] = [await workspace.planMember(), await workspace.planMember()]
  const path = workspace.path('several.db')
  const save = (...endpoints: string[]) =>
    conclave('snapshot', 'save', path, '--command-timeout=3s', `--endpoints=${endpoints}`)
  expect(await save(down.endpoint, other.endpoint)).toEqual(failure(5, 'deadline exceeded'))
  await workspace.startConclave(other)
  expect(await save(source.endpoint, other.endpoint)).toEqual(failure(5, 'different clusters'))
  expect(existsSync(path)).toBe(false)

  const cluster = await startCluster({ storage: 'memory' })
  try {
    await succeed(conclave('put', 'k', 'v', `--endpoints=${cluster.endpoints}`))
    await cluster.members[0]!.stop()
    await succeed(conclave('get', 'k', `--endpoints=${cluster.endpoints[1]}`))
    await succeed(save(...cluster.endpoints))
    expect(await succeed(conclave('snapshot', 'status', path))).toMatch(/^\w+, 2, 1, /)
  } finally {
    await cluster.stop()
  }
})

test('save refuses a directory', async () => {
  const path = workspace.path('backups')
  mkdirSync(path)
  expect(await conclave('snapshot', 'save', path, '--endpoints', source.endpoint)).toEqual(
    failure(5, `${path} is a directory. Give the path of a file.`),
  )
})

test('if files cannot grow, save keeps the previous file and restore can be repeated', async () => {
  const limited = {
    program: 'sh',
    first: ['-c', 'ulimit -f 400; exec "$@"', 'sh', process.execPath, COMMAND, 'snapshot'],
  }
  const before = readFileSync(file)
  expect(await run(limited, ['save', file, '--endpoints', source.endpoint])).toEqual(
    failure(5, 'Could not write'),
  )
  expect(readFileSync(file).equals(before)).toBe(true)
  expect(readdirSync(workspace.path('')).filter((name) => name.endsWith('.part'))).toEqual([])

  const member = await workspace.planMember()
  expect(await run(limited, ['restore', file, ...member.flags])).toEqual(
    failure(1, 'Error: could not restore into'),
  )
  await expect(workspace.startConclave(member)).rejects.toThrow(/unfinished restore/)
  await succeed(restore(file, member))
})

test("a copy of a stopped member's database can be checked and restored", async () => {
  const [old, next] = [await workspace.planMember(), await workspace.planMember()]
  const server = await workspace.startConclave(old)
  for (const args of [
    'put k nightly',
    'user add root:secret',
    'user grant-role root root',
    'auth enable',
  ])
    await succeed(conclave(...args.split(' '), '--endpoints', old.endpoint))
  await server.stop()
  const [copy, cut] = [workspace.path('nightly'), workspace.path('nightly-cut')]
  const bytes = readFileSync(join(old.dataDir, 'member', 'db'))
  writeFileSync(copy, bytes, { mode: 0o400 })
  writeFileSync(cut, bytes.subarray(0, 5000))

  expect(await succeed(conclave('snapshot', 'status', copy))).toMatch(/^\w+, 2, 1, /)
  expect(await conclave('hashkv', copy)).toEqual(await conclave('hashkv', old.dataDir))
  expect(await restore(copy, next)).toEqual(failure(1, 'is the database of a conclave member'))
  expect(await restore(cut, next, '--skip-hash-check')).toEqual(
    failure(1, `${cut} is not a usable`),
  )
  const { stderr } = await restore(copy, next, '--skip-hash-check')
  expect(stderr).toContain('\tinfo\trestored snapshot\t')
  expect(readFileSync(copy).equals(bytes)).toBe(true)
  expect(existsSync(`${copy}-lock`)).toBe(false)

  await workspace.startConclave(next)
  const get = (...flags: string[]) => conclave('get', 'k', '--endpoints', next.endpoint, ...flags)
  expect(await succeed(get('--user=root:secret'))).toBe('k\nnightly\n')
  expect((await get()).code).toBe(1)
})
