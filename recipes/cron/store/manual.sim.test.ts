/** Requests for runs that lose their response, or meet a pause or the removal of their job. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import type { RequestFault } from '../../../test/support/simulated-cluster/recipe-simulation.js'

const JOB = { name: 'j', historyMax: 0 }

let sim: CronSimulation
let node: CronNode
beforeEach(async () => {
  sim = await CronSimulation.start()
  node = await sim.startNode('a', { j: 0 })
  await sim.put(node, JOB)
})
afterEach(() => sim.stop())

async function triggerWith(fault: RequestFault) {
  const { worker, cron } = sim.createNode('operator')
  const isWrite = (request: object) => (request as TxnRequest).success.some((one) => one.requestPut)
  const sent = worker.injectFault('Txn', fault, isWrite)
  const result = cron.trigger('j').then(
    () => 'stored',
    (error) => error.code,
  )
  return { result, deliver: await sim.settle(sent) }
}

test.each(['answerLost', 'arrivesLate'] as const)(
  'a trigger runs once although it leaves no history: %s',
  async (fault) => {
    const { result, deliver } = await triggerWith(fault)
    expect(await sim.settle(result)).toBe('stored')
    await sim.run(1_000)
    await sim.settle(deliver())
    await sim.run(1_000)
    expect(sim.calls).toHaveLength(1)
  },
)

test.each(['held', 'arrivesLate'] as const)(
  'a trigger for a job that is removed meanwhile fails, and runs no new job: %s',
  async (fault) => {
    const { result, deliver } = await triggerWith(fault)
    await sim.settle(node.cron.remove('j'))
    if (fault === 'arrivesLate') await sim.settle(result)
    await sim.put(node, JOB)
    await sim.settle(deliver())
    await sim.run(1_000)
    expect([await result, sim.calls.length]).toEqual(['not-found', 0])
  },
)

test.each([{ job: 'failing' }, {}])(
  'pause(%j) holds the retries of earlier triggers only',
  async (target) => {
    const { cron } = node
    const attempts: number[] = []
    cron.handle('failing', ({ attempt }) => Promise.reject(new Error(`${attempts.push(attempt)}`)))
    await sim.put(node, { name: 'failing', attemptsMax: 2, backoffMinMs: 4_000 })
    await sim.settle(cron.trigger('failing'))
    await sim.until('the first attempt', () => attempts.length === 1)
    for (const [call, expected] of [
      [() => cron.pause(target), [1]],
      [() => cron.trigger('failing'), [1, 1, 2]],
      [() => cron.resume(target), [1, 1, 2, 2]],
    ] as const) {
      await sim.settle<unknown>(call())
      await sim.run(10_000)
      expect(attempts).toEqual(expected)
    }
  },
)

test('a negative runInMs means now', async () => {
  await sim.put(node, { ...JOB, runInMs: -3 })
  await sim.run(1_000)
  expect(sim.calls).toHaveLength(1)
})

test('put and trigger store their data as it was at the call', async () => {
  const [{ cron }, data, seen] = [node, { n: 1 }, new Set<unknown>()]
  cron.handle('copy', (run) => void seen.add(run.data))
  const put = cron.put({ name: 'copy', runInMs: 0, overlap: 'allow', data })
  data.n = 2
  const trigger = cron.trigger('copy', { data })
  data.n = 3
  await sim.settle(Promise.all([put, trigger]))
  await sim.run(1_000)
  expect(seen).toEqual(new Set([{ n: 1 }, { n: 2 }]))
})
