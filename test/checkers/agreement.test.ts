/** The agreement checker reports real differences between members, and nothing else. */

import { describe, expect, test } from '@jest/globals'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { AppliedEntry, ApplyResult } from '../../server/state/applied.js'
import { AgreementChecker, compareMembers } from './agreement.js'
import { createEntry } from './fake-raft-member.js'

const put = (revision: number): ApplyResult => ({ ok: true, response: { header: { revision } } })
const rejected: ApplyResult = { ok: false, error: etcdErrors.leaseNotFound.error() }
const full: ApplyResult = { ok: false, error: etcdErrors.noSpace.error() }

function checked(...results: [member: string, result: ApplyResult, raiseNoSpace?: true][]) {
  const check = new AgreementChecker()
  for (const [member, result, raiseNoSpace = false] of results) {
    const applied = { index: 5, proposer: 0n, requestId: 0, result, raiseNoSpace } as AppliedEntry
    check.createObserver(member).applied!(createEntry(5, 1, 1), applied)
  }
  return check.violation
}

describe('outcomes', () => {
  test('agree if they are equal, even if one contains a Buffer and the other a plain Uint8Array', () => {
    const read = (value: Uint8Array): ApplyResult => ({
      ok: true,
      response: { header: { revision: 2 }, prevKv: { value } },
    })
    expect(checked(['a', read(Buffer.from('x'))], ['b', read(Uint8Array.of(120))])).toBeUndefined()
    expect(checked(['a', rejected], ['b', rejected], ['c', rejected])).toBeUndefined()
  })

  test('are not compared for entries that a member replays after a restart', () => {
    const check = new AgreementChecker()
    check.createObserver('a').applied!(createEntry(5, 1, 1), undefined)
    expect(check.violation).toBeUndefined()
  })

  test('are violations if revisions differ, or if only some members reject the command', () => {
    expect(checked(['a', put(2)], ['b', put(3)])?.rule).toBe('agreement: same outcome')
    expect(checked(['a', put(2)], ['b', rejected])?.rule).toBe('agreement: same outcome')
  })

  test('are not compared with a member that is over its quota', () => {
    expect(checked(['a', put(2)], ['b', full, true])).toBeUndefined()
    expect(checked(['a', full, true], ['b', put(2)])).toBeUndefined()
    expect(checked(['a', full, true], ['b', put(2)], ['c', put(3)])).toBeDefined()
    expect(checked(['a', put(2)], ['b', full])).toBeDefined()
  })
})

describe('idle members', () => {
  const member = (name: string, fields: Partial<Record<string, number>>, text = 'same') => {
    const { index = 9, revision = 4, compactRevision = -1, hash = 77, learner = 3 } = fields
    const store = { revision, compactRevision, hash: async () => ({ hash }) }
    const confState = { voters: [1n, 2n], learners: [3n], learnersNext: [] }
    const members = {
      list: () => [1n, 2n, 3n].map((ID) => ({ ID, isLearner: ID === BigInt(learner) })),
    }
    const fingerprint = async () => text
    return { name, machine: { appliedIndex: index, store, confState, members, fingerprint } }
  }

  test('agree if their states are equal', async () => {
    expect(await compareMembers([member('a', {}), member('b', {})])).toEqual([])
    expect(await compareMembers([])).toEqual([])
  })

  test('may have different applied indexes or compacted revisions', async () => {
    const behind = member('b', { index: 8, revision: 3 }, 'other')
    expect(await compareMembers([member('a', {}), behind])).toEqual([])
    const compacted = member('b', { index: 10, compactRevision: 3, hash: 5 })
    expect(await compareMembers([member('a', {}), compacted])).toEqual([])
  })

  test('must have a record of each member known to Raft, and no other records', async () => {
    const [violation] = await compareMembers([member('a', { learner: 0 })])
    expect(violation).toEqual({
      rule: 'agreement: one membership',
      message: 'a has records of voters 1,2,3, learners ; raft has voters 1,2, learners 3',
    })
    expect(await compareMembers([member('a', { learner: 0, index: 0 })])).toEqual([])
  })

  test('must have equal hashes and equal states', async () => {
    const [other] = await compareMembers([member('a', {}), member('b', { index: 8, hash: 5 })])
    expect(other?.rule).toBe('agreement: same hash')
    const [state] = await compareMembers([
      member('a', {}, 'x\nlease 1'),
      member('b', {}, 'x\nlease 2'),
    ])
    expect(state).toEqual({
      rule: 'agreement: same state',
      message: 'at index 9: b has lease 2; a has lease 1',
    })
  })
})
