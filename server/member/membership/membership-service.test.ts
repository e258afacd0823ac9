/** Membership requests: validation, order of the steps, and retries. */

import { beforeEach, describe, expect, test } from '@jest/globals'
import { ConclaveError } from '../../../client/errors.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { MemberRecord } from '../../../client/wire/generated/command.js'
import { type ConfigChange, Kind } from '../../../client/wire/generated/raft.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import { computeMemberId } from '../../cluster/identity.js'
import type { Peers } from '../../cluster/peers.js'
import type { RaftStatus } from '../../raft/raft.js'
import type { Members } from '../../state/members/members.js'
import type { LeaderTransfer } from '../leader/leader-transfer.js'
import { MembershipService } from './membership-service.js'

const SELF = 1n
const NEW_MEMBER_URL = 'http://127.0.0.1:9'

function voter(ID: bigint): MemberRecord {
  return { ID, name: `m${ID}`, peerUrls: [], clientUrls: [], isLearner: false }
}

/** One of two members that have been connected for a long time. */
class Harness {
  readonly clock = new VirtualClock()
  leader = SELF
  learnerMatch = 100
  canTransfer = true
  readonly steps: string[] = []
  readonly changes: ConfigChange[] = []
  removed = new Set<bigint>()
  /** Handles requests that are forwarded to the leader. */
  callLeader: () => Promise<unknown> = async () => ({ members: [] })
  finishRemoval: (isDurable: boolean) => void = () => {}
  readonly membership = new MembershipService({
    clock: this.clock,
    selfId: SELF,
    timeoutMs: 7_000,
    learnersMax: 1,
    isStrict: true,
    raft: () =>
      ({
        id: SELF,
        leader: this.leader,
        role: this.leader === SELF ? 'leader' : 'follower',
        progress: new Map([
          [SELF, { match: 100, isLearner: false, recentActive: true }],
          [2n, { match: 100, isLearner: false, recentActive: true }],
          [3n, { match: this.learnerMatch, isLearner: true, recentActive: true }],
        ]),
      }) as unknown as RaftStatus,
    members: () =>
      ({
        list: () => [voter(SELF), voter(2n)],
        get: (id: bigint) => (id < 3n ? voter(id) : undefined),
        isRemoved: (id: bigint) => this.removed.has(id),
        checkAdd: () => {},
        checkRemove: () => {},
        checkPromote: () => {},
      }) as unknown as Members,
    peers: {
      activeSinceMs: () => this.clock.now() - 60_000,
      channel: () => ({ call: () => this.callLeader() }),
    } as unknown as Peers,
    transfer: {
      start: async (to: bigint) => {
        this.steps.push(`transfer to ${to}`)
        return this.canTransfer
      },
    } as unknown as LeaderTransfer,
    waitForDurableRemoval: (id) => {
      this.steps.push(`wait for removal of ${id}`)
      return new Promise((resolve) => {
        this.finishRemoval = resolve
      })
    },
    submit: async (change) => {
      const created = change({ proposer: SELF, requestId: 1 })
      this.changes.push(created)
      this.steps.push(`propose ${created.steps[0]!.kind}`)
      return { members: [] }
    },
  })
}

let harness: Harness
beforeEach(() => {
  harness = new Harness()
})

describe('add', () => {
  test('creates the same id as etcd, or the next one if that is taken', async () => {
    const seconds = Math.floor(harness.clock.wall() / 1000)
    const expected = computeMemberId([NEW_MEMBER_URL], '', seconds)
    const request = { peerURLs: [` ${NEW_MEMBER_URL} `], isLearner: false }
    await harness.membership.add(request)
    harness.removed.add(expected)
    await harness.membership.add(request)
    const ids = harness.changes.map(({ steps }) => steps[0]!.member)
    expect(ids).toEqual([expected, computeMemberId([NEW_MEMBER_URL], '', seconds + 1)])
  })

  test.each(['', 'junk', 'http://h', 'http://h:1/', 'ftp://h:1', 'http://u@h:1', 'http://h:x'])(
    'refuses the URL %j',
    async (url) => {
      const request = { peerURLs: [NEW_MEMBER_URL, url], isLearner: false }
      await expect(harness.membership.add(request)).rejects.toThrow('given member URLs are invalid')
      const update = { ID: 2n, peerURLs: [url] }
      await expect(harness.membership.update(update)).rejects.toThrow(
        'given member URLs are invalid',
      )
    },
  )
})

describe('remove', () => {
  test('returns only once the removal is durable', async () => {
    let hasReturned = false
    void harness.membership.remove(2n).then(() => {
      hasReturned = true
    })
    await harness.clock.run(0)
    expect(harness.steps).toEqual([`propose ${Kind.REMOVE}`, 'wait for removal of 2'])
    expect(hasReturned).toBe(false)
    harness.finishRemoval(true)
    await harness.clock.run(0)
    expect(hasReturned).toBe(true)
  })

  test.each(['first', 'repeated'])('a %s request fails without a confirmation', async (kind) => {
    if (kind === 'repeated') harness.removed.add(2n)
    const outcome = harness.membership
      .remove(2n)
      .catch((error) => ConclaveError.from(error, 'write'))
    await harness.clock.run(0)
    harness.finishRemoval(false)
    expect(await outcome).toMatchObject({
      code: 'outcome-unknown',
      message: expect.stringMatching(/^No remaining member has confirmed.*Keep the data/),
    })
  })

  test('transfers leadership first if the member is the leader', async () => {
    void harness.membership.remove(SELF)
    await harness.clock.run(0)
    expect(harness.steps[0]).toBe('transfer to 2')
    harness.leader = 2n
    harness.steps.length = 0
    void harness.membership.remove(2n)
    await harness.clock.run(0)
    expect(harness.steps[0]).toBe('transfer to 1')
  })

  test('is refused if the leader cannot transfer leadership', async () => {
    harness.canTransfer = false
    await expect(harness.membership.remove(SELF)).rejects.toThrow('unhealthy cluster')
    expect(harness.changes).toEqual([])
  })
})

describe('promote', () => {
  test("requires the learner to have nine tenths of the leader's log", async () => {
    harness.learnerMatch = 89
    await expect(harness.membership.promote(3n)).rejects.toThrow('in sync with leader')
    harness.learnerMatch = 90
    await harness.membership.promote(3n)
    expect(harness.steps).toEqual([`propose ${Kind.ADD_VOTER}`])
  })

  test('retries until it finds the leader', async () => {
    harness.leader = 2n
    let calls = 0
    harness.callLeader = async () => {
      if (++calls < 3) throw etcdErrors.notLeader.error()
      return { members: [] }
    }
    const promoted = harness.membership.promote(3n)
    await harness.clock.run(1_000)
    expect(await promoted).toEqual({ members: [] })
    expect(calls).toBe(3)
  })

  test('is not retried if the response was lost', async () => {
    harness.leader = 2n
    let calls = 0
    harness.callLeader = async () => {
      calls++
      throw new RpcError(Status.UNAVAILABLE, 'the connection broke')
    }
    await expect(harness.membership.promote(3n)).rejects.toThrow('request timed out')
    expect(calls).toBe(1)
  })
})
