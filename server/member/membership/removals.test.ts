/** When members learn of removals, and when a removed member stops. */

import { beforeEach, describe, expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import { REMOVED_STOP_DELAY_MS } from '../../config/limits.js'
import type { Members } from '../../state/members/members.js'
import { MemberRemoved, Removals } from './removals.js'

const SELF = 1n
const ELECTION_MS = 1_000

/** The removals that one member knows. Tests control its state and its peers. */
class Harness {
  readonly clock = new VirtualClock()
  removed: bigint[] = []
  voters = [SELF, 2n, 3n]
  announcements = 0
  stopReason: Error | undefined
  #commit: () => void = () => {}
  readonly removals = new Removals({
    clock: this.clock,
    log: silentLog,
    selfId: SELF,
    members: () =>
      ({
        removedIds: () => this.removed,
        isRemoved: (id) => this.removed.includes(id),
      }) as Members,
    voters: () => this.voters,
    electionTimeoutMs: ELECTION_MS,
    commit: () =>
      new Promise((resolve) => {
        this.#commit = resolve
      }),
    announceToPeers: () => {
      this.announcements++
    },
    onRemoved: (reason) => {
      this.stopReason = reason
    },
  })

  /** Applies the removal of a member. */
  apply(id: bigint): void {
    this.removed.push(id)
    this.voters = this.voters.filter((voter) => voter !== id)
    this.removals.onApplied()
  }

  /** Commits what was applied. */
  async finishCommit(): Promise<void> {
    this.#commit()
    await this.clock.run(0)
  }

  async hasSettled(promise: Promise<unknown>): Promise<boolean> {
    let isSettled = false
    void promise.then(() => {
      isSettled = true
    })
    await this.clock.run(0)
    return isSettled
  }
}

let harness: Harness
beforeEach(() => {
  harness = new Harness()
})

describe('the removal of another member', () => {
  test('is reported when it is durable', async () => {
    harness.apply(3n)
    expect(harness.removals.isRemovalDurable(3n)).toBe(false)
    await harness.finishCommit()
    expect(harness.removals.isRemovalDurable(3n)).toBe(true)
    expect(harness.removals.isRemovalDurable(2n)).toBe(false)
    expect(harness.stopReason).toBeUndefined()
  })

  test('is reported if the opened state contains it', () => {
    harness.removed = [7n]
    harness.removals.onStateOpened()
    expect(harness.removals.isRemovalDurable(7n)).toBe(true)
  })

  test('completes its request only once it is durable', async () => {
    harness.apply(3n)
    const request = harness.removals.waitForDurableRemoval(3n, 7_000)
    expect(await harness.hasSettled(request)).toBe(false)
    await harness.finishCommit()
    expect(await harness.hasSettled(request)).toBe(true)
  })

  test('is not confirmed after the timeout, or if the member stops', async () => {
    harness.apply(3n)
    const bounded = harness.removals.waitForDurableRemoval(3n, 7_000)
    await harness.clock.run(7_000)
    expect(await bounded).toBe(false)
    const stopped = harness.removals.waitForDurableRemoval(3n, 7_000)
    harness.removals.stop()
    expect(await stopped).toBe(false)
  })
})

describe('a removed member', () => {
  test('stops when a majority of the others has reported its removal', async () => {
    harness.voters = [SELF, 2n, 3n, 4n]
    harness.apply(SELF)
    expect(harness.announcements).toBe(1)
    await harness.finishCommit()
    await harness.clock.run(60_000)
    expect(harness.stopReason).toBeUndefined()
    harness.removals.onRemovalReported(2n)
    harness.removals.onRemovalReported(2n)
    await harness.clock.run(ELECTION_MS)
    expect(harness.stopReason).toBeUndefined()
    harness.removals.onRemovalReported(4n)
    await harness.clock.run(0)
    expect(harness.stopReason).toBeInstanceOf(MemberRemoved)
  })

  test('keeps responding for a second', async () => {
    harness.apply(SELF)
    harness.removals.onRemovalReported(2n)
    harness.removals.onRemovalReported(3n)
    await harness.clock.run(REMOVED_STOP_DELAY_MS - 1)
    expect(harness.stopReason).toBeUndefined()
    await harness.clock.run(1)
    expect(harness.stopReason).toMatchObject({ code: 'MEMBER_REMOVED' })
  })

  test('that has not applied its removal stops when a majority has reported it', async () => {
    harness.removals.onRemovalReported(2n)
    await harness.clock.run(100)
    expect(harness.stopReason).toBeUndefined()
    harness.removals.onRemovalReported(3n)
    await harness.clock.run(0)
    expect(harness.stopReason).toBeInstanceOf(MemberRemoved)
  })

  test('stops after ten election timeouts if there is only one report', async () => {
    harness.removals.onRemovalReported(9n)
    await harness.clock.run(9 * ELECTION_MS)
    expect(harness.stopReason).toBeUndefined()
    await harness.clock.run(ELECTION_MS)
    expect(harness.stopReason).toBeInstanceOf(MemberRemoved)
  })

  test('that is a learner stops after a single report', async () => {
    harness.voters = [2n, 3n, 4n]
    harness.removals.onRemovalReported(2n)
    await harness.clock.run(0)
    expect(harness.stopReason).toBeInstanceOf(MemberRemoved)
  })

  test('completes the request for its own removal when another member has reported it', async () => {
    harness.apply(SELF)
    await harness.finishCommit()
    const request = harness.removals.waitForDurableRemoval(SELF, 7_000)
    expect(await harness.hasSettled(request)).toBe(false)
    harness.removals.onRemovalReported(2n)
    expect(await harness.hasSettled(request)).toBe(true)
  })

  test('that is restarted waits for a report, and can be stopped while it waits', async () => {
    harness.removed = [SELF]
    harness.voters = [2n]
    harness.removals.onStateOpened()
    await harness.clock.run(5_000)
    harness.removals.onRemovalReported(2n)
    harness.removals.stop()
    await harness.clock.run(60_000)
    expect(harness.stopReason).toBeUndefined()
  })
})
