/** Waiting for an election, and the choice of the next leader. */

import { describe, expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import type { RaftStatus } from '../../raft/raft.js'
import { chooseSuccessor, LeaderTracker, type LeaderTrackerOptions } from './leader-tracker.js'

describe('the wait for an election', () => {
  /** Returns a tracker that has just lost its leader. */
  function loseLeader() {
    const clock = new VirtualClock({ nowMs: 5_000 })
    const status = { leader: 0n, term: 1 }
    const tracker = new LeaderTracker({
      ...{ clock, log: silentLog, selfId: 1n, electionTimeoutMs: 1_000 },
      raft: () => status,
      leaseDuty: { stop: () => {} },
    } as unknown as LeaderTrackerOptions)
    const setLeader = (leader: bigint) => {
      status.leader = leader
      tracker.updateLeader()
    }
    setLeader(2n)
    setLeader(0n)
    const endsMs: number[] = []
    const wait = () => void tracker.waitForElection().then(() => endsMs.push(clock.now() - 5_000))
    return { clock, tracker, setLeader, wait, endsMs }
  }

  test('ends with the next leader, after each loss', async () => {
    const { clock, setLeader, wait, endsMs } = loseLeader()
    for (const leader of [3n, 2n]) {
      wait()
      clock.after(40, () => setLeader(leader))
      await clock.run(100)
      setLeader(0n)
    }
    expect([endsMs, clock.timerCount]).toEqual([[40, 140], 0])
  })

  test('ends an election timeout after the loss, however late it began', async () => {
    const { clock, wait, endsMs } = loseLeader()
    for (const atMs of [0, 900, 1_500]) clock.after(atMs, wait)
    await clock.run(5_000)
    expect(endsMs).toEqual([1_000, 1_000, 1_500])
  })

  test('ends when the member stops', async () => {
    const { clock, tracker, wait, endsMs } = loseLeader()
    wait()
    clock.after(10, () => tracker.stop())
    await clock.run(100)
    expect([endsMs, clock.timerCount]).toEqual([[10], 0])
  })
})

describe('the successor of a leader', () => {
  type Follower = { match: number; recentActive?: true; isLearner?: true; isLost?: true }
  function choose(...followers: Follower[]): bigint | undefined {
    const all = [{ match: 9, recentActive: true }, ...followers]
    const progress = new Map(all.map((one, i) => [BigInt(i), { recentActive: false, ...one }]))
    return chooseSuccessor({ id: 0n, progress } as unknown as RaftStatus, {
      activeSinceMs: (id) => (followers[Number(id) - 1]?.isLost ? undefined : 0),
    })
  }

  test('is the active voter with the longest log', () => {
    const active = { recentActive: true } as const
    expect(choose({ match: 5, ...active }, { match: 7, ...active }, { match: 9 })).toBe(2n)
    expect(choose({ match: 9, isLearner: true, ...active }, { match: 5, ...active })).toBe(2n)
  })

  test('is a connected voter right after Raft has forgotten which are active', () => {
    expect(choose({ match: 9, isLost: true }, { match: 5 }, { match: 7 })).toBe(3n)
  })

  test('is never a voter whose connection has just ended', () => {
    expect(choose({ match: 9, recentActive: true, isLost: true })).toBeUndefined()
  })
})
