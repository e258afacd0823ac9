/** A member dates a revision only with proof that its entry was committed a moment ago. */

import { expect, test } from '@jest/globals'
import type { Clock } from '../../../client/host/clock.js'
import { Entry } from '../../../client/wire/generated/raft.js'
import { RevisionMap } from './revision-map.js'
import type { RevisionMapStore } from './revision-map-file.js'
import { RevisionSampler, type RevisionSamplerOptions } from './revision-sampler.js'

const [TERM, RESTART_MS, TICK_MS] = [2, 60_000, 100]

/** Restarts a member at revision 5. Each entry makes the revision of its index. */
function restart(role: 'follower' | 'leader') {
  let nowMs = RESTART_MS
  const map = new RevisionMap([{ first: 5, last: 5, fromMs: 1_000, toMs: 1_000 }])
  const status = { role, leader: 1n, term: TERM, lastIndex: 5, commit: 5, applied: 5 }
  const requests: number[] = []
  const raft = { status, isInstalling: false, readIndex: (one: number) => requests.push(one) }
  const sampler = new RevisionSampler({
    clock: { now: () => nowMs, wall: () => nowMs } as Clock,
    electionTimeoutMs: 1_000,
    file: { map, save: async () => {} } as RevisionMapStore,
    raft: raft as unknown as RevisionSamplerOptions['raft'],
    revision: () => status.applied,
  })
  sampler.onLeadershipChanged()
  const tick = (count: number) => {
    for (let i = 0; i < count; i++) {
      nowMs += TICK_MS
      sampler.onTick()
    }
    return nowMs
  }
  const apply = (upTo: number, term = TERM) => {
    while (status.applied < upTo) sampler.onApplied(Entry.create({ term, index: ++status.applied }))
    return tick(1)
  }
  return { map, status, sampler, requests, tick, apply }
}

test.each([0, 1, 20, 100])('a follower catches up %i ticks after its restart', (ticks) => {
  const { map, sampler, requests, tick, apply } = restart('follower')
  tick(ticks)
  sampler.onReadConfirmed(requests.at(-1)!, 9)
  const caughtUpMs = apply(9)
  const writtenMs = apply(10)

  const times = [5, 6, 9, 10].map((one) => map.timeOf(one))
  expect(times).toEqual([1_000, undefined, undefined, writtenMs])
  const at = (timeMs: number) => map.revisionAt(timeMs, 10)
  expect([RESTART_MS - 1_000, caughtUpMs - 1].map(at)).toEqual([undefined, undefined])
  expect([writtenMs - 1, writtenMs].map(at)).toEqual([9, 10])
})

test.each([
  [10, true],
  [50, false],
])('a follower whose messages take %i ticks dates a revision: %s', (ticks, isDated) => {
  const { map, sampler, requests, tick, apply } = restart('follower')
  tick(ticks)
  sampler.onReadConfirmed(requests[0]!, 5)
  const appliedMs = apply(6)
  expect(map.timeOf(6)).toBe(isDated ? appliedMs : undefined)
})

test('a leader dates neither an entry that it appended long ago, nor one of its successor', () => {
  const { map, status, tick, apply } = restart('leader')
  status.lastIndex = 6
  const writtenMs = apply(6)
  status.lastIndex = 7
  tick(50)
  apply(7)
  apply(8, TERM + 1)
  expect([6, 7, 8].map((one) => map.timeOf(one))).toEqual([writtenMs, undefined, undefined])
})
