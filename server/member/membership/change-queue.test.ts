/** The queue of membership changes: order, timeouts and refusals. */

import { beforeEach, describe, expect, test } from '@jest/globals'
import { ConfigChange, EntryType, Kind, Message } from '../../../client/wire/generated/raft.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import { MEMBERSHIP_CHANGES_WAITING_MAX } from '../../config/limits.js'
import { type DropReason, ProposalDropped } from '../../raft/raft.js'
import { ChangeQueue } from './change-queue.js'

const TIMEOUT_MS = 7_000

let clock: VirtualClock
let refusal: DropReason | undefined
let proposed: bigint[]
let queue: ChangeQueue

beforeEach(() => {
  clock = new VirtualClock()
  refusal = undefined
  proposed = []
  queue = new ChangeQueue({
    clock,
    timeoutMs: TIMEOUT_MS,
    propose: (change) => {
      if (refusal !== undefined) throw new ProposalDropped(refusal, 'refused')
      proposed.push(change.steps[0]!.member)
    },
  })
})

function change(member: bigint): ConfigChange {
  return ConfigChange.create({ steps: [{ kind: Kind.REMOVE, member }] })
}

describe('changes', () => {
  test('are proposed immediately if Raft accepts them', () => {
    expect(queue.submit(change(1n))).toBeUndefined()
    expect(proposed).toEqual([1n])
  })

  test.each(['noLeader', 'transferring', 'pendingChange'] as const)(
    'wait in order while Raft refuses them with %s',
    (reason) => {
      refusal = reason
      expect(queue.submit(change(1n))).toBeUndefined()
      expect(queue.submit(change(2n))).toBeUndefined()
      queue.retry()
      expect(proposed).toEqual([])
      refusal = undefined
      expect(queue.submit(change(3n))).toBeUndefined()
      queue.retry()
      expect(proposed).toEqual([1n, 2n, 3n])
    },
  )

  test('are dropped when their request times out', async () => {
    refusal = 'pendingChange'
    queue.submit(change(1n))
    await clock.run(TIMEOUT_MS - 1)
    queue.submit(change(2n))
    await clock.run(1)
    refusal = undefined
    queue.retry()
    expect(proposed).toEqual([2n])
  })

  test('that Raft can never accept are refused', () => {
    refusal = 'illegalChange'
    expect(queue.submit(change(1n))?.details).toContain('not enough started members')
    refusal = 'removed'
    expect(queue.submit(change(1n))?.details).toContain('too many requests')
  })

  test('are refused when too many are waiting', () => {
    refusal = 'pendingChange'
    for (let i = 0; i < MEMBERSHIP_CHANGES_WAITING_MAX; i++)
      expect(queue.submit(change(1n))).toBeUndefined()
    expect(queue.submit(change(1n))?.details).toContain('too many requests')
  })

  test('are extracted from the proposals that a follower forwards', () => {
    const normal = { term: 0, index: 0, type: EntryType.NORMAL, data: Buffer.from('x') }
    const data = ConfigChange.encode(change(5n)).finish()
    const forwarded = { term: 0, index: 0, type: EntryType.CONFIG_CHANGE, data }
    const message = Message.create({ entries: [normal, forwarded] })
    refusal = 'pendingChange'
    expect(queue.extractChanges(message).entries).toEqual([normal])
    refusal = undefined
    queue.retry()
    expect(proposed).toEqual([5n])
    const plain = Message.create({ entries: [normal] })
    expect(queue.extractChanges(plain)).toBe(plain)
  })
})
