/** When a member replaces a leader whose connection has ended. */

import { expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import type { RaftStatus, Role } from '../../raft/raft.js'
import { LeaderFailover } from './leader-failover.js'

const LEADER = 9n

/** Creates a failover with a simulated Raft, and records the calls that it receives. */
function setup() {
  const clock = new VirtualClock()
  const harness = {
    clock,
    leader: LEADER,
    hasEnded: true,
    role: 'preCandidate' as Role,
    term: 1,
    calls: [] as string[],
    failover: undefined as unknown as LeaderFailover,
  }
  harness.failover = new LeaderFailover({
    clock,
    random: { next: () => 0.5, bytes: (length) => new Uint8Array(length) },
    log: silentLog,
    raft: {
      get status() {
        const { leader, role, term } = harness
        return { leader, role, term } as RaftStatus
      },
      reportExit: () => {
        harness.calls.push('report')
        harness.leader = 0n
      },
      retryElection: () => harness.calls.push('retry'),
    },
    hasEnded: async () => harness.hasEnded,
  })
  return harness
}

test('a leader whose process has ended is replaced once', async () => {
  const harness = setup()
  harness.failover.onDisconnected(LEADER)
  harness.failover.onDisconnected(LEADER)
  await harness.clock.run(1)
  harness.leader = 2n
  await harness.clock.run(10_000)
  expect(harness.calls).toEqual(['report'])
})

test('an election without a result is repeated a few times', async () => {
  const harness = setup()
  harness.failover.onDisconnected(LEADER)
  await harness.clock.run(60_000)
  expect(harness.calls).toEqual(['report', 'retry', 'retry', 'retry'])
})

test('an election is left to the member that has got the vote of this one', async () => {
  const harness = setup()
  harness.failover.onDisconnected(LEADER)
  await harness.clock.run(1)
  Object.assign(harness, { role: 'follower', term: 2 })
  await harness.clock.run(60_000)
  expect(harness.calls).toEqual(['report'])
})

test('a leader that reappears through a delayed message is reported again', async () => {
  const harness = setup()
  harness.failover.onDisconnected(LEADER)
  await harness.clock.run(1)
  harness.leader = LEADER
  await harness.clock.run(200)
  expect(harness.calls.slice(0, 2)).toEqual(['report', 'report'])
})

test('a running leader and other members are left alone', async () => {
  const harness = setup()
  harness.failover.onDisconnected(2n)
  harness.hasEnded = false
  harness.failover.onDisconnected(LEADER)
  await harness.clock.run(10_000)
  expect(harness.calls).toEqual([])
  harness.hasEnded = true
  harness.failover.onDisconnected(LEADER)
  await harness.clock.run(1)
  expect(harness.calls).toEqual(['report'])
})

test('nothing happens after a stop', async () => {
  const harness = setup()
  harness.failover.onDisconnected(LEADER)
  harness.failover.stop()
  await harness.clock.run(10_000)
  expect(harness.calls).toEqual([])
  expect(harness.clock.timerCount).toBe(0)
})
