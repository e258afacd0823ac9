/** The cause of a lost session decides how many attempts of an item are taken back. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { QueueSimulation } from '../../../test/support/simulated-cluster/queue-simulation.js'
import { waitForAbort } from '../../core/retry/abort.js'

let sim: QueueSimulation

beforeEach(async () => {
  sim = await QueueSimulation.start()
})
afterEach(() => sim.stop())

test.each([
  ['cut off', [1, 1, 1, 1]],
  ['paused', [1, 1, 2, 3]],
  ['blocked', [1, 1, 2, 3]],
])('an item whose worker is %s three times has the attempts %j', async (fault, expected) => {
  const user = sim.createUser('a', { blockedMsMax: 5_000 })
  const { worker } = user
  const attempts: number[] = []
  user.queue.consume(async ({ attempt }, signal) => {
    attempts.push(attempt)
    await waitForAbort(signal)
  })
  await sim.enqueue(user, 'x')
  for (let count = 1; count <= 3; count++) {
    await sim.until('the handler runs', () => attempts.length === count)
    if (fault === 'cut off') sim.cut(worker)
    if (fault === 'paused') worker.clock.pause()
    await (fault === 'blocked' ? sim.block(worker, 30_000) : sim.run(30_000))
    if (fault === 'paused') worker.clock.resume()
    sim.heal()
  }
  await sim.until('the handler runs', () => attempts.length === 4)
  expect(attempts).toEqual(expected)
})
