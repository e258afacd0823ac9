/** Closing a `Cron` takes a bounded time, and closing its client leaves no timers behind. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'

const EVERY_SECOND = '* * * * * *'

let sim: CronSimulation
let node: CronNode

beforeEach(async () => {
  sim = await CronSimulation.start()
  node = await sim.startNode('a', { beat: 0 }, { ttlSeconds: 10 })
  await sim.put(node, { name: 'beat', schedule: EVERY_SECOND })
  await sim.run(2_500)
})
afterEach(() => sim.stop())

test('close() resolves after about 6 s if the cluster does not respond', async () => {
  sim.cut(node.worker)
  await sim.run(1_000)
  const startMs = sim.now
  await sim.settle(node.cron.close())
  expect(sim.now - startMs).toBeLessThanOrEqual(6_500)
})

test.each([4_000, 9_000])(
  'each of many handlers has its time to stop, if the aborts before its own take %i ms',
  async (busyMs) => {
    const JOBS = 700
    const { worker, cron } = sim.createNode('b', {}, { ttlSeconds: 60 })
    const counts = { started: 0, aborted: 0, recorded: 0 }
    cron.on('finished', ({ outcome }) => void (outcome === 'aborted' && counts.recorded++))
    const countAbort = () => {
      if (++counts.aborted !== JOBS / 2) return
      worker.clock.block()
      sim.members.clock.after(busyMs, () => worker.clock.unblock())
    }
    cron.handle('work', async ({ signal }) => {
      counts.started++
      await new Promise((resolve) => signal.addEventListener('abort', () => resolve(countAbort())))
      await sim.sleep(worker, 4_500)
      signal.throwIfAborted()
    })
    const put = (_: unknown, i: number) => cron.put({ name: `${i}`, handler: 'work', runInMs: 0 })
    await sim.settle(Promise.all(Array.from({ length: JOBS }, put)))
    await sim.settle(cron.start())
    await sim.run(3_000)
    const closed = cron.close({ drainMs: 0 }).then(() => ({ ...counts }))
    expect(await sim.settle(closed)).toEqual({ started: JOBS, aborted: JOBS, recorded: JOBS })
  },
)

test('disposing of a node closes it, and it starts no more runs', async () => {
  const calls = sim.calls.length
  await sim.settle(node.cron[Symbol.asyncDispose]())
  await sim.run(5_000)
  expect(sim.calls).toHaveLength(calls)
  expect((await sim.failure(node.cron.start())).code).toBe('closed')
})

test('a handler can call close() if it does not await it, and its run succeeds', async () => {
  const closed = new Promise((resolve) =>
    node.cron.handle('last', () => resolve(node.cron.close())),
  )
  await sim.put(node, { name: 'last', runInMs: 0 })
  await sim.settle(closed)
  expect(await sim.settle(node.cron.history('last'))).toMatchObject([{ outcome: 'success' }])
})

test('closing the client leaves no timers behind', async () => {
  node.worker.client.close()
  await sim.run(100)
  const { clock } = sim.members
  const before = clock.timerCount
  node.worker.clock.end()
  expect(before - clock.timerCount).toBe(0)
})
