/** A follower that is behind says nothing about that time, in whichever order its messages arrive. */

import { expect, test } from '@jest/globals'
import type { Clock } from '../../../client/host/clock.js'
import { Entry, Message, MessageType } from '../../../client/wire/generated/raft.js'
import { RevisionMap } from './revision-map.js'
import type { RevisionMapStore } from './revision-map-file.js'
import { RevisionSampler, type RevisionSamplerOptions } from './revision-sampler.js'

const [TERM, RESTART_MS, TICK_MS] = [2, 60_000, 100]

test.each([0, 1, 20, 100])(
  'after a restart, %i heartbeats arrive before the missed entries',
  (heartbeats) => {
    let nowMs = RESTART_MS
    const map = new RevisionMap([{ first: 5, last: 5, fromMs: 1_000, toMs: 1_000 }])
    const confState = { voters: [1n, 2n, 3n] }
    const status = { role: 'follower', term: TERM, lastIndex: 5, commit: 5, applied: 5, confState }
    const sampler = new RevisionSampler({
      clock: { now: () => nowMs, wall: () => nowMs } as Clock,
      electionTimeoutMs: 1_000,
      file: { map, save: async () => {} } as RevisionMapStore,
      raft: { status, isInstalling: false } as unknown as RevisionSamplerOptions['raft'],
      revision: () => status.applied,
    })
    const receive = (type: MessageType, commit: number, applyUpTo = status.applied) => {
      sampler.onReceived([Message.create({ type, term: TERM, commit, index: status.applied })])
      while (status.applied < applyUpTo)
        sampler.onApplied(Entry.create({ term: TERM, index: ++status.applied }))
      nowMs += TICK_MS
      sampler.onTick()
    }
    for (let i = 0; i < heartbeats; i++) receive(MessageType.HEARTBEAT, 5)
    receive(MessageType.APPEND, 9, 9)
    const caughtUpMs = nowMs
    receive(MessageType.APPEND, 9, 10)

    expect([5, 6, 9, 10].map((one) => map.timeOf(one))).toEqual([
      1_000,
      undefined,
      undefined,
      nowMs,
    ])
    const at = (timeMs: number) => map.revisionAt(timeMs, 10)
    expect([RESTART_MS - 1_000, caughtUpMs - 1].map(at)).toEqual([undefined, undefined])
    expect([nowMs - 1, nowMs].map(at)).toEqual([9, 10])
  },
)
