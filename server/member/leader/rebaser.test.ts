/** Tests how the leader rewrites relative changes, through any member. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { CompareTarget } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import { encodeRebase } from '../../../client/wire/rebase.js'
import { ClusterSimulation } from '../../../test/support/simulated-cluster/cluster-simulation.js'

let sim: ClusterSimulation
beforeAll(async () => {
  sim = await ClusterSimulation.start(3)
})
afterAll(() => sim.stop())

const key = Buffer.from('k')
const ADD = encodeRebase(1, { add: 1 })
const TAKE = encodeRebase(1, { take: 1, atMs: 30, msPerToken: 10, burst: 5 })
const bucket = (tokens: unknown, atMs = 0, limit = 1) => JSON.stringify({ tokens, atMs, limit })

/** Sends outdated compare-and-swaps at once. Returns how many succeeded, and the value after them. */
async function change(stored: string, rebase: string, count: number, lease = 0n) {
  await sim.put(sim.machines[0]!, 'k', stored)
  const compare = [{ key, target: CompareTarget.MOD, modRevision: 1 }]
  const txn = {
    compare,
    success: [{ requestPut: { key, value: Buffer.from(bucket(0)), lease } }],
    rebase,
  }
  const calls = Array.from({ length: count }, (_, i) =>
    sim
      .client(sim.machines[i % 3]!)
      .call(KV.txn, txn)
      .catch(() => undefined),
  )
  const results = await sim.runUntilSettled(Promise.all(calls))
  return [results.filter((one) => one?.succeeded).length, await sim.get(sim.machines[0]!, 'k')]
}

test('concurrent additions all succeed, also after some that failed', async () => {
  expect(await change('7', ADD, 5, 404n)).toEqual([0, '7'])
  expect(await change('7', ADD, 30)).toEqual([30, '37'])
  expect((await sim.fingerprints()).size).toBe(1)
})

test('withdrawals get the stored and the accrued tokens, up to the burst', async () => {
  expect(await change(bucket(1), TAKE, 9)).toEqual([4, bucket(0, 30)])
  expect(await change(bucket(4), TAKE, 9)).toEqual([5, bucket(0, 30)])
  expect(await change(bucket(1, 99), TAKE, 9)).toEqual([1, bucket(0, 99)])
})

test.each([
  ['seven', ADD],
  [String(2 ** 53 - 1), ADD],
  ['7', '{"replaces":'],
  ['7', '{"replaces":1,"add":"1"}'],
  ['7', '{"replaces":0,"add":1}'],
  ['null', TAKE],
  [bucket('3'), TAKE],
  [bucket(3, 0, 2), TAKE],
  [bucket(3), '{"replaces":1}'],
])('the value %s stays after %s', async (stored, rebase) => {
  expect(await change(stored, rebase, 2)).toEqual([0, stored])
})
