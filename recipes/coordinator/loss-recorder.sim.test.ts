/** Losses reach the log and "Needs attention", on a simulated cluster. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { checkRecipes } from '../../doctor/recipe-checks.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import type { Loss } from '../core/losses/loss.js'
import { reportBlock, reportLoss } from '../core/losses/loss-reports.js'
import { Inspector } from '../inspect/inspector.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

const LOSS: Loss = {
  kind: 'item',
  name: 'conclave/queues/q',
  id: 'upload-7',
  owner: 'a',
  cause: 'silent',
  durationMs: 12_340,
}

async function readFindings() {
  const { client } = sim.worker('operator')
  const page = checkRecipes(new Inspector(client), 'losses', {}, client.clock.wall())
  return (await sim.settle(page)).findings
}

test('a loss is logged at once, and stored for an hour when the cluster responds again', async () => {
  const { app, worker } = sim.createInstance('a')
  sim.cut(worker)
  reportLoss(app.client, LOSS)
  await sim.run(30_000)
  expect(sim.logged).toEqual([
    expect.stringMatching(/queues\/q.*upload-7.*not respond for 12.3 s.*outageMsMax/),
  ])
  sim.heal()
  await sim.run(15_000)
  await sim.settle(app.close())
  const [kv] = (await sim.settle(app.client.kv.getAll('conclave/'))).kvs
  const { ttlSeconds } = await sim.settle(app.client.lease.timeToLive(kv!.lease))
  expect(Math.floor(ttlSeconds / 600)).toBe(6)
  for (const [i, junk] of ['{', 'null', kv!.text().replace('silent', 'constructor')].entries())
    await sim.settle(app.client.kv.put(`${kv!.keyString}${i}`, junk))
  expect(await readFindings()).toMatchObject([
    {
      subject: 'orders',
      detail: expect.stringMatching(
        /^The cluster did not respond for 4[2-7](\.\d)? s. a lost an item of 'conclave\/queues\/q' \('upload-7'\) 45s ago.$/,
      ),
      remedy: expect.stringContaining('outageMsMax'),
    },
  ])
})

test('a flood takes few lines, keys and requests, and the lines count every loss', async () => {
  const { app, worker } = sim.createInstance('a')
  for (let i = 1; i <= 15_000; i++) {
    reportLoss(app.client, { ...LOSS, kind: 'lock', name: `lock${i}` })
    if (i % 100 === 0) await sim.run(100)
  }
  await sim.settle(app.close())
  const counts = sim.logged.map((line) => Number(/(\d+) in all.*ttlSeconds/.exec(line)![1]))
  expect([counts.length, counts.reduce((a, b) => a + b)]).toEqual([3, 15_000])
  expect(await sim.keys()).toHaveLength(8)
  expect(worker.calls.get('Txn')).toBeLessThan(10)
})

test('closing stores the last losses, and gives up soon in an outage', async () => {
  for (const owner of ['a', 'b']) {
    const { app, worker } = sim.createInstance(owner, { service: owner })
    if (owner === 'b') sim.cut(worker)
    reportLoss(app.client, { ...LOSS, owner })
    expect(await sim.time(app.close())).toBeLessThanOrEqual(500)
  }
  sim.heal()
  await sim.run(20_000)
  expect(await readFindings()).toMatchObject([{ subject: 'a' }])
})

test('a refused record, and the loss of another owner, are only logged', async () => {
  const { app, worker } = sim.createInstance('a')
  void worker.injectFault('Txn', 'refused')
  reportLoss(app.client, LOSS)
  await sim.run(15_000)
  reportLoss(app.client, { ...LOSS, owner: 'other' })
  await sim.run(15_000)
  expect([await sim.keys(), sim.logged.length]).toEqual([[], 2])
})

test('a block that several sessions report is logged once, and a much longer one again', () => {
  const { client } = sim.createInstance('a').app
  for (const blockedMs of [8_000, 8_010, 45_000])
    reportBlock(client, { blockedMs, blockedMsMax: 60_000 })
  expect(sim.logged.map((line) => /blocked for (\d+) s/.exec(line)![1])).toEqual(['8', '45'])
})
