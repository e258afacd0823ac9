/** `conclave/raft` with real sockets and disks. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { startServer } from '../../server/index.js'
import {
  type ReplicaOptions,
  type ReplicatedStateMachine,
  startReplica,
} from '../../server/replica/index.js'
import { Journal } from './journal.js'

let directory: string
let ports: number[]
const running: { stop(): Promise<void> }[] = []

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'conclave-replica-'))
  ports = await findFreePorts(2)
})

afterEach(async () => {
  for (const replica of running.splice(0)) await replica.stop()
  await rm(directory, { recursive: true, force: true })
})

const getUrls = (i: number, scheme = 'http') => [`${scheme}://127.0.0.1:${ports[i]}`]

async function start<Command, Result, Snapshot>(
  machine: ReplicatedStateMachine<Command, Result, Snapshot>,
  { name = 'a', ...options }: Partial<ReplicaOptions> = {},
) {
  const defaults = { dataDir: join(directory, name), initialCluster: { a: getUrls(0) } }
  const replica = await startReplica(machine, { name, snapshotCount: 3, ...defaults, ...options })
  running.push(replica)
  return replica
}

test('a restart restores the last snapshot, large or small, and applies only later commands', async () => {
  let replica = await start(new Journal())
  for (const first of ['x'.repeat(200_000), 'clear']) {
    const lines = [first, ...'abcdefg']
    for (const line of lines) await replica.propose(line)
    await replica.stop()
    const journal = new Journal()
    replica = await start(journal)
    expect(journal.lines).toEqual(lines)
    expect(journal.applyCount).toBeLessThanOrEqual(3)
  }
})

test('a proposal that is refused says why, and the replica continues', async () => {
  const replica = await start(new Journal(), { maxRequestBytes: 100 })
  await expect(replica.propose('refuse')).rejects.toBeInstanceOf(RangeError)
  const expectRefusal = (command: unknown, code: string) =>
    expect(replica.propose(command as string)).rejects.toMatchObject({
      code,
      outcomeUnknown: false,
    })
  await expectRefusal('x'.repeat(100), 'request-too-large')
  await expectRefusal(() => {}, 'invalid-argument')
  expect(await replica.propose('a')).toBe(0)
  await replica.stop()
  await expectRefusal('b', 'closed')
  expect(await (await start(new Journal())).propose('c')).toBe(1)
})

test('apply may change the bytes of a command without changing the stored command', async () => {
  const seen: number[] = []
  const machine = { apply: (bytes: Buffer) => seen.push(bytes[0]!++), snapshot() {}, restore() {} }
  const replica = await start(machine)
  await replica.propose(Buffer.of(7))
  await replica.stop()
  await start(machine)
  expect(seen).toEqual([7, 7])
})

test('a failing snapshot or restore stops the replica and loses no command', async () => {
  const fail = () => {
    throw new Error('a bug')
  }
  const journal = new Journal()
  const replica = await start(journal)
  journal.snapshot = fail
  for (const line of 'abc') await replica.propose(line)
  await expect(replica.propose('d')).rejects.toMatchObject({ code: 'outcome-unknown' })
  expect((await replica.failed).message).toMatch(/`snapshot` .*a bug/)
  await replica.stop()
  await expect(start(Object.assign(new Journal(), { restore: fail }))).rejects.toThrow('`restore`')
  expect(await (await start(new Journal())).propose('e')).toBe(4)
})

test('a member joins over TLS, and can continue alone by force', async () => {
  const [a, b] = [getUrls(0, 'https'), getUrls(1, 'https')]
  const first = await start(new Journal(), { initialCluster: { a }, peerAutoTls: true })
  for (const line of 'abcde') await first.propose(line)
  await first.addMember(b, { isLearner: true })
  const options = { name: 'b', initialCluster: { a, b }, peerAutoTls: true }
  const second = await start(new Journal(), { ...options, initialClusterState: 'existing' })
  await second.ready()
  expect(await second.propose('f')).toBe(5)
  await Promise.all([first.stop(), second.stop()])
  const alone = await start(new Journal(), { ...options, forceNewCluster: true })
  expect(await alone.propose('g')).toBe(6)
})

test("servers and replicas refuse each other's data", async () => {
  const serve = (name: string) =>
    startServer({ dataDir: join(directory, name), listenClientUrls: [], listenPeerUrls: [] })
  await (await start(new Journal())).stop()
  await expect(serve('a')).rejects.toThrow('belongs to a replica')
  await (await serve('server')).stop()
  const dataDir = join(directory, 'server')
  await expect(start(new Journal(), { dataDir })).rejects.toThrow('belongs to a key-value server')
})

test.each<[string, object, object]>([
  ['`apply` of the state machine must not be async', { apply: async () => 0 }, {}],
  ['`restore` of the state machine must be a function', { restore: undefined }, {}],
  ['listenClientUrls', {}, { listenClientUrls: [] }],
  ['`initialCluster` must contain z=', {}, { name: 'z' }],
  ['`initialCluster` are required', {}, { initialCluster: undefined }],
])('an invalid start is refused: %s', async (text, methods, options) => {
  await expect(start(Object.assign(new Journal(), methods), options)).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringContaining(text),
  })
})
