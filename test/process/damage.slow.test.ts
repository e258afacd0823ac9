/**
 * Flips bits, zeroes blocks and puts back older copies of blocks in the database of a real member,
 * before its start and while it runs.
 * Whatever the member returns or sends must be what it stored, and if it ends, it must say why.
 */

import {
  closeSync,
  cpSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { withBackupFile } from '../../server/backup/backup-file.js'
import { NodeDisk } from '../../server/host/disk/node.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { listSeeds } from '../support/depth.js'
import {
  ProcessCluster,
  type ProcessMember,
  waitFor,
} from '../support/processes/process-cluster.js'
import { SeededRandom } from '../support/random.js'

const BLOCK_BYTES = 4096
const PAGE_SIZE_AT = 48
const KEYS = 1_500

let cluster: ProcessCluster
let member: ProcessMember
let file: string
let revision: number
/** The blocks that the last commits have overwritten. */
const olderBlocks: { start: number; bytes: Buffer }[] = []
const expected = new Map<string, unknown>()

type Read = (client: Client, signal: AbortSignal) => Promise<unknown>

const readKeys =
  (back: number): Read =>
  async (client, signal) => {
    const { kvs } = await client.kv.getAll(
      { all: true },
      { revision: revision - back, serializable: true, signal },
    )
    return JSON.stringify(kvs)
  }

const READS = {
  keys: readKeys(0),
  oldKeys: readKeys(KEYS / 4),
  async events(client, signal) {
    const events: string[] = []
    for await (const event of client.watch(
      { all: true },
      { startRevision: revision - KEYS / 2, signal },
    )) {
      events.push(JSON.stringify(event))
      if (event.kv.modRevision === revision) return events
    }
    throw new Error('The watch has ended')
  },
  leases: async (client, signal) => `${(await client.lease.list({ signal })).sort()}`,
  users: (client, signal) => client.auth.users.list({ signal }),
  role: async (client, signal) =>
    JSON.stringify(await client.auth.roles.get('readers', { signal })),
  member: async (client, signal) =>
    (await client.cluster.list({ signal }))
      .filter(({ isLearner }) => !isLearner)
      .map(({ id, name, peerUrls }) => `${[id, name, peerUrls]}`),
  async backup(client, signal) {
    const path = `${member.dataDir}.backup`
    await client.maintenance.saveSnapshot(path, { signal })
    return withBackupFile(new NodeDisk(), path, 'required', async ({ database }) => {
      const records: string[] = []
      for (const name of ['key', 'lease', 'authUsers', 'authRoles'])
        for await (const pairs of database.leaves(name))
          for (const [key, value] of pairs)
            records.push(`${key} ${Buffer.from(value).toString('hex')}`)
      return records
    })
  },
} satisfies Record<string, Read>

async function fill(client: Client, random: SeededRandom): Promise<void> {
  const leases = await Promise.all(Array.from({ length: 200 }, () => client.lease.grant(86_400)))
  const write = (i: number) => {
    const key = `orders/${random.int(KEYS)}`
    const value = random.bytes(i % 100 === 0 ? 9_000 : random.between(1, 200))
    return i % 7 === 3
      ? client.kv.delete(key)
      : client.kv.put(key, value, { lease: random.pick(leases) })
  }
  await Promise.all(Array.from({ length: 2 * KEYS }, (_, i) => write(i)))
  await client.kv.compact(KEYS, { physical: true })
  await client.auth.roles.add('readers')
  await client.auth.roles.grant('readers', 'read', { prefix: 'orders/' })
  for (let i = 0; i < 60; i++) await client.auth.users.add(`user-${i}`)
}

/** Changes keys, leases, users and roles in several commits, and keeps the blocks that they replace. */
async function change(client: Client): Promise<void> {
  const copies = []
  for (let i = 0; i < 12; i++) {
    copies.push(readFileSync(file))
    if (i % 3 === 0) await client.auth.users.delete(`user-${i}`)
    if (i % 3 === 1) await client.auth.roles.grant('readers', 'read', { prefix: `${i}/` })
    await client.kv.put('last', `${i}`, { lease: await client.lease.grant(86_400) })
    // The hash waits for a commit.
    await client.maintenance.hash(member.endpoint)
  }
  revision = (await client.kv.get('last'))!.modRevision
  const last = readFileSync(file)
  for (const copy of copies)
    for (let start = 0; start < copy.length; start += BLOCK_BYTES) {
      const bytes = copy.subarray(start, start + BLOCK_BYTES)
      if (!bytes.equals(last.subarray(start, start + BLOCK_BYTES)))
        olderBlocks.push({ start, bytes })
    }
}

function connectTo({ endpoint }: ProcessMember): Client {
  return connectPatiently({ endpoints: endpoint })
}

beforeAll(async () => {
  cluster = await ProcessCluster.start(1, {
    flags: ['--heartbeat-interval=20', '--election-timeout=200'],
  })
  member = cluster.members[0]!
  file = join(member.dataDir, 'member', 'db')
  // The lease of a pipeline would be among the expected ones, and ends at some later time.
  const client = connectPatiently({ endpoints: member.endpoint, pipeline: 'off' })
  await fill(client, new SeededRandom(1))
  await client.maintenance.defragment(member.endpoint)
  await change(client)
  for (const [name, read] of Object.entries(READS))
    expected.set(name, await read(client, new AbortController().signal))
  client.close()
  await member.end('SIGTERM')
  cpSync(member.dataDir, `${member.dataDir}.intact`, { recursive: true })
})
afterAll(() => cluster?.stop())

/** Damages a block that has data. A quarter of the bits are in the header of a page or of its records. */
function corruptBlock(random: SeededRandom): void {
  const bytes = readFileSync(file)
  let at = 0
  do at = random.int(bytes.length)
  while (bytes[at] === 0)
  const start = at - (at % BLOCK_BYTES)
  if (random.chance(0.25)) at = start + random.int(48)
  const descriptor = openSync(file, 'r+')
  if (random.chance(0.3)) writeSync(descriptor, Buffer.alloc(BLOCK_BYTES), 0, BLOCK_BYTES, start)
  else writeSync(descriptor, Buffer.of(bytes[at]! ^ (1 << random.int(8))), 0, 1, at)
  closeSync(descriptor)
}

function putBack({ start, bytes }: (typeof olderBlocks)[number]): void {
  const descriptor = openSync(file, 'r+')
  writeSync(descriptor, bytes, 0, BLOCK_BYTES, start)
  closeSync(descriptor)
}

/** Returns whether the member has started. */
async function start(): Promise<boolean> {
  member.start()
  await waitFor('the start', async () => !member.isUp || !!(await member.status())?.leader)
  return member.isUp
}

/** Adds a learner, which gets a snapshot, and returns its keys. */
const readFromLearner: Read = async (client, signal) => {
  const learner = await cluster.prepareMember()
  await client.cluster.addLearner(learner.peerUrl, { signal })
  const other = connectTo(learner)
  learner.start()
  try {
    await waitFor(
      'the snapshot',
      async () => signal.aborted || (await learner.status())?.header?.revision === revision,
    )
    return await READS.keys(other, signal)
  } finally {
    other.close()
    await learner.end()
  }
}

const defragmentAndRead: Read = async (client, signal) => {
  await client.maintenance.defragment(member.endpoint, { signal })
  return READS.keys(client, signal)
}

/** Runs the reads in a random order, until the member ends. */
async function checkReads(
  random: SeededRandom,
  changing = [readFromLearner, defragmentAndRead],
): Promise<void> {
  const [client, ended] = [connectTo(member), new AbortController()]
  cleanups.push(() => client.close())
  const waitForEnd = () => waitFor('the member to end', () => !member.isUp || ended.signal.aborted)
  const watching = waitForEnd().finally(() => ended.abort())
  const others = changing.map((read) => ['keys', read] as const)
  try {
    for (const [name, read] of random.shuffle([...Object.entries(READS), ...others])) {
      const result = await read(client, ended.signal).catch(() => watching)
      if (ended.signal.aborted) break
      expect([name, result]).toEqual([name, expected.get(name)])
    }
  } finally {
    ended.abort()
    await watching
  }
}

async function resetMember(): Promise<void> {
  await member.end()
  rmSync(member.dataDir, { recursive: true })
  cpSync(`${member.dataDir}.intact`, member.dataDir, { recursive: true })
}

test.each(listSeeds(6, 40))(
  'a damaged member returns no wrong data, with seed %d',
  async (seed) => {
    const random = new SeededRandom(seed)
    await resetMember()
    const isRunning = seed % 2 === 0
    const older = seed % 4 < 2 ? undefined : random.pick(olderBlocks)
    const damage = () => (older ? putBack(older) : corruptBlock(random))
    if (!isRunning) damage()
    if (await start()) {
      if (isRunning) damage()
      await checkReads(random)
    }
    if (member.isUp || member.stderr.includes(`${file} is damaged`)) return
    // LMDB can end the process without a message, so the next start must have one.
    expect(member.stderr).not.toContain('MDB_')
    if (!(await start())) return void (await member.waitForLog(`${file} is damaged`))
    // An older meta page only undoes the last commit, which the log repeats.
    expect(older?.start).toBeLessThan(2 * readFileSync(file).readUInt32LE(PAGE_SIZE_AT))
    await checkReads(random, [])
    expect(member.isUp).toBe(true)
  },
)

test.each(listSeeds(1, 5))('an intact member reports no damage, with seed %d', async (seed) => {
  await resetMember()
  expect(await start()).toBe(true)
  await checkReads(new SeededRandom(seed))
  expect(member.isUp).toBe(true)
  await member.end('SIGKILL')
  expect(await start()).toBe(true)
})

test('a client gets the right value from another member', async () => {
  const three = await ProcessCluster.start(3)
  cleanups.push(() => three.stop())
  const leader = await three.leader()
  const client = connectTo(leader)
  cleanups.push(() => client.close())
  // The value is too large for the member's cache.
  await client.kv.put('limit', '<1000>'.padEnd(1_000_000))
  await client.maintenance.hash(leader.endpoint)
  const path = join(leader.dataDir, 'member', 'db')
  writeFileSync(path, readFileSync(path, 'latin1').replace('<1000>', '<9000>'), {
    encoding: 'latin1',
    flag: 'r+',
  })
  await waitFor('a read at the damaged member', async () => {
    // Each client starts with a random endpoint.
    const reader = connectPatiently({ endpoints: three.endpoints })
    const read = await reader.kv.get('limit').finally(() => reader.close())
    expect(read!.text().trim()).toBe('<1000>')
    return !leader.isUp
  })
  await leader.waitForLog(`${path} is damaged`)
})
