/** The Raft checker detects each violation and accepts correct runs. */

import { beforeEach, describe, expect, test } from '@jest/globals'
import { MessageType } from '../../client/wire/generated/raft.js'
import { createEntry, FakeRaftMember } from './fake-raft-member.js'
import { RaftChecker } from './raft-rules.js'

let check: RaftChecker
let a: FakeRaftMember
let b: FakeRaftMember
let c: FakeRaftMember

beforeEach(() => {
  check = new RaftChecker(() => 7)
  a = new FakeRaftMember(1n, check.createObserver('a'))
  b = new FakeRaftMember(2n, check.createObserver('b'))
  c = new FakeRaftMember(3n, check.createObserver('c'))
})

const vote = (term: number, to: bigint) => ({ type: MessageType.VOTE_RESPONSE, term, to })

describe('correct runs', () => {
  test('an election, an entry, its commit and its application', () => {
    a.emitReady({ term: 1, messages: [{ type: MessageType.VOTE, term: 1, to: 2n }] })
    b.emitReady({ term: 1, messages: [vote(1, 1n)] })
    a.emitReady({ term: 1, role: 'leader', log: [1], entries: [createEntry(1, 1)] })
    b.emitReady({ term: 1, log: [1], entries: [createEntry(1, 1)] })
    a.emitReady({ term: 1, role: 'leader', log: [1], commit: 1 })
    for (const member of [a, b]) member.apply(createEntry(1, 1))
    expect(check.violation).toBeUndefined()
    expect(check.leaders).toBe(1)
    expect(check.committed).toMatchObject([{ index: 1, term: 1, atMs: 7, member: 'a' }])
  })

  test('an entry that one member starts to apply and another finishes', () => {
    let nowMs = 0
    check = new RaftChecker(() => nowMs)
    const [slow, quick] = [check.createObserver('slow'), check.createObserver('quick')]
    const [first, second] = [createEntry(1, 1), createEntry(2, 1)]
    for (const step of [
      () => slow.applying!(first),
      () => quick.applying!(first),
      () => quick.applied!(first, undefined),
      () => check.createObserver('late').applying!(first),
      () => quick.applying!(second),
      () => quick.applied!(second, undefined),
    ]) {
      nowMs++
      step()
    }
    expect(check.committed).toMatchObject([
      { startedAtMs: 1, atMs: 3 },
      { startedAtMs: 5, atMs: 6 },
    ])
  })

  test('an overwritten entry that was not committed', () => {
    a.emitReady({ term: 1, role: 'leader', log: [1], entries: [createEntry(1, 1)] })
    b.emitReady({ term: 2, role: 'leader', log: [2], entries: [createEntry(1, 2)] })
    a.emitReady({ term: 2, log: [2], entries: [createEntry(1, 2)] })
    expect(check.violation).toBeUndefined()
  })

  test('a restart that loses non-durable entries, and an entry that is applied again', () => {
    a.emitReady({ term: 1, role: 'leader', log: [1, 1], durable: 1 })
    b.emitReady({ term: 1, log: [1] })
    a.emitReady({ term: 1, role: 'leader', log: [1, 1], durable: 1, commit: 1 })
    a.apply(createEntry(1, 1))
    check.recordRestart('a')
    a.emitReady({ term: 1, log: [1] })
    a.apply(createEntry(1, 1))
    expect(check.violation).toBeUndefined()
    expect(check.committed).toHaveLength(1)
  })

  test('a durable entry that the first output after a restart overwrites', () => {
    a.emitReady({ term: 1, log: [1, 1] })
    check.recordRestart('a')
    a.emitReady({ term: 2, log: [2], entries: [createEntry(1, 2)] })
    expect(check.violation).toBeUndefined()
  })

  test('a message to an old leader with a term that is not durable yet', () => {
    const message = { type: MessageType.APPEND_RESPONSE, term: 2, to: 1n, index: 0 }
    b.emitReady({ term: 2, messages: [message] })
    check.recordRestart('b')
    b.emitReady({ term: 1 })
    expect(check.violation).toBeUndefined()
  })

  test('a snapshot of applied entries, and the next entry', () => {
    a.apply(createEntry(1, 1))
    a.apply(createEntry(2, 1))
    b.install(1)
    b.apply(createEntry(2, 1))
    expect(check.violation).toBeUndefined()
  })
})

describe('violations', () => {
  const expectViolation = (rule: string) => expect(check.violation?.rule).toBe(`raft: ${rule}`)

  test('two leaders in a term', () => {
    a.emitReady({ term: 1, role: 'leader' })
    b.emitReady({ term: 1, role: 'leader' })
    expectViolation('election safety')
  })

  test('two votes in a term with a restart in between', () => {
    a.emitReady({ term: 1, messages: [vote(1, 2n)] })
    check.recordRestart('a')
    a.emitReady({ term: 1, messages: [vote(1, 3n)] })
    expectViolation('one vote per term')
  })

  test('a vote for another candidate after a candidacy in the same term', () => {
    a.emitReady({ term: 1, messages: [{ type: MessageType.VOTE, term: 1, to: 2n }] })
    a.emitReady({ term: 1, messages: [vote(1, 3n)] })
    expectViolation('one vote per term')
  })

  test('a restart in a lower term than the one in which a vote was sent', () => {
    a.emitReady({ term: 2, messages: [vote(2, 2n)] })
    check.recordRestart('a')
    a.emitReady({ term: 1 })
    expectViolation('terms never decrease')
  })

  test('a log without entries that were durable', () => {
    a.emitReady({ term: 1, log: [1, 1] })
    check.recordRestart('a')
    a.emitReady({ term: 1, log: [1] })
    expectViolation('durable entries are kept')
  })

  test('two contents for one index and term', () => {
    a.emitReady({ term: 1, role: 'leader', log: [1], entries: [createEntry(1, 1, 1)] })
    b.emitReady({ term: 1, log: [1], entries: [createEntry(1, 1, 2)] })
    expectViolation('log matching')
  })

  test('one entry with two different previous entries', () => {
    a.emitReady({ term: 2, role: 'leader', log: [1, 2], entries: [createEntry(2, 2)] })
    b.emitReady({ term: 2, log: [2, 2], entries: [createEntry(2, 2)] })
    expectViolation('log matching')
  })

  test('a leader that truncates its log', () => {
    a.emitReady({ term: 1, role: 'leader', log: [1, 1] })
    a.emitReady({ term: 1, role: 'leader', log: [1] })
    expectViolation('leader append-only')
  })

  test('a decreasing commit index', () => {
    for (const member of [a, b]) member.emitReady({ term: 1, log: [1, 1] })
    a.emitReady({ term: 1, log: [1, 1], commit: 2 })
    a.emitReady({ term: 1, log: [1, 1], commit: 1 })
    expectViolation('commit order')
  })

  test('an entry of an older term that a leader commits by counting replicas', () => {
    for (const member of [a, b]) member.emitReady({ term: 1, log: [1] })
    a.emitReady({ term: 2, role: 'leader', log: [1] })
    a.emitReady({ term: 2, role: 'leader', log: [1], commit: 1 })
    expectViolation('leaders commit entries from their own term')
  })

  test('a commit that is on the disks of a minority', () => {
    b.emitReady({ term: 1, log: [1], durable: 0 })
    a.emitReady({ term: 1, role: 'leader', log: [1] })
    a.emitReady({ term: 1, role: 'leader', log: [1], commit: 1 })
    expectViolation('commit is durable')
  })

  test('a single voter that commits before its own sync', () => {
    const lone = new FakeRaftMember(9n, check.createObserver('lone'), [9n])
    lone.emitReady({ term: 1, role: 'leader', log: [1], durable: 0 })
    lone.emitReady({ term: 1, role: 'leader', log: [1], durable: 0, commit: 1 })
    expectViolation('commit is durable')
  })

  test('two committed entries at one index', () => {
    for (const member of [a, b]) member.emitReady({ term: 1, log: [1] })
    a.emitReady({ term: 1, log: [1], commit: 1 })
    c.emitReady({ term: 2, log: [2], commit: 1 })
    expectViolation('one committed entry per index')
  })

  test('a leader whose log lacks a committed entry', () => {
    for (const member of [a, b]) member.emitReady({ term: 1, log: [1] })
    a.emitReady({ term: 1, log: [1], commit: 1 })
    c.emitReady({ term: 2, role: 'leader', log: [2] })
    expectViolation('leader completeness')
  })

  test('a later leader that lacks an entry committed after its election', () => {
    b.emitReady({ term: 1, log: [1] })
    a.emitReady({ term: 1, role: 'leader', log: [1] })
    c.emitReady({ term: 2, role: 'leader', log: [2] })
    a.emitReady({ term: 1, role: 'leader', log: [1], commit: 1 })
    expectViolation('leader completeness')
  })

  test('an applied entry that is not the committed one', () => {
    for (const member of [a, b]) member.emitReady({ term: 1, log: [1] })
    a.emitReady({ term: 1, log: [1], commit: 1 })
    a.apply(createEntry(1, 2))
    expectViolation('state-machine safety')
  })

  test('different entries applied at one index', () => {
    a.apply(createEntry(1, 1, 1))
    b.apply(createEntry(1, 1, 2))
    expectViolation('state-machine safety')
  })

  test('a gap in the applied entries', () => {
    for (const index of [1, 2, 3]) a.apply(createEntry(index, 1))
    b.apply(createEntry(1, 1))
    b.apply(createEntry(3, 1))
    expectViolation('apply order')
  })

  test('a snapshot of entries that no member has applied', () => {
    a.apply(createEntry(1, 1))
    b.install(2)
    expectViolation('apply order')
  })

  test('the first violation is kept, and the observer never throws', () => {
    a.emitReady({ term: 1, role: 'leader' })
    b.emitReady({ term: 1, role: 'leader' })
    const first = check.violation
    a.emitReady({ term: 0 })
    expect(check.violation).toBe(first)
  })
})
