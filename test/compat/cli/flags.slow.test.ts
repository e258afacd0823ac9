/** Tests global flags, output formats and offline commands with a member in this process. */

import { copyFileSync } from 'node:fs'
import { PassThrough } from 'node:stream'
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals'
import { runCommand } from '../../../cli/run-command.js'
import { NodeServiceRecords } from '../../../client/host/dns-node.js'
import { RangeResponse } from '../../../client/wire/generated/rpc.js'
import { NodeDisk } from '../../../server/host/disk/node.js'
import { DataDirectory } from '../../../server/storage/data-directory.js'
import { run } from '../../support/tools/command-run.js'
import { currentEtcd, describeWithCurrentEtcd } from '../../support/tools/current-etcd.js'
import { conclave, type MemberSetup, succeed, Workspace } from '../snapshot/workspace.js'

jest.setTimeout(60_000)
const workspace = new Workspace()
const backup = workspace.path('backup.db')
const restored = workspace.path('restored')
let member: MemberSetup
const toArgs = (line: string) => [
  `--endpoints=${new URL(member.endpoint).host}`,
  ...line.split(' '),
]
const ours = (line: string) => conclave(...toArgs(line))
const output = (line: string) => succeed(ours(line))

beforeAll(async () => {
  member = await workspace.planMember()
  await workspace.startConclave(member)
  const lease = (await output('lease grant 900')).split(' ')[1]
  for (const line of [
    'put a 1',
    'put b 1',
    'put c 1',
    'del c',
    'put a 2',
    'del a c',
    `put a 3 --lease=${lease}`,
    'put b 4',
    'compaction 5 --physical',
    `snapshot save ${backup}`,
    `snapshot restore ${backup} --data-dir=${restored}`,
  ])
    await output(line)
})
afterEach(() => void jest.restoreAllMocks())
afterAll(() => workspace.close())

test('-w protobuf prints the message and nothing else', async () => {
  const stdout = new PassThrough()
  await runCommand(toArgs('get a -w protobuf'), { stdin: stdout, stdout, stderr: stdout, env: {} })
  expect(RangeResponse.decode(stdout.read(stdout.readableLength))).toMatchObject({
    count: 1,
    kvs: [{ modRevision: 8 }],
  })
  expect((await ours('endpoint status -w protobuf')).code).toBe(4)
})

test('--output-version chooses the columns and the form of ids', async () => {
  expect((await output('endpoint status')).split(', ')).toHaveLength(10)
  expect((await output('endpoint status --output-version=3.7')).split(', ')).toHaveLength(16)
  expect(await output('member list -w json --hex')).toMatch(/"ID":\d+,/)
  expect(await output('member list -w json --hex --output-version=3.7')).toMatch(/"ID":"[\da-f]+"/)
})

test('ETCDCTL_CLUSTER selects the client URLs of the members', async () => {
  const stdout = new PassThrough()
  const env = { ETCDCTL_CLUSTER: 'true' }
  await runCommand(toArgs('endpoint health'), { stdin: stdout, stdout, stderr: stdout, env })
  expect(String(stdout.read(stdout.readableLength))).toContain(`${member.endpoint} is healthy`)
})

test('flags may stand before their command', async () => {
  expect(await output('endpoint --cluster health')).toContain(`${member.endpoint} is healthy`)
  expect(await output('--rev 6 get a')).toBe('a\n2\n')
})

test.each(['a z', 'a z --limit=1', 'none', 'a --rev=2'])('get %s --stream', async (args) => {
  expect(await ours(`get ${args} -w json --stream`)).toEqual(await ours(`get ${args} -w json`))
})

test.each(['--max-request-bytes', '--max-recv-bytes'])('%s', async (flag) => {
  expect(await output(`get a ${flag}=1000`)).toBe('a\n3\n')
  expect(await ours(`get a ${flag}=2`)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/ResourceExhausted.*larger than max/),
  })
})

test('--debug logs calls without their contents', async () => {
  const write = jest.spyOn(process.stderr, 'write').mockReturnValue(true)
  await output('get secret --debug')
  expect(write.mock.calls.join()).toContain('/etcdserverpb.KV/Range: OK after')
  expect(write.mock.calls.join()).not.toContain('secret')
})

test('--discovery-srv replaces --endpoints', async () => {
  const record = {
    host: '127.0.0.1',
    port: Number(new URL(member.endpoint).port),
    priority: 0,
    weight: 0,
  }
  jest
    .spyOn(NodeServiceRecords.prototype, 'find')
    .mockImplementation(async (name) =>
      name === '_etcd-client-blue._tcp.example.test' ? [record] : [],
    )
  const line = 'endpoint health -d example.test --discovery-srv-name=blue'
  expect(await output(line)).toContain(`${member.endpoint} is healthy`)
  expect(await ours(`${line} --insecure-discovery=false`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('has no SRV records _etcd-client-ssl'),
  })
})

test.each([0, 6, 7, 8])('hashkv --rev=%i equals the hash of the member', async (revision) => {
  const { hash } = await workspace
    .connect(member)
    .maintenance.hashKv(new URL(member.endpoint).host, { revision })
  for (const path of [backup, restored, `${restored}/member/db`])
    expect(await output(`hashkv ${path} --rev=${revision}`)).toBe(`${hash}, ${revision || 9}, 5\n`)
})

test('hashkv refuses missing revisions and a running member', async () => {
  expect((await ours(`hashkv ${backup} --rev=4`)).stderr).toContain('has been compacted')
  expect((await ours(`hashkv ${backup} --rev=10`)).stderr).toContain('future revision')
  expect((await ours(`hashkv ${member.dataDir} --timeout=1ms`)).stderr).toContain('is in use')
})

test('--timeout waits for the lock on a data directory', async () => {
  const open = DataDirectory.open.bind(DataDirectory)
  const held = await open(new NodeDisk(), restored)
  jest
    .spyOn(DataDirectory, 'open')
    .mockImplementationOnce((...args) => open(...args).finally(() => held.close()))
  expect(await ours(`--timeout 0 defrag --data-dir=${restored}`)).toMatchObject({ code: 0 })
})

test('migrate succeeds only for a data directory of conclave', async () => {
  const migrate = (path: string, version: string) =>
    ours(`migrate --data-dir=${path} --target-version=${version}`)
  expect(await migrate(restored, '3.6')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('Nothing to migrate'),
  })
  expect((await migrate(restored, '3.4')).code).toBe(128)
  expect((await migrate(workspace.path('none'), '3.6')).code).toBe(1)
})

test.each(['cacert', 'cert', 'key'])('names --%s if its file is missing', async (flag) => {
  const files = ['cacert', 'cert', 'key'].map(
    (name) => `--${name}=${name === flag ? workspace.path('missing') : backup}`,
  )
  expect(await ours(`get a ${files.join(' ')}`)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(`cannot read the file of --${flag}: ENOENT`),
  })
})

const FORMATS = ['simple', 'fields', 'fields --hex', 'json', 'json --hex', 'table', 'protobuf']

describeWithCurrentEtcd('compared with the tools of etcd 3.7', () => {
  test.each([
    'get a z',
    'get a z --stream',
    'del none',
    'txn',
    'member list',
    'endpoint status',
    'endpoint hashkv',
    'alarm list',
    'lease list',
    'role list',
    'auth status',
  ])('%s prints the same as etcdctl 3.7', async (command) => {
    const input = '\nget a\ndel none\n\n\n'
    for (const format of FORMATS) {
      if (command === 'lease list' && format === 'protobuf') continue
      const args = toArgs(`${command} -w ${format}`)
      const [stdin, stdout, stderr] = [
        new PassThrough().end(input),
        new PassThrough(),
        new PassThrough(),
      ]
      const code = await runCommand([...args, '--output-version=3.7'], {
        stdin,
        stdout,
        stderr,
        env: {},
      })
      const theirs = await run({ program: currentEtcd.etcdctl, first: [] }, args, { stdin: input })
      expect([format, code, String(stdout.read(stdout.readableLength) ?? '')]).toEqual([
        format,
        theirs.code,
        theirs.stdout,
      ])
    }
  })

  test.each(['-w=simple', '-w=fields', '-w=json', '-w=table', '--rev=5', '--rev=7'])(
    'hashkv %s prints the same as etcdutl',
    async (flag) => {
      // etcdutl writes to the file.
      const copy = workspace.path('copy.db')
      copyFileSync(backup, copy)
      const theirs = await succeed(
        run({ program: currentEtcd.etcdutl, first: [] }, ['hashkv', copy, flag]),
      )
      expect(await output(`hashkv ${backup} ${flag} --output-version=3.7`)).toBe(theirs)
    },
  )
})
