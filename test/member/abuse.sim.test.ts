/** Requests at the limits of validation do not crash members. */

import { afterEach, expect, test } from '@jest/globals'
import { DEPTH_MAX, type Init } from '../../client/wire/codec.js'
import type { TxnRequest } from '../../client/wire/generated/rpc.js'
import { KV } from '../../client/wire/methods.js'
import { TXN_DEPTH_MAX } from '../../client/wire/txn-shape.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'

let sim: ClusterSimulation

afterEach(async () => {
  await sim.stop()
})

test('members apply the deepest transaction, and refuse deeper ones', async () => {
  // Raise the limit on operations. With etcd's limit of 128, validation would reject the
  // transaction long before it reaches the maximum depth.
  sim = await ClusterSimulation.start(3, { maxTxnOps: DEPTH_MAX })
  const leader = await sim.leader()
  const nested = (levels: number): Init<TxnRequest> =>
    levels === 0
      ? { success: [{ requestPut: { key: Buffer.from('k'), value: Buffer.from('v') } }] }
      : { success: [{ requestTxn: nested(levels - 1) }] }
  const send = (levels: number) =>
    sim.runUntilSettled(sim.client(leader).call(KV.txn, nested(levels)))
  await send(TXN_DEPTH_MAX)
  await expect(send(TXN_DEPTH_MAX + 1)).rejects.toThrow('too many operations')
  // Each nested transaction adds two nested messages: the operation and its request.
  for (let levels = DEPTH_MAX / 2 - 2; levels <= DEPTH_MAX / 2 + 1; levels++)
    await expect(send(levels)).rejects.toThrow()
  expect(sim.machines.map(({ failure }) => failure)).toEqual([undefined, undefined, undefined])
  await sim.put(leader, 'after', 'x')
})
