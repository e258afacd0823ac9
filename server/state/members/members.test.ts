/** Tests membership changes and their effect on the voters. */

import { describe, expect, test } from '@jest/globals'
import { encodeBytes } from '../../../client/wire/codec.js'
import { Command, type MemberRecord } from '../../../client/wire/generated/command.js'
import type { ConfigChange } from '../../../client/wire/generated/raft.js'
import { MachineBed } from '../../../test/support/state/machine-bed.js'
import {
  createAddMemberChange,
  createPromoteMemberChange,
  createRemoveMemberChange,
  createUpdateMemberChange,
} from './member-change.js'

const ORIGIN = { proposer: 1n, requestId: 99 }

function record(ID: bigint, more: Partial<MemberRecord> = {}): MemberRecord {
  return {
    ID,
    name: '',
    peerUrls: [`http://peer:${ID}`],
    clientUrls: [],
    isLearner: false,
    ...more,
  }
}

/** Applies a change that must be rejected, and returns the error message. */
function refusal(bed: MachineBed, change: ConfigChange): string {
  const result = bed.change(change)?.result
  if (result === undefined || result.ok) throw new Error('the change was accepted')
  return result.error.details
}

describe('changes', () => {
  test('an added member becomes a voter and has no name until it publishes one', async () => {
    const bed = await MachineBed.founded(3)
    const applied = bed.change(createAddMemberChange(ORIGIN, record(4n)))
    expect(applied).toMatchObject({ proposer: 1n, requestId: 99, result: { ok: true } })
    const response = applied?.result.ok ? applied.result.response : {}
    expect(response).toMatchObject({ member: { ID: 4n, name: '', peerURLs: ['http://peer:4'] } })
    expect(bed.machine.confState.voters).toEqual([1n, 2n, 3n, 4n])
    bed.ok({ memberAttributes: { memberId: 4n, name: 'four', clientUrls: ['http://c:4'] } })
    await bed.restart()
    expect(bed.machine.members.get(4n)).toEqual(
      record(4n, { name: 'four', clientUrls: ['http://c:4'] }),
    )
    expect(bed.machine.confState.voters).toEqual([1n, 2n, 3n, 4n])
  })

  test('a learner can be promoted only once', async () => {
    const bed = await MachineBed.founded(1)
    bed.change(createAddMemberChange(ORIGIN, record(2n, { isLearner: true })))
    expect(bed.machine.confState).toMatchObject({ voters: [1n], learners: [2n] })
    expect(() => bed.machine.members.checkAdd(record(3n, { isLearner: true }), 1)).toThrow(
      'too many learner members',
    )
    bed.change(createPromoteMemberChange(ORIGIN, 2n))
    expect(bed.machine.confState).toMatchObject({ voters: [1n, 2n], learners: [] })
    expect(bed.machine.members.get(2n)?.isLearner).toBe(false)
    expect(refusal(bed, createPromoteMemberChange(ORIGIN, 2n))).toContain(
      'can only promote a learner',
    )
  })

  test('an update changes only the fields that it contains', async () => {
    const bed = await MachineBed.founded(1)
    bed.change(createAddMemberChange(ORIGIN, record(2n, { isLearner: true })))
    bed.ok({ memberAttributes: { memberId: 2n, name: 'two', clientUrls: ['http://c'] } })
    bed.change(createUpdateMemberChange(ORIGIN, 2n, ['http://moved']))
    expect(bed.machine.members.get(2n)).toEqual(
      record(2n, {
        name: 'two',
        clientUrls: ['http://c'],
        peerUrls: ['http://moved'],
        isLearner: true,
      }),
    )
    expect(bed.machine.confState).toMatchObject({ voters: [1n], learners: [2n] })
  })

  test('the id of a removed member cannot be used again', async () => {
    const bed = await MachineBed.founded(3)
    bed.change(createRemoveMemberChange(ORIGIN, 3n))
    expect(refusal(bed, createAddMemberChange(ORIGIN, record(3n)))).toBe(
      'etcdserver: member not found',
    )
    await bed.restart()
    expect(bed.machine.members.isRemoved(3n)).toBe(true)
    expect(refusal(bed, createAddMemberChange(ORIGIN, record(3n)))).toBe(
      'etcdserver: member not found',
    )
    expect(refusal(bed, createRemoveMemberChange(ORIGIN, 3n))).toBe('etcdserver: member not found')
    expect(bed.rejected({ memberAttributes: { memberId: 3n, name: 'ghost' } })).toBe(
      'memberNotFound',
    )
    expect(bed.machine.members.list().map(({ ID }) => ID)).toEqual([1n, 2n])
  })

  test('a rejected change does not change the voters', async () => {
    const bed = await MachineBed.founded(2)
    const before = bed.machine.confState
    const taken = record(9n, { peerUrls: ['http://peer:1'] })
    expect(refusal(bed, createAddMemberChange(ORIGIN, taken))).toContain('Peer URLs already exists')
    expect(refusal(bed, createAddMemberChange(ORIGIN, record(1n)))).toContain(
      'member ID already exist',
    )
    expect(refusal(bed, createPromoteMemberChange(ORIGIN, 9n))).toContain('member not found')
    expect(refusal(bed, createUpdateMemberChange(ORIGIN, 1n, ['http://peer:2']))).toContain(
      'Peer URLs',
    )
    expect(bed.machine.confState).toEqual(before)
    bed.change(createRemoveMemberChange(ORIGIN, 2n))
    expect(refusal(bed, createRemoveMemberChange(ORIGIN, 1n))).toContain(
      'not enough started members',
    )
    expect(bed.machine.confState.voters).toEqual([1n])
    expect(bed.machine.members.size).toBe(1)
  })

  test('a change that is replayed after a crash has no further effect', async () => {
    const bed = await MachineBed.founded(1)
    bed.change(createAddMemberChange(ORIGIN, record(2n)))
    const fingerprint = await bed.machine.fingerprint()
    await bed.backend.commit()
    await bed.crash()
    expect(await bed.machine.fingerprint()).toBe(fingerprint)
  })

  test('a change with invalid bytes is a fatal error', async () => {
    const bed = await MachineBed.founded(1)
    const entry = { ...bed.entry(encodeBytes(Command, {}), 1), data: Uint8Array.of(255) }
    expect(() => bed.machine.applyConfigChange(entry, () => bed.machine.confState)).toThrow()
  })
})

describe('bootstrap', () => {
  test('gives all initial members the same state, and works only once', async () => {
    const [one, two] = [await MachineBed.founded(3), await MachineBed.founded(3)]
    expect(await one.machine.fingerprint()).toBe(await two.machine.fingerprint())
    expect(one.machine.members.clusterId).toBe(77n)
    const { confState } = one.machine
    const again = { clusterId: 1n, members: [], index: 1, term: 1, confState }
    expect(() => one.machine.bootstrap(again)).toThrow('the state is not empty')
  })
})
