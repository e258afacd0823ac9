/** Snapshots move between conclave and a real etcd, in both directions. */

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { Auth, KV, Lease, Maintenance } from '../../../client/wire/methods.js'
import { enableUsers, ROOT, USER } from '../../support/auth/enable-users.js'
import { describeWithTools } from '../../support/skip.js'
import { run } from '../../support/tools/command-run.js'
import { currentEtcd, describeWithCurrentEtcd } from '../../support/tools/current-etcd.js'
import { findTool } from '../../support/tools/find-tool.js'
import { conclave, type MemberSetup, succeed, Workspace } from './workspace.js'

/** The programs of one version. In etcd 3.4, etcdctl has the commands of etcdutl. */
interface Programs {
  readonly etcd: string
  readonly etcdctl: string
  readonly etcdutl?: string
}

const oldEtcd: Programs = {
  etcd: findTool('etcd', 'ETCD_V2_BIN') ?? '',
  etcdctl: findTool('etcdctl', 'ETCDCTL_V2_BIN') ?? '',
}

const AS_ROOT = `--user=${ROOT.username}:${ROOT.password}`
const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) }
const COMPACT_REVISION = 4
const LEASE = 0x7fed_cba9_8765_4321n

let workspace: Workspace
let file: string
let programs: Programs
beforeEach(() => {
  workspace = new Workspace()
  file = workspace.path('backup.db')
})
afterEach(() => workspace.close())

const runTool = (program: string, args: string[]) =>
  succeed(run({ program, first: ['snapshot'] }, args))
const theirs = (...args: string[]) => runTool(programs.etcdutl ?? programs.etcdctl, args)
const ours = (...args: string[]) => succeed(conclave('snapshot', ...args))
const saveArgs = ({ endpoint }: MemberSetup) => ['save', file, `--endpoints=${endpoint}`, AS_ROOT]

async function start(kind: 'etcd' | 'conclave', restoreArgs?: string[]): Promise<MemberSetup> {
  const member = await workspace.planMember()
  if (restoreArgs)
    await (kind === 'etcd' ? theirs : ours)('restore', ...restoreArgs, ...member.flags)
  await (kind === 'etcd'
    ? workspace.startEtcd(programs.etcd, member)
    : workspace.startConclave(member))
  return member
}

/** Writes history, a compaction, leases, users, and enough data for a tree with three levels. */
async function fill(member: MemberSetup): Promise<MemberSetup> {
  const client = workspace.connect(member)
  for (let round = 0; round < 6; round++) {
    const success = Array.from({ length: 100 }, (_, i) => ({
      requestPut: { key: Buffer.from(`app/${i + round * 30}`), value: Buffer.alloc(i * 30, round) },
    }))
    await client.rpc(KV.txn, { success })
  }
  await client.rpc(KV.compact, { revision: COMPACT_REVISION, physical: true })
  await client.rpc(KV.put, { key: Uint8Array.of(0xff, 0), value: Buffer.alloc(300_000, 'large') })
  for (const ID of [LEASE, 5n]) {
    await client.rpc(Lease.leaseGrant, { ID, TTL: 3600 })
    await client.rpc(KV.put, { key: Buffer.from(`leased-${ID}`), lease: ID })
  }
  await client.rpc(Lease.leaseRevoke, { ID: 5n })
  await client.rpc(KV.deleteRange, { key: Buffer.from('app/2'), rangeEnd: Buffer.from('app/3') })
  await client.rpc(Auth.userAdd, { name: 'zoë', options: { noPassword: true } })
  await enableUsers({ endpoints: [member.endpoint], pipeline: 'off' })
  return member
}

/** Reads everything that a restore must keep. */
async function observe(member: MemberSetup) {
  const root = workspace.connect(member, ROOT)
  const user = workspace.connect(member, USER)
  const { hash, compactRevision, header } = await root.rpc(Maintenance.hashKV, {})
  const history = []
  for (let revision = COMPACT_REVISION; revision <= header!.revision; revision++) {
    const { kvs } = await root.rpc(KV.range, { ...ALL_KEYS, revision })
    history.push(kvs.map((kv) => `${kv.key.join()} ${kv.version} ${kv.value.length}`).join())
  }
  await user.rpc(KV.range, { key: Buffer.from('app/1') })
  await expect(user.rpc(KV.range, ALL_KEYS)).rejects.toMatchObject({ code: 'permission-denied' })
  const { grantedTTL, keys } = await root.rpc(Lease.leaseTimeToLive, { ID: LEASE, keys: true })
  const { leases } = await root.rpc(Lease.leaseLeases, {})
  const { users } = await root.rpc(Auth.userList, {})
  const { perm } = await root.rpc(Auth.roleGet, { role: USER.username })
  return { hash, compactRevision, history, leases, grantedTTL, keys, users, perm }
}

async function compareStatus(): Promise<void> {
  const { hash, revision, totalSize } = JSON.parse(await theirs('status', file, '-w=json'))
  expect(JSON.parse(await ours('status', file, '-w=json'))).toMatchObject({
    hash,
    revision,
    totalSize,
  })
  for (const format of programs.etcdutl ? ['simple', 'json', 'fields'] : [])
    expect(await ours('status', file, '-w', format)).toBe(
      await theirs('status', file, '-w', format),
    )
}

/** Defines the tests that every version passes. */
function testBothDirections(version: Programs): void {
  beforeEach(() => {
    programs = version
  })

  test('etcd starts from a snapshot of conclave, and can compact it', async () => {
    const source = await fill(await start('conclave'))
    await runTool(programs.etcdctl, saveArgs(source))
    await compareStatus()
    const target = await start('etcd', [file])
    expect(await observe(target)).toEqual(await observe(source))

    const client = workspace.connect(target, ROOT)
    const { header } = await client.rpc(KV.deleteRange, ALL_KEYS)
    await client.rpc(KV.compact, { revision: header!.revision, physical: true })
    await client.rpc(Maintenance.defragment, {})
    expect((await client.rpc(KV.range, ALL_KEYS)).count).toBe(0)
  })

  test('conclave starts from a snapshot, an import and the database file of etcd', async () => {
    const source = await workspace.planMember()
    const server = await workspace.startEtcd(programs.etcd, source)
    const expected = await observe(await fill(source))
    await ours(...saveArgs(source))
    await compareStatus()
    expect(await observe(await start('conclave', [file]))).toEqual(expected)

    const imported = await workspace.planMember()
    const importing = conclave('import', '--from-etcd', source.endpoint, AS_ROOT, ...imported.flags)
    expect(await succeed(importing)).toBe('Imported revision 12\n')
    expect(readdirSync(join(imported.dataDir, 'member', 'snapshots'))).toEqual([])
    await workspace.startConclave(imported)
    expect(await observe(imported)).toEqual(expected)

    await server.end()
    const database = join(source.dataDir, 'member', 'snap', 'db')
    expect(await observe(await start('conclave', [database, '--skip-hash-check']))).toEqual(
      expected,
    )
  })

  test('the file of --save-snapshot restores another member, and etcd, if a lock is held', async () => {
    const [source, other] = [await start('etcd'), await workspace.planMember()]
    const client = workspace.connect(source)
    await client.rpc(Lease.leaseGrant, { ID: LEASE, TTL: 3600 })
    await client.rpc(KV.put, { key: Buffer.from(`lock/${LEASE.toString(16)}`), lease: LEASE })
    const first = await workspace.planMember()
    const cluster = `--initial-cluster=m=${first.peerUrl},b=${other.peerUrl}`
    const flags = [`--from-etcd=${source.endpoint}`, `--save-snapshot=${file}`, cluster]
    await succeed(conclave('import', ...first.flags, ...flags))
    await ours('restore', file, ...other.flags, '--name=b', cluster)
    const copy = workspace.connect(await start('etcd', [file]))
    expect((await copy.rpc(KV.range, ALL_KEYS)).count).toBe(1)
  })
}

describeWithTools({ ...oldEtcd }, 'etcd 3.4', () => testBothDirections(oldEtcd))

describeWithCurrentEtcd('etcd 3.7', () => {
  testBothDirections(currentEtcd)

  test('bumped revisions add up across both servers', async () => {
    let member = await fill(await start('conclave'))
    const { count } = await workspace.connect(member, ROOT).rpc(KV.range, ALL_KEYS)
    for (const [i, kind] of (['conclave', 'etcd', 'conclave'] as const).entries()) {
      await ours(...saveArgs(member))
      await compareStatus()
      member = await start(kind, [file, '--bump-revision=1000', '--mark-compacted'])
      const range = await workspace.connect(member, ROOT).rpc(KV.range, ALL_KEYS)
      expect([range.count, range.header!.revision]).toEqual([count, 1012 + i * 1000])
    }
  })
})
