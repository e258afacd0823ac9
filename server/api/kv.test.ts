/** Tests the KV service on a simulated member. */

import { afterEach, expect, test } from '@jest/globals'
import type { Init } from '../../client/wire/codec.js'
import type { TxnRequest, TxnResponse } from '../../client/wire/generated/rpc.js'
import { KV } from '../../client/wire/methods.js'
import { ClusterSimulation } from '../../test/support/simulated-cluster/cluster-simulation.js'

let sim: ClusterSimulation

afterEach(async () => {
  await sim.stop()
})

test('transactions can be nested up to maxTxnOps levels deep', async () => {
  sim = await ClusterSimulation.start(1)
  const [machine] = sim.machines
  const nested = (levels: number): Init<TxnRequest> =>
    levels === 1
      ? { success: [{ requestPut: { key: Buffer.from('k'), value: Buffer.from(`${levels}`) } }] }
      : { success: [{ requestTxn: nested(levels - 1) }] }
  const channel = sim.client(machine!)
  const response = await sim.runUntilSettled(channel.call(KV.txn, nested(128)))
  let levels = 0
  let inner: TxnResponse | undefined = response
  for (; inner !== undefined; levels++) inner = inner.responses[0]?.responseTxn
  expect(levels).toBe(128)
  await expect(sim.runUntilSettled(channel.call(KV.txn, nested(129)))).rejects.toThrow(
    'etcdserver: too many operations in txn request',
  )
})
