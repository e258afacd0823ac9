/** How a leader revokes leases and replicates their remaining times. */

import { expect, test } from '@jest/globals'
import { sleep } from '../../../client/host/clock.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import {
  LEASE_CHECKPOINT_CHECK_INTERVAL_MS,
  LEASE_EXPIRY_INTERVAL_MS,
  LEASE_REVOKES_MAX,
} from '../../config/limits.js'
import type { Lessor } from '../../state/leases/lessor.js'
import { LeaseDuty } from './lease-duty.js'

function setup() {
  const time = new VirtualClock()
  const probe = { result: Promise.resolve(true) }
  const proposed: unknown[] = []
  const lessor = {
    size: 1,
    confirmServing: () => {},
    expiredIds: [] as bigint[],
    due: [] as { ID: bigint; remaining_TTL: number }[],
    expired: (limit: number) => lessor.expiredIds.splice(0, limit),
    checkpoints: (limit: number) => lessor.due.splice(0, limit),
  }
  const duty = new LeaseDuty({
    clock: time,
    canRenew: () => probe.result,
    lessor: () => lessor as unknown as Lessor,
    revokesMax: LEASE_REVOKES_MAX,
    propose: (command) => proposed.push(command),
  })
  return { time, probe, proposed, lessor, duty }
}

test("each check revokes a limited number of expired leases, with the leader's term in the command", async () => {
  const { time, proposed, lessor, duty } = setup()
  lessor.expiredIds = Array.from({ length: LEASE_REVOKES_MAX + 1 }, (_, i) => BigInt(i + 1))
  duty.start(7)
  await time.run(LEASE_EXPIRY_INTERVAL_MS)
  expect(proposed.length).toBe(LEASE_REVOKES_MAX)
  expect(proposed[0]).toEqual({ leaseRevoke: { ID: 1n, leaderTerm: 7 } })
  await time.run(LEASE_EXPIRY_INTERVAL_MS)
  expect(proposed.length).toBe(LEASE_REVOKES_MAX + 1)
})

test('the remaining times of several leases are proposed together', async () => {
  const { time, proposed, lessor, duty } = setup()
  lessor.due = [
    { ID: 1n, remaining_TTL: 400 },
    { ID: 2n, remaining_TTL: 500 },
  ]
  duty.start(7)
  await time.run(3 * LEASE_CHECKPOINT_CHECK_INTERVAL_MS)
  expect(proposed).toEqual([
    {
      leaseCheckpoint: {
        checkpoints: [
          { ID: 1n, remaining_TTL: 400 },
          { ID: 2n, remaining_TTL: 500 },
        ],
      },
    },
  ])
})

test('a check revokes nothing if renewals fail, or if the term has ended meanwhile', async () => {
  const { time, probe, proposed, lessor, duty } = setup()
  duty.start(7)
  lessor.expiredIds = [1n]
  probe.result = Promise.resolve(false)
  await time.run(LEASE_EXPIRY_INTERVAL_MS)
  probe.result = sleep(time, LEASE_EXPIRY_INTERVAL_MS + 1).then(() => true)
  await time.run(LEASE_EXPIRY_INTERVAL_MS)
  duty.start(8)
  await time.run(LEASE_EXPIRY_INTERVAL_MS)
  expect(proposed).toEqual([{ leaseRevoke: { ID: 1n, leaderTerm: 8 } }])
})

test('starting the checks for a new term stops the previous ones, and a stop leaves no timer', async () => {
  const { time, proposed, lessor, duty } = setup()
  duty.start(7)
  duty.start(8)
  lessor.expiredIds = [1n]
  await time.run(LEASE_EXPIRY_INTERVAL_MS)
  expect(proposed).toEqual([{ leaseRevoke: { ID: 1n, leaderTerm: 8 } }])
  duty.stop()
  expect(time.timerCount).toBe(0)
})
