/** The messages that a leader sends: limits, batches and snapshots. */

import { describe, expect, test } from '@jest/globals'
import { type Message, MessageType } from '../../client/wire/generated/raft.js'
import { acknowledge, drain, from, leader, member, sent } from './member.test.fixture.js'
import type { Raft } from './raft.js'

describe('limits', () => {
  test('all proposals since the last ready() share a message', () => {
    const raft = leader()
    for (let i = 0; i < 5; i++) raft.propose(new Uint8Array(1))
    const appends = sent(drain(raft), MessageType.APPEND)
    expect(appends.map(({ to, entries }) => [to, entries.length])).toEqual([
      [2n, 5],
      [3n, 5],
    ])
  })

  test('appends are split by size and stop when the window is full', () => {
    const raft = leader({ appendBytesMax: 250, inflightBytesMax: 500 })
    for (let i = 0; i < 9; i++) raft.propose(new Uint8Array(100))
    const appends = sent(drain(raft), MessageType.APPEND).filter(({ to }) => to === 2n)
    expect(appends.map(({ entries }) => entries.length)).toEqual([2, 2, 2])
    acknowledge(raft, 2n, 4)
    const more = sent(drain(raft), MessageType.APPEND).filter(({ to }) => to === 2n)
    expect(more.flatMap(({ entries }) => entries.map(({ index }) => index))).toEqual([9, 10])
  })

  test('a follower forwards all proposals since the last ready() in one message', () => {
    const raft = member()
    from(raft, 2n, MessageType.HEARTBEAT, { term: 2 })
    for (let i = 0; i < 3; i++) raft.propose(new Uint8Array(1))
    expect(sent(drain(raft), MessageType.PROPOSE)).toMatchObject([{ entries: { length: 3 } }])
  })

  test('proposals are dropped while too many bytes are uncommitted', () => {
    const raft = leader({ uncommittedBytesMax: 100 })
    raft.propose(new Uint8Array(60))
    expect(() => raft.propose(new Uint8Array(60))).toThrow(
      expect.objectContaining({ name: 'ProposalDropped', reason: 'overloaded' }),
    )
    drain(raft)
    acknowledge(raft, 2n, 3)
    raft.propose(new Uint8Array(1_000))
    expect(raft.state.lastIndex).toBe(4)
  })

  test('committed entries are delivered in batches', () => {
    const raft = leader({ applyBytesMax: 50 })
    for (let i = 0; i < 4; i++) raft.propose(new Uint8Array(10))
    drain(raft)
    acknowledge(raft, 2n, 6)
    const portions = drain(raft).map((ready) => ready.committed.length)
    expect(portions.filter((count) => count > 0)).toEqual([1, 1, 1, 1])
  })
})

test('a follower does not acknowledge an append that only announces a commit', () => {
  const raft = leader()
  raft.propose(new Uint8Array(1))
  const findAppend = () => sent(drain(raft), MessageType.APPEND).findLast(({ to }) => to === 3n)!
  expect(findAppend().isCommitNotice).toBe(false)
  acknowledge(raft, 2n, 3)
  expect(findAppend()).toMatchObject({ isCommitNotice: true, commit: 3 })
  // The first acknowledgment may be lost, so the leader asks for another.
  from(raft, 3n, MessageType.HEARTBEAT_RESPONSE)
  expect(findAppend()).toMatchObject({ isCommitNotice: false, entries: [] })

  const follower = member()
  const entries = [{ index: 2, term: 2, type: 0 as const, data: new Uint8Array(0) }]
  from(follower, 2n, MessageType.APPEND, { term: 2, index: 1, logTerm: 1, entries })
  expect(sent(drain(follower), MessageType.APPEND_RESPONSE)).toHaveLength(1)
  const notice = { term: 2, index: 2, logTerm: 2, commit: 2, isCommitNotice: true }
  from(follower, 2n, MessageType.APPEND, notice)
  const output = drain(follower)
  expect(output.flatMap(({ committed }) => committed)).toEqual(entries)
  expect(sent(output, MessageType.APPEND_RESPONSE)).toEqual([])
})

describe('snapshot', () => {
  function lagging(): Raft {
    const raft = leader()
    from(raft, 3n, MessageType.APPEND_RESPONSE, { index: 2 })
    for (let i = 0; i < 3; i++) raft.propose(new Uint8Array(1))
    drain(raft)
    acknowledge(raft, 2n, 5)
    drain(raft)
    raft.compact(5)
    return raft
  }

  function refuse(raft: Raft): Message[] {
    from(raft, 3n, MessageType.APPEND_RESPONSE, {
      index: 5,
      reject: true,
      rejectHint: 2,
      logTerm: 2,
    })
    return sent(drain(raft), MessageType.SNAPSHOT)
  }

  test('is sent once, even if an outdated response arrives later', () => {
    const raft = lagging()
    expect(refuse(raft)).toMatchObject([{ to: 3n, snapshot: { index: 5 } }])
    raft.reportSnapshot(3n, true)
    acknowledge(raft, 3n, 2)
    expect(sent(drain(raft), MessageType.SNAPSHOT)).toEqual([])
    acknowledge(raft, 3n, 5)
    expect(raft.state.progress.get(3n)).toMatchObject({ state: 'replicate', match: 5 })
  })

  test('is not sent to a member that does not respond', () => {
    const raft = lagging()
    for (let i = 0; i < 10; i++) {
      raft.tick()
      from(raft, 2n, MessageType.HEARTBEAT_RESPONSE)
    }
    raft.reportUnreachable(3n)
    expect(sent(drain(raft), MessageType.SNAPSHOT)).toEqual([])
    from(raft, 3n, MessageType.HEARTBEAT_RESPONSE)
    expect(sent(drain(raft), MessageType.SNAPSHOT)).toMatchObject([{ to: 3n }])
  })
})
