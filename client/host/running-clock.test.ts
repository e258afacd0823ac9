/** The clock that leaves out blocks of the event loop. */

import { expect, test } from '@jest/globals'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { getRunningClock } from './blocked-time.js'
import { EventLoop } from './event-loop.js'

test('a timer for the rounding error of a deadline advances the time', async () => {
  const time = Object.assign(new VirtualClock(), { loop: new EventLoop() })
  time.loop.blockedFromMs = time.now()
  await time.run(40_000)
  time.loop.recordTurn(time.now())
  const clock = getRunningClock(time)
  const deadlineMs = clock.now() + 1e-12
  let firedAtMs = 0
  clock.after(1e-12, () => {
    firedAtMs = clock.now()
  })
  await time.run(1)
  expect(firedAtMs).toBeGreaterThanOrEqual(deadlineMs)
})
