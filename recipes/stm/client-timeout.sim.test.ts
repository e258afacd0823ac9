/** A transaction without a time limit fails when a request exceeds the client's `timeoutMs`. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Client, ConclaveError } from '../../client/index.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { stm } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

type Call = () => Promise<unknown>

/** Prepares a call while the cluster is still up. */
const CALLS: Readonly<Record<string, (client: Client) => Call | Promise<Call>>> = {
  'stm that reads': (client) => () => stm(client, (tx) => tx.get('a')),
  'stm that only writes': async (client) => {
    const write = () => stm(client, (tx) => tx.put('a', 1))
    await write()
    return write
  },
}

test.each(Object.entries(CALLS))('%s fails in time for each of 20 callers', async (_, prepare) => {
  const worker = sim.worker('a')
  const call = await sim.settle(Promise.resolve(prepare(worker.client)))
  sim.cut(worker)
  const startedAtMs = sim.now
  const calls = Array.from({ length: 20 }, () => call().catch((error) => error))
  const errors = (await sim.settle(Promise.all(calls))) as ConclaveError[]
  for (const error of errors)
    expect(error.code).toMatch(/deadline-exceeded|unavailable|outcome-unknown/)
  // A call may take 1 s for its turn, and 1 s to clean up.
  expect(sim.now - startedAtMs).toBeLessThanOrEqual(worker.client.timeoutMs + 2_000)
})
