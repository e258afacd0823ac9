/** Members tell when revisions were written, and say unknown for those that they did not witness. */

import { randomBytes } from 'node:crypto'
import { afterEach, expect, test } from '@jest/globals'
import { parseTime, resolveAtFlag } from '../../cli/core/flags/at-flag.js'
import { silentLog } from '../../client/host/log.js'
import { type Client, connect } from '../../client/index.js'
import { createFakeMembers } from '../support/client/fake-members.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

const FILE = '/data/member/revision-times'

let sim: ClusterSimulation | undefined

afterEach(async () => {
  await sim?.stop()
  sim = undefined
})

async function ask<T>(
  machines: MemberMachine | MemberMachine[],
  call: (client: Client) => Promise<T>,
): Promise<T> {
  const { clock, network } = sim!
  const endpoints = [machines].flat().map(({ clientUrl }) => clientUrl)
  const transport = network.createView('client')
  // The client starts with its first endpoint.
  const random = { next: () => 0, bytes: randomBytes }
  const client = connect({ endpoints, transport, clock, random, log: silentLog })
  return sim!.runUntilSettled(call(client).finally(() => client.close()))
}

/** Writes a key, and lets six seconds pass. */
async function write(machine: MemberMachine): Promise<{ revision: number; atMs: number }> {
  const { header } = await sim!.put(machine, 'k', 'v')
  const atMs = sim!.clock.wall()
  await sim!.run(6_000)
  return { revision: header!.revision, atMs }
}

/** Asks a member for the times of writes, and says for each whether the time is right. */
async function judge(machine: MemberMachine, ...writes: { revision: number; atMs: number }[]) {
  const revisions = writes.map(({ revision }) => revision)
  const times = await ask(machine, (client) => client.maintenance.revisionTimes(revisions))
  return times.map((timeMs, i) => {
    if (timeMs === undefined) return 'unknown'
    return Math.abs(timeMs - writes[i]!.atMs) <= 1_000 ? 'right' : 'wrong'
  })
}

test('times outlast a crash, and damage to their file loses only the samples that it hits', async () => {
  sim = await ClusterSimulation.start(1)
  const machine = sim.machines[0]!
  const writes = [await write(machine), await write(machine), await write(machine)]
  await sim.kill(machine)
  const file = await machine.disk.mount().open(FILE, 'write')
  await file.writeAt(file.size - 40, [Buffer.from('oops')])
  await file.close()
  await sim.boot(machine)
  await sim.leader()
  writes.push(await write(machine))
  expect(await judge(machine, ...writes)).toEqual(['right', 'unknown', 'right', 'right'])
})

test.each([
  ['was down', {}],
  ['was cut off', {}],
  ['was paused', {}],
  ['gets in a snapshot', { snapshotCount: 1, snapshotCatchupEntries: 1 }],
])('a member does not date the writes that it missed: %s', async (fault, options) => {
  sim = await ClusterSimulation.start(3, options)
  const leader = await sim.leader()
  const member = sim.machines.find((machine) => machine !== leader)!
  const before = await write(leader)
  if (fault === 'was cut off') sim.network.isolate(member.name, ['m1', 'm2', 'm3'])
  else if (fault === 'was paused') member.clock!.pause()
  else await sim.kill(member)
  const missed = [await write(leader), await write(leader), await write(leader)]
  sim.network.heal()
  member.clock!.resume()
  if (member.member === undefined) await sim.boot(member)
  await sim.run(4_000)
  const after = await write(leader)
  expect(await judge(member, before, after)).toEqual(['right', 'right'])
  expect(await judge(member, ...missed)).toEqual(['unknown', 'unknown', 'unknown'])
  expect(await judge(leader, ...missed)).toEqual(['right', 'right', 'right'])
  const at = (timeMs: number) => ask(member, (client) => client.maintenance.revisionAt(timeMs))
  expect(await at(missed[1]!.atMs)).toBeUndefined()
  expect(await at(after.atMs - 500)).toBe(missed[2]!.revision)
})

test('the client asks its other endpoints for what a member has missed, although one hangs', async () => {
  sim = await ClusterSimulation.start(5)
  const leader = await sim.leader()
  const [member, hanging] = sim.machines.filter((machine) => machine !== leader)
  const before = await write(leader)
  await sim.kill(member!)
  const missed = await write(leader)
  await sim.boot(member!)
  await write(leader)
  hanging!.clock!.pause()
  const [revision, flag, times] = await ask([member!, hanging!, leader], async (client) => {
    const { header } = await client.maintenance.status()
    expect(header.memberId).toBe(member!.member!.id)
    return Promise.all([
      client.maintenance.revisionAt(missed.atMs + 3_000),
      resolveAtFlag(client, new Date(missed.atMs + 3_000).toISOString()),
      client.maintenance.revisionTimes([before.revision, missed.revision, 1]),
    ])
  })
  hanging!.clock!.resume()
  expect([revision, flag]).toEqual([missed.revision, missed.revision])
  const near = ({ atMs }: typeof missed) => expect.closeTo(atMs, -3)
  expect(times).toEqual([near(before), near(missed), undefined])
})

test('--at finds the revision of a time, or says where the history ends', async () => {
  sim = await ClusterSimulation.start(1)
  const machine = sim.machines[0]!
  const [first, second] = [await write(machine), await write(machine)]
  const at = (text: string) => ask(machine, (client) => resolveAtFlag(client, text))
  expect([await at('9s ago'), await at('3 seconds ago')]).toEqual([first.revision, second.revision])
  await expect(at('1h ago')).rejects.toThrow(/does not reach that far; it goes back to \d/)
  await ask(machine, (client) => client.kv.compact(second.revision))
  const message = await at('9s ago').catch(String)
  expect(message).toMatch(`compacted up to revision ${second.revision}`)
  expect(await at(/(\S+)\.$/.exec(String(message))![1]!)).toBe(second.revision)
})

test('a server without the service has unknown times and no --at', async () => {
  const { client } = createFakeMembers(1)
  expect(await client.maintenance.revisionTimes([2, 3])).toEqual([undefined, undefined])
  await expect(client.maintenance.revisionAt(1)).rejects.toMatchObject({ code: 'unimplemented' })
  await expect(resolveAtFlag(client, '0s ago')).rejects.toThrow('does not record the times')
  await client.close()
})

test('--at takes durations, times of day and dates in the past', () => {
  const local = (day: number, hours: number, minutes: number) =>
    new Date(2025, 2, day, hours, minutes).getTime()
  const parse = (text: string) => parseTime(text, local(20, 12, 0))
  expect(
    ['1h30m ago', '90 minutes ago', '1 hour 30 min ago', '10:30', '2025-03-20 10:30'].map(parse),
  ).toEqual(Array(5).fill(local(20, 10, 30)))
  expect(['1d ago', '2025-03-19T12:00'].map(parse)).toEqual(Array(2).fill(local(19, 12, 0)))
  expect(parse('23:15')).toBe(local(19, 23, 15))
  expect(parse('2025-03-01T03:12:00+01:00')).toBe(Date.UTC(2025, 2, 1, 2, 12))
  for (const text of [
    '',
    '10',
    '10 ago',
    '-5m ago',
    '25:00',
    '2025-02-30',
    '2025-13-01',
    '9999w ago',
  ])
    expect(() => parse(text)).toThrow('--at must be a time')
  expect(() => parse('2026-01-01')).toThrow('in the future')
})
