/** Members count keys and leases against their heaps, as they count the database against its quota. */

import { afterEach, expect, jest, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { AlarmType } from '../../client/wire/generated/rpc.js'
import { KV, Lease } from '../../client/wire/methods.js'
import type { MemberOptions } from '../../server/config/config.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

/** Leaves a heap quota of 100,000 bytes. */
const HEAP_BYTES = 800_000

let sim: ClusterSimulation

afterEach(() => sim.stop())

/** Starts three members, of which one follower has a small heap. */
async function start(options: MemberOptions = {}) {
  sim = await ClusterSimulation.start(3, options)
  const leader = await sim.leader()
  const small = sim.machines.find((machine) => machine !== leader)!
  await reboot(small, HEAP_BYTES)
  const client = sim.client(leader)
  const remove = (key: string, rangeEnd = '') =>
    sim.runUntilSettled(
      client.call(KV.deleteRange, { key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) }),
    )
  return { leader, small, client, remove }
}

async function reboot(machine: MemberMachine, heapBytes: number): Promise<void> {
  await sim.kill(machine)
  await sim.boot(Object.assign(machine, { heapBytes }))
  await sim.run(3_000)
}

const longKey = (i: number) => `k${i}`.padEnd(2_000, '.')

async function repeatUntilRefused(write: (i: number) => Promise<unknown>): Promise<void> {
  const repeat = async () => {
    for (let i = 0; i < 5_000; i++) await write(i)
  }
  await expect(repeat()).rejects.toThrow(etcdErrors.noSpace.text)
}

const alarmsOf = ({ member }: MemberMachine) =>
  member!.machine.alarms.get(AlarmType.NOSPACE).map(({ memberID }) => memberID)

test('history is compacted before it fills the heap of any member, and recent history stays', async () => {
  const { leader, remove } = await start()
  const revisions: number[] = []
  for (let i = 0; i < 200; i++) {
    revisions.push((await sim.put(leader, longKey(i), 'v')).header!.revision)
    await remove(longKey(i))
    await sim.run(500)
    const past = Math.max(0, i - 8)
    expect(await sim.get(leader, longKey(past), { revision: revisions[past]! })).toBe('v')
  }
})

test('live keys near the quota do not shorten the history', async () => {
  const { leader } = await start()
  for (let i = 0; i < 38; i++) await sim.put(leader, longKey(i), 'v')
  const { header } = await sim.put(leader, 'k', 'old')
  await sim.put(leader, 'k', 'new')
  await sim.run(60_000)
  expect(await sim.get(leader, 'k', { revision: header!.revision })).toBe('old')
})

test('long keys raise NOSPACE, which ends after one deletion of all keys', async () => {
  const { leader, small, remove } = await start()
  await repeatUntilRefused((i) => sim.put(leader, longKey(i), 'v'))
  await reboot(small, HEAP_BYTES)
  await sim.run(70_000)
  expect(alarmsOf(leader)).toEqual([small.member!.id])
  expect(await sim.get(small, longKey(0))).toBe('v')
  await remove('k', 'l')
  await sim.until('the end of the alarm', () => alarmsOf(leader).length === 0, 15_000)
  await reboot(small, HEAP_BYTES)
  await sim.put(small, longKey(0), 'v')
  await sim.run(1_000)
  expect((await sim.fingerprints()).size).toBe(1)
})

test('leases raise NOSPACE, which ends when they are revoked', async () => {
  const { leader, client } = await start()
  await repeatUntilRefused((i) =>
    sim.runUntilSettled(client.call(Lease.leaseGrant, { ID: BigInt(i + 1), TTL: 3_600 })),
  )
  for (let ID = 1n; ID < 100n; ID++)
    await sim.runUntilSettled(client.call(Lease.leaseRevoke, { ID }))
  await sim.until('the end of the alarm', () => alarmsOf(leader).length === 0, 15_000)
})

test('the revisions of one key count', async () => {
  sim = await ClusterSimulation.start(1, { autoCompactionRetention: '1h' })
  const [machine] = sim.machines
  await reboot(machine!, HEAP_BYTES / 10)
  await repeatUntilRefused(() => sim.put(machine!, 'k', 'v'))
})

test('with a retention, the log names the compaction that ends the alarm, once', async () => {
  const warn = jest.spyOn(silentLog, 'warn')
  const remedies = (text: string) =>
    warn.mock.calls.filter(([line]) => line.includes(text)).map(([, fields]) => fields?.['remedy'])
  const { leader, client, remove } = await start({ autoCompactionRetention: '1h' })
  await repeatUntilRefused((i) => sim.put(leader, longKey(i), 'v'))
  await sim.run(5_000)
  expect(remedies('fill the memory')).toEqual([expect.stringContaining('conclave compaction')])
  expect(remedies('history holds')).toEqual([])
  const { revision } = (await remove('k', 'l')).header!
  await sim.run(70_000)
  expect(alarmsOf(leader)).toHaveLength(1)
  expect(remedies('history holds')).toEqual([
    expect.stringContaining(`\`conclave compaction ${revision}\``),
  ])
  await sim.runUntilSettled(client.call(KV.compact, { revision }))
  await sim.until('the end of the alarm', () => alarmsOf(leader).length === 0, 15_000)
  warn.mockRestore()
})

test('the logged compaction includes a deletion that was still in progress', async () => {
  sim = await ClusterSimulation.start(1, { autoCompactionRetention: '1h' })
  const machine = sim.machines[0]!
  await reboot(machine, HEAP_BYTES)
  await repeatUntilRefused((i) => sim.put(machine, longKey(i), 'v'))
  const warn = jest.spyOn(silentLog, 'warn')
  const { store } = machine.member!.machine
  const transaction = store.begin()
  for (const _ of transaction.deleteSteps({ from: 'k', to: 'l' }, () => {}));
  await sim.run(3_000)
  transaction.end()
  await sim.run(3_000)
  expect(warn.mock.calls.map(([, fields]) => fields?.['remedy'])).toEqual([
    expect.stringContaining(`compaction ${store.revision}\``),
  ])
  warn.mockRestore()
})

test('a member stops with the remedy if its log or its database exceeds the heap', async () => {
  const { leader, small } = await start()
  await sim.kill(small)
  for (let i = 0; i < 100; i++) await sim.put(leader, longKey(i), 'v')
  await sim.boot(small)
  await sim.until('the failure', () => small.failure !== undefined)
  expect(small.failure).toMatchObject({ code: 'HEAP_TOO_SMALL' })
  await reboot(small, 10 * HEAP_BYTES)
  expect(await sim.get(small, longKey(99))).toBe('v')
  await expect(reboot(small, HEAP_BYTES)).rejects.toThrow('--max-old-space-size')
})

test('a full member has room for a snapshot, and the transfer is counted', async () => {
  const { leader, small, remove } = await start({ snapshotCount: 5, snapshotCatchupEntries: 0 })
  await repeatUntilRefused((i) => sim.put(leader, longKey(i), 'v'))
  await sim.kill(small)
  for (let i = 0; i < 20; i++) await remove(longKey(i))
  await sim.run(1_000)
  await reboot(small, HEAP_BYTES)
  expect(await sim.get(small, longKey(19))).toBeUndefined()
  const [sender, receiver] = [leader.member!, small.member!]
  const sent = sender.monitored.peers.stats(receiver.id)!.sentSnapshots
  const received = receiver.monitored.peers.stats(sender.id)!.receivedSnapshots
  expect(sent.successes).toBeGreaterThan(0)
  expect(received).toMatchObject({ successes: sent.successes, inflight: 0 })
})
