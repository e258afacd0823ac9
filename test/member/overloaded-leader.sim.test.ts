/** A leader whose clients keep it at the limit for uncommitted entries. */

import { afterEach, expect, test } from '@jest/globals'
import { KV, Lease } from '../../client/wire/methods.js'
import { LEASE_EXPIRY_INTERVAL_MS } from '../../server/config/limits.js'
import { Simulation } from '../simulator/simulation.js'

const TTL_SECONDS = 2

let simulation: Simulation

afterEach(() => simulation.stop())

test('revokes expired leases on time', async () => {
  simulation = await Simulation.start({ tuning: { uncommittedBytesMax: 1_000 } })
  const { member, clientUrl } = simulation.leader!
  const channel = simulation.process('writer').transport.connect(clientUrl)
  await simulation.runUntilSettled(channel.call(Lease.leaseGrant, { TTL: TTL_SECONDS }))
  let [rejectedCount, isWriting] = [0, true]
  const write = async () => {
    const request = { key: Buffer.from('k'), value: Buffer.alloc(2_000) }
    while (isWriting) await channel.call(KV.put, request).catch(() => rejectedCount++)
  }
  const writers = Array.from({ length: 4 }, write)
  await simulation.run(1_000 * TTL_SECONDS + 3 * LEASE_EXPIRY_INTERVAL_MS)
  const leaseCount = member!.machine.lessor.size
  isWriting = false
  await simulation.runUntilSettled(Promise.all(writers))
  expect(rejectedCount).toBeGreaterThan(0)
  expect(leaseCount).toBe(0)
})
