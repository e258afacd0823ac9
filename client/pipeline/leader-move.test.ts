/** Tests when and how the pipeline moves from a follower to the leader. */

import { expect, test } from '@jest/globals'
import { neverAnswer } from '../../test/support/client/fake-members.js'
import { createFakePipeline, type PipelineMember } from '../../test/support/client/fake-pipeline.js'
import type { ConnectOptions } from '../options/connect-options.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import { MOVE_TIMEOUT_MS } from './leader-move.js'
import {
  FORWARDED_RESPONSES_MIN,
  MOVE_INTERVAL_MS_MAX,
  MOVE_INTERVAL_MS_MIN,
} from './leader-preference.js'

/** Creates members 1 to 3. The client uses member 1, and member 3 is the leader. */
function createCluster(options: Partial<ConnectOptions> = {}) {
  const { client, clock, members, first } = createFakePipeline(3, options)
  const elect = (leader: bigint) => {
    for (const [i, member] of members.entries()) {
      const header = { clusterId: 7n, memberId: BigInt(i + 1) }
      member.header = { ...header, leaderId: header.memberId === leader ? 0n : leader }
      member.onStatus = () => ({ header, leader })
    }
  }
  elect(3n)
  /** Writes one key after another, and returns the time that this took, in milliseconds. */
  const write = async (count = 2 * FORWARDED_RESPONSES_MIN) => {
    const startedAtMs = clock.now()
    for (let i = 0; i < count; i++) {
      let isSettled = false
      const put = client.kv.put('k', `${i}`).finally(() => {
        isSettled = true
      })
      await clock.run(0)
      while (!isSettled) await clock.run(10)
      await put
    }
    return clock.now() - startedAtMs
  }
  return { client, clock, members, follower: first, leader: members[2]!, elect, write }
}

const sequences = ({ streams }: PipelineMember) =>
  streams.flatMap(({ calls }) => calls.map(({ sequence }) => sequence))
const countOpen = ({ streams }: PipelineMember) =>
  streams.filter(({ stream }) => stream.closed === undefined).length

test('a client that keeps writing moves, although another member does not respond', async () => {
  const { client, members, follower, leader, write } = createCluster()
  members[1]!.onStatus = neverAnswer
  expect(await write(40)).toBe(0)
  expect(members.map(countOpen)).toEqual([0, 0, 1])
  expect([...sequences(follower), ...sequences(leader)]).toEqual(
    Array.from({ length: 40 }, (_, i) => i + 1),
  )
  // The follower may not have applied the client's last write yet.
  await client.kv.get('k', { serializable: true })
  expect(leader.unaryCalls).toContain('range')
})

test('pending calls get their responses from the follower before later ones are sent', async () => {
  const { client, clock, follower, leader, write } = createCluster()
  const status = leader.onStatus()
  leader.onStatus = () => new Promise((resolve) => clock.after(10, () => resolve(status)))
  await write(20)
  follower.behavior = 'mute'
  const [get, put] = [client.kv.get('k'), client.kv.put('k', 'pending')]
  await clock.run(20)
  const later = client.kv.put('k', 'later')
  await clock.run(20)
  expect(leader.streams).toEqual([])
  follower.sendWithheld()
  expect([(await get)?.version, (await put).revision, (await later).revision]).toEqual([21, 22, 23])
  expect(sequences(leader)).toEqual([22])
})

test.each<[string, Partial<PipelineMember>, number]>([
  ['refuses connections', { isUp: false }, 0],
  ['does not respond', { onStatus: neverAnswer, behavior: 'deaf' }, 0],
  ['has stepped down', { onStatus: () => ({ header: { clusterId: 7n, memberId: 3n } }) }, 0],
  ['has no pipeline', { behavior: 'without-pipeline' }, 0],
  ['rejects the session', { rejectHello: () => etcdErrors.leaseNotFound.error() }, 0],
  ['lacks a write', { applied: (applied) => applied - 1 }, 0],
  ['shares its address with another member', { header: { clusterId: 7n, memberId: 2n } }, 0],
  ['shares its address with another cluster', { header: { clusterId: 6n, memberId: 3n } }, 0],
  ['does not accept the stream in time', { behavior: 'deaf' }, MOVE_TIMEOUT_MS],
])('the client keeps its stream if the leader %s', async (_, fault, delayMs) => {
  const { members, follower, leader, write } = createCluster()
  Object.assign(leader, fault)
  expect(await write(60)).toBe(delayMs)
  expect(follower.stream.calls).toHaveLength(60)
  expect(members.map(countOpen)).toEqual([1, 0, 0])
})

test('reads and a few writes do not move the stream', async () => {
  const { client, leader, write } = createCluster()
  await write(FORWARDED_RESPONSES_MIN - 1)
  for (let i = 0; i < 50; i++) await client.kv.get('k')
  expect(leader.streams).toEqual([])
})

test('the stream stays with preferLeader: false', async () => {
  const { leader, write } = createCluster({ preferLeader: false })
  await write()
  expect(leader.streams).toEqual([])
})

test('the stream stays on a server that does not name the leader', async () => {
  const { follower, leader, write } = createCluster()
  follower.header = { clusterId: 7n, memberId: 1n }
  await write(1)
  leader.unaryCalls.length = 0
  await write()
  expect([leader.streams, leader.unaryCalls]).toEqual([[], []])
})

test('moves become rarer while the leader keeps changing, until it has been stable', async () => {
  const { clock, members, follower, elect, write } = createCluster()
  const listMoves = async (intervals: number) => {
    const moves: number[] = []
    for (let i = 0; i < intervals; i++) {
      const index = countOpen(follower) === 1 ? 2 : 0
      elect(BigInt(index + 1))
      await write()
      if (countOpen(members[index]!) === 1) moves.push(i)
      await clock.run(MOVE_INTERVAL_MS_MIN)
    }
    return moves
  }
  await write(1)
  expect(await listMoves(9)).toEqual([0, 1, 3, 7])
  await clock.run(2 * MOVE_INTERVAL_MS_MAX)
  expect(await listMoves(3)).toEqual([0, 1])
})

test.each(['breaks', 'is closed'])('a move ends if the stream on the follower %s', async (how) => {
  const { client, clock, follower, leader, write } = createCluster()
  leader.behavior = 'deaf'
  await write(FORWARDED_RESPONSES_MIN)
  expect(countOpen(leader)).toBe(1)
  if (how === 'breaks') follower.breakStreams()
  else client.close()
  await clock.run(1)
  expect(countOpen(leader)).toBe(0)
  if (how === 'breaks') expect(await write(1)).toBe(0)
})
