/** A member without clients wakes for little more than heartbeats, and leaves its disk alone. */

import { afterEach, expect, jest, test } from '@jest/globals'
import { Simulation } from '../../test/simulator/simulation.js'

const SECONDS = 30

let sim: Simulation
afterEach(() => sim.stop())

// Per second, each member has 10 ticks, 2 timers for announcements and 1 for its space. From each
// peer it receives 2 announcements, a ping and an acknowledgement. A follower receives 10
// heartbeats. The leader receives their responses, and has 3 timers for leases. Each follower asks
// for 1 read index, which among five members takes a further round of heartbeats.
test.each([
  { members: 1, leaderMax: 16, followerMax: 0 },
  { members: 3, leaderMax: 46, followerMax: 32 },
  { members: 5, leaderMax: 92, followerMax: 44 },
])('the wake-ups of $members idle members are bounded', async (bounds) => {
  sim = await Simulation.start({ members: bounds.members })
  const client = sim.process('writer').connect([sim.leader!.clientUrl])
  await sim.runUntilSettled(client.kv.put('key', 'value'))
  client.close()
  await sim.run(20_000)
  const observed = sim.machines.map((machine) => {
    const { clock, device } = machine
    const wakeUpTimes = new Set<number>()
    const run = clock.run.bind(clock)
    clock.run = (work) => {
      wakeUpTimes.add(sim.clock.now())
      run(work)
    }
    const diskCalls = [jest.spyOn(device, 'delay'), jest.spyOn(device, 'schedule')]
    return { machine, wakeUpTimes, diskCalls }
  })

  await sim.run(SECONDS * 1000)

  for (const { machine, wakeUpTimes, diskCalls } of observed) {
    const perSecond = Math.round(wakeUpTimes.size / SECONDS)
    const max = machine === sim.leader ? bounds.leaderMax : bounds.followerMax
    expect(perSecond).toBeGreaterThan(0)
    expect(perSecond).toBeLessThanOrEqual(max)
    for (const calls of diskCalls) expect(calls).not.toHaveBeenCalled()
  }
})
