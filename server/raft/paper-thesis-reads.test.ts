/** Ongaro's dissertation, 6.4: ReadIndex. */

import { describe, expect, test } from '@jest/globals'
import { type Message, MessageType } from '../../client/wire/generated/raft.js'
import {
  acknowledge,
  elect,
  member,
  type Output,
  sent,
  settle,
  settledLeader,
  step,
  tick,
} from './paper-member.test.fixture.js'
import type { Raft } from './raft.js'

function confirm(raft: Raft, beat: Message): Output {
  const { to, term, context } = beat
  return step(raft, MessageType.HEARTBEAT_RESPONSE, { from: to, term, context })
}

describe('6.4 ReadIndex', () => {
  test('a read gets the commit index at the time of the request', () => {
    const raft = settledLeader()
    raft.readIndex(5)
    const [beat] = sent(settle(raft), MessageType.HEARTBEAT)
    raft.propose(new Uint8Array(1))
    settle(raft)
    acknowledge(raft, 3n)
    expect(raft.state.commit).toBe(2)
    expect(confirm(raft, beat!).reads).toEqual([{ context: 5, index: 1 }])
  })

  test('a response to an earlier round does not confirm a read', () => {
    const raft = settledLeader()
    const [old] = sent(tick(raft, 1), MessageType.HEARTBEAT)
    raft.readIndex(5)
    settle(raft)
    expect(confirm(raft, old!).reads).toEqual([])
  })

  test('a response to a later round confirms earlier ones', () => {
    const raft = settledLeader()
    raft.readIndex(5)
    settle(raft)
    raft.readIndex(6)
    const rounds = [...sent(settle(raft), MessageType.HEARTBEAT), ...sent(tick(raft, 2), 2)]
    const last = rounds.reduce((a, b) => (a.context > b.context ? a : b))
    const output = confirm(raft, last)
    expect(output.reads.map(({ context }) => context)).toEqual(expect.arrayContaining([5, 6]))
  })

  test('a single voter needs no confirmation', () => {
    const raft = settledLeader({ voters: [1n] })
    raft.readIndex(5)
    expect(settle(raft).reads).toEqual([{ context: 5, index: 1 }])
  })

  test('responses from learners do not confirm a read', () => {
    const raft = settledLeader({ learners: [4n] })
    raft.readIndex(5)
    const beats = sent(settle(raft), MessageType.HEARTBEAT)
    const learner = beats.find(({ to }) => to === 4n)
    if (learner !== undefined) expect(confirm(raft, learner).reads).toEqual([])
    expect(confirm(raft, beats.find(({ to }) => to === 2n)!).reads).toHaveLength(1)
  })

  test('reads are dropped when the leader changes', () => {
    const raft = settledLeader()
    raft.readIndex(5)
    const [beat] = sent(settle(raft), MessageType.HEARTBEAT)
    step(raft, MessageType.HEARTBEAT, { from: 3n, term: 9 })
    expect(confirm(raft, beat!).reads).toEqual([])
  })

  test('a follower forwards reads to the leader and returns its response', () => {
    const raft = member({ log: [1, 1] })
    step(raft, MessageType.HEARTBEAT, { term: 1 })
    raft.readIndex(5)
    const [request] = sent(settle(raft), MessageType.READ_INDEX)
    expect(request).toMatchObject({ to: 2n })
    const response = { term: 1, index: 2, context: request!.context }
    expect(step(raft, MessageType.READ_INDEX_RESPONSE, response).reads).toEqual([
      { context: 5, index: 2 },
    ])
  })

  test('a leader responds to the follower that forwarded a read', () => {
    const raft = settledLeader({ voters: [1n, 2n, 3n, 4n, 5n] })
    const output = step(raft, MessageType.READ_INDEX, { from: 3n, term: 1, context: 77 })
    const [first, second] = sent(output, MessageType.HEARTBEAT)
    confirm(raft, first!)
    const responses = sent(confirm(raft, second!), MessageType.READ_INDEX_RESPONSE)
    expect(responses).toMatchObject([{ to: 3n, context: 77, index: 1 }])
  })

  test('a read is refused if there is no leader', () => {
    expect(() => member().readIndex(5)).toThrow(
      expect.objectContaining({ name: 'ProposalDropped', reason: 'noLeader' }),
    )
  })
})

describe('a forwarded read', () => {
  function forward(raft: Raft, from: bigint, term = raft.state.term): Output {
    return step(raft, MessageType.READ_INDEX, { from, term, context: 77 })
  }

  test.each([
    { voters: [1n], learners: [2n] },
    { voters: [1n, 2n], learners: [] },
    { voters: [1n, 2n, 3n], learners: [] },
    { voters: [1n, 2n, 3n], learners: [4n, 5n] },
  ])('needs no heartbeats if its sender and the leader are a majority of $voters', (members) => {
    const output = forward(settledLeader(members), 2n)
    expect(output.messages).toMatchObject([
      { type: MessageType.READ_INDEX_RESPONSE, to: 2n, context: 77, index: 1 },
    ])
  })

  test.each([
    { sender: 'one of four voters', from: 2n, voters: [1n, 2n, 3n, 4n], learners: [] },
    { sender: 'one of five voters', from: 2n, voters: [1n, 2n, 3n, 4n, 5n], learners: [] },
    { sender: 'a learner', from: 4n, voters: [1n, 2n, 3n], learners: [4n] },
    { sender: 'a removed member', from: 9n, voters: [1n, 2n, 3n], learners: [] },
    { sender: 'the leader itself', from: 1n, voters: [1n, 2n, 3n], learners: [] },
  ])('waits for heartbeats if it comes from $sender', ({ from, voters, learners }) => {
    const output = forward(settledLeader({ voters, learners }), from)
    expect(sent(output, MessageType.READ_INDEX_RESPONSE)).toEqual([])
    expect(output.reads).toEqual([])
    expect(sent(output, MessageType.HEARTBEAT)).not.toEqual([])
  })

  test('waits until the leader has committed an entry of its own term', () => {
    const raft = member({ log: [1, 1], commit: 1 })
    elect(raft)
    const output = forward(raft, 2n)
    const [beat] = sent(output, MessageType.HEARTBEAT)
    expect(sent(output, MessageType.READ_INDEX_RESPONSE)).toEqual([])
    confirm(raft, beat!)
    expect(sent(acknowledge(raft, 2n), MessageType.READ_INDEX_RESPONSE)).toMatchObject([
      { to: 2n, context: 77, index: 3 },
    ])
  })

  test.each([1, 3])('from term %d gets no response from the leader of term 2', (term) => {
    const raft = member({ log: [1, 1], commit: 1 })
    elect(raft)
    acknowledge(raft, 2n)
    expect(sent(forward(raft, 2n, term), MessageType.READ_INDEX_RESPONSE)).toEqual([])
  })
})
