/** Problems are reported as events, or logged if there is no listener. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Log } from '../../../client/index.js'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import { Cron } from '../../index.js'

const EVERY_SECOND = '* * * * * *'

let sim: CronSimulation
let lines: string[]
let log: Log

beforeEach(async () => {
  sim = await CronSimulation.start()
  lines = []
  const warn = (message: string) => lines.push(message)
  log = { debug() {}, info() {}, warn, error: warn, child: () => log }
})
afterEach(() => sim.stop())

const cronOf = (name: string) => new Cron(sim.worker(name, log).client, 'g', { node: name })

describe('without a listener', () => {
  test('a start without a connection is logged with its cause, and the recovery is logged too', async () => {
    const worker = sim.worker('a', log)
    sim.cut(worker)
    const starting = new Cron(worker.client, 'g').start()
    await sim.run(30_000)
    expect(lines).toHaveLength(1)
    sim.heal()
    await sim.settle(starting)
    expect(lines).toHaveLength(2)
    expect(lines[1]).toMatch(/recovered after \d+ s/)
  })

  test('a job that no node can run is logged once, by one node', async () => {
    const [a, b] = [cronOf('a'), cronOf('b')]
    for (const cron of [a, b]) await sim.settle(cron.start())
    // The name of the handler is misspelled.
    await sim.settle(a.put({ name: 'work', schedule: EVERY_SECOND, handler: 'wrok' }))
    await sim.run(90_000)
    expect(lines).toEqual([expect.stringMatching(/'work'.*'wrok'/)])
  })

  test('a failed run is logged at most once a minute for each job', async () => {
    const cron = cronOf('a').handle('work', () => {
      throw new Error('no paper')
    })
    await sim.settle(cron.start())
    await sim.settle(cron.put({ name: 'work', schedule: EVERY_SECOND }))
    await sim.run(30_000)
    expect(lines).toEqual([expect.stringMatching(/'work'.*no paper/)])
  })

  test('a clock that is ahead is logged with the difference and what to do', async () => {
    await sim.settle(cronOf('a').start())
    const worker = sim.worker('b', log)
    worker.clock.stepWall(40_000)
    await sim.settle(new Cron(worker.client, 'g', { node: 'b' }).start())
    await sim.run(3_000)
    expect(lines).toEqual([expect.stringMatching(/'b' is 40\.0 s ahead.*NTP/)])
  })
})

test('nothing is logged if there are listeners', async () => {
  const worker = sim.worker('a', log)
  sim.cut(worker)
  const cron = new Cron(worker.client, 'g', { node: 'a' }).handle('bad', () => {
    throw new Error('no paper')
  })
  const events: string[] = []
  cron.on('error', (error) => events.push((error as { code: string }).code))
  cron.on('reconnected', () => events.push('reconnected'))
  cron.on('finished', ({ outcome }) => events.push(outcome))
  const starting = cron.start()
  await sim.run(20_000)
  expect(events).toContain('unavailable')
  sim.heal()
  await sim.settle(starting)
  expect(events.at(-1)).toBe('reconnected')
  await sim.settle(cron.put({ name: 'other', schedule: EVERY_SECOND }))
  await sim.settle(cron.put({ name: 'bad', runInMs: 0 }))
  await sim.run(10_000)
  expect(events.slice(-2).sort()).toEqual(['failed-precondition', 'failure'])
  expect(lines).toEqual([])
})
