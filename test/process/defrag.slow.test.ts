/** Defragments the database file of a server process: online, offline, at the start, and killed. */

import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import {
  COMMAND,
  ProcessCluster,
  type ProcessMember,
} from '../support/processes/process-cluster.js'

jest.setTimeout(120_000)

const MIB = 2 ** 20
let cluster: ProcessCluster
let member: ProcessMember
let client: Client
let path: string

beforeAll(async () => {
  cluster = await ProcessCluster.start(1, { flags: ['--bootstrap-defrag-threshold-megabytes=10'] })
  member = cluster.members[0]!
  path = join(member.dataDir, 'member', 'db')
  client = connect({ endpoints: member.endpoint, timeoutMs: 60_000, pipeline: 'off' })
})
afterAll(async () => {
  client.close()
  await cluster.stop()
})

const defrag = (...args: string[]) =>
  spawnSync(process.execPath, [COMMAND, 'defrag', '--command-timeout=60s', ...args], {
    encoding: 'utf8',
  })

async function addFreeSpace(mebibytes: number): Promise<void> {
  for (let i = 0; i < mebibytes; i++) await client.kv.put('k', Buffer.alloc(MIB))
  // Hash commits the values to the file.
  await client.maintenance.hash()
  await client.kv.compact((await client.kv.put('k', 'kept')).revision, { physical: true })
  expect(statSync(path).size).toBeGreaterThan(mebibytes * MIB)
}

async function restart(): Promise<void> {
  await member.end('SIGTERM')
  member.start()
  await cluster.leader()
  expect((await client.kv.get('k'))?.text()).toBe('kept')
}

test('--cluster shrinks the file of a running member, and its hash stays the same', async () => {
  await addFreeSpace(4)
  const { hash } = await client.maintenance.hash()
  const { status, stdout } = defrag('--cluster', `--endpoints=${member.endpoint}`)
  expect(stdout).toContain(`Finished defragmenting etcd member[${member.endpoint}]. took `)
  expect(status).toBe(0)
  expect(statSync(path).size).toBeLessThan(MIB)
  expect((await client.maintenance.status()).dbSizeBytes).toBeLessThan(MIB)
  expect((await client.maintenance.hash()).hash).toBe(hash)
})

test('--data-dir shrinks the file of a stopped member, and refuses other directories', async () => {
  await addFreeSpace(4)
  expect(defrag('--data-dir', member.dataDir).stderr).toContain('is in use')
  expect(defrag('--data-dir', join(member.dataDir, 'typo')).stderr).toContain('does not exist')
  await member.end('SIGTERM')
  expect(defrag('--data-dir', member.dataDir)).toMatchObject({ status: 0, stderr: '' })
  expect(statSync(path).size).toBeLessThan(MIB)
  await restart()
})

test('a member defragments at its start if the free space has reached the threshold', async () => {
  await addFreeSpace(4)
  await restart()
  expect(statSync(path).size).toBeGreaterThan(4 * MIB)
  await addFreeSpace(12)
  await restart()
  expect(statSync(path).size).toBeLessThan(MIB)
})

test('a copy that cannot be written is reported and removed', async () => {
  for (let i = 0; i < 20; i++) await client.kv.put(`limit/${i}`, Buffer.alloc(MIB, i))
  const hash = await member.hashKv()
  await member.end('SIGTERM')
  const command = [process.execPath, COMMAND, 'defrag', '--data-dir', member.dataDir]
  const limited = ['-c', 'ulimit -f 8000; exec "$@"', 'sh', ...command]
  const { status, stderr } = spawnSync('sh', limited, { encoding: 'utf8' })
  expect(stderr).toMatch(/Error: Could not defragment .* No data is lost.*\n$/)
  expect(status).toBe(1)
  expect(existsSync(`${path}.defrag`)).toBe(false)
  await restart()
  expect(await member.hashKv()).toBe(hash)
})

test('a member that is killed while it copies keeps its data, and removes the copy', async () => {
  for (let i = 0; i < 30; i++) await client.kv.put(`large/${i}`, Buffer.alloc(MIB, i))
  const hash = await member.hashKv()
  const copy = `${path}.defrag`
  for (let isInterrupted = false; !isInterrupted;) {
    let isDone = false
    void Promise.allSettled([client.maintenance.defragment(member.endpoint)]).then(
      () => (isDone = true),
    )
    while (!isDone && (statSync(copy, { throwIfNoEntry: false })?.size ?? 0) < MIB)
      await setImmediate()
    await member.end('SIGKILL')
    isInterrupted = existsSync(copy)
    await restart()
  }
  expect(await member.hashKv()).toBe(hash)
  expect(readdirSync(join(member.dataDir, 'member')).join()).not.toContain('defrag')
})
