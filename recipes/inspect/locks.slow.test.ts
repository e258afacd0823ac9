/** The age of a lock counts from the hand-over, not from the start of the holder's wait. */

import { expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Inspector, Mutex } from '../index.js'

test('a holder that has waited holds the lock since the release before it', async () => {
  const sim = await RecipeSimulation.start()
  try {
    const [a, b] = [sim.worker('a').client, sim.worker('b').client]
    const first = await sim.settle(new Mutex(a, 'm').acquire())
    const second = new Mutex(b, 'm').acquire()
    const requestedMs = a.clock.wall()
    const work = async () => {
      for (let i = 0; i < 4; i++) {
        await sim.run(3_000)
        await sim.settle(a.kv.put('other', 'x'))
      }
    }
    await work()
    await sim.run(3_000)
    await sim.settle(first.release().then(() => second))
    const grantedMs = a.clock.wall()
    await work()
    const [holder] = (await sim.settle(new Inspector(a).lock('m'))).holders
    expect(Math.abs(holder!.requestedMs! - requestedMs)).toBeLessThan(1_500)
    expect(Math.abs(holder!.sinceMs! - grantedMs)).toBeLessThan(1_500)
  } finally {
    await sim.stop()
  }
})
