/** The lines of a member's log that test harnesses wait for and operators search for. */

import { afterEach, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { CONCLAVE_VERSION } from '../../server/config/version.js'
import {
  ProcessCluster,
  type ProcessMember,
  waitFor,
} from '../support/processes/process-cluster.js'

jest.setTimeout(120_000)

let cluster: ProcessCluster
let client: Client
afterEach(async () => {
  client?.close()
  await cluster?.stop()
})

type Line = Record<string, unknown>

/** Waits for `count` lines with this message, and returns the last of them. */
async function waitForLine(member: ProcessMember, msg: string, count = 1): Promise<Line> {
  const find = () =>
    member.stderr
      .split('\n')
      .slice(0, -1)
      .filter((line) => line.includes(`"msg":"${msg}"`))[count - 1]
  await waitFor(`'${msg}' in the log of ${member.name}`, () => find() !== undefined)
  return JSON.parse(find()!)
}

async function start(size: number, ...flags: string[]): Promise<ProcessMember> {
  cluster = await ProcessCluster.start(size, { flags: ['--log-level=info', ...flags] })
  const member = cluster.members[0]!
  client = connect({ endpoints: member.endpoint, timeoutMs: 30_000 })
  return member
}

test('a member logs its configuration, its readiness, maintenance and the cause of its stop', async () => {
  const member = await start(1, '--snapshot-count=77')
  expect(await waitForLine(member, 'starting an etcd server')).toMatchObject({
    'conclave-version': CONCLAVE_VERSION,
    'data-dir': member.dataDir,
    'advertise-client-urls': [member.endpoint],
    'snapshot-count': 77,
    'quota-backend-bytes': 2 ** 31,
    'election-timeout-ms': 1000,
    'client-tls': 'none',
  })
  const ready = await waitForLine(member, 'ready to serve client requests')
  expect(ready).toMatchObject({ level: 'info', ts: ready['time'], urls: [member.endpoint] })
  expect(Date.parse(ready['ts'] as string)).not.toBeNaN()

  const { revision } = await client.kv.put('k', 'v')
  await client.kv.compact(revision)
  const compacted = await waitForLine(member, 'finished scheduled compaction')
  expect(compacted['compact-revision']).toBe(revision)
  await client.maintenance.defragment(member.endpoint)
  await waitForLine(member, 'finished defragmenting directory')

  await member.end('SIGTERM')
  expect((await waitForLine(member, 'received signal; shutting down'))['signal']).toBe('SIGTERM')
  await waitForLine(member, 'closed etcd server')
})

test('a member without a quorum is not ready, and logs peers that it finds and loses', async () => {
  const member = await start(2)
  const other = cluster.members[1]!
  const peer = { 'peer-id': (await other.id()).toString(16) }
  expect(await waitForLine(member, 'peer became active')).toMatchObject(peer)
  await other.end('SIGKILL')
  const lost = await waitForLine(member, 'peer became inactive (message send to peer failed)')
  expect(lost).toMatchObject({ ...peer, level: 'warn', error: expect.any(String) })

  await member.end('SIGKILL')
  member.start()
  await waitForLine(member, 'this member has no leader and cannot answer requests')
  expect(member.stderr).not.toContain('ready to serve')
  other.start()
  await waitForLine(member, 'ready to serve client requests')
  expect(member.stderr).not.toContain('added member')
})

test('a member logs members that are added, promoted, updated and removed', async () => {
  const member = await start(1, '--strict-reconfig-check=false', '--auto-promote-learners')
  const learner = await cluster.prepareMember()
  await client.cluster.addLearner([learner.peerUrl])
  learner.start()
  const added = await waitForLine(member, 'added member')
  const hex = added['added-peer-id'] as string
  expect(added).toMatchObject({
    'added-peer-peer-urls': [learner.peerUrl],
    'added-peer-is-learner': true,
  })
  expect((await waitForLine(member, 'promote member'))['promoted-peer-id']).toBe(hex)
  const id = await learner.id()
  expect(id.toString(16)).toBe(hex)
  const urls = [learner.peerUrl, learner.peerUrl.replace('127.0.0.1', 'localhost')]
  await client.cluster.update(id, urls)
  expect((await waitForLine(member, 'updated member'))['updated-remote-peer-urls']).toEqual(urls)
  await client.cluster.remove(id)
  expect((await waitForLine(member, 'removed member'))['removed-remote-peer-id']).toBe(hex)
})
