/** A port of gojob's test program, and tests with node failures. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { ODD_THROWN_VALUES } from '../core/thrown-values.test.fixture.js'
import { type GoJob, type GoJobTask, newGoJob, type RunContext } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

/** A gojob job that records its runs. */
class TestJob implements GoJobTask {
  readonly runs: { readonly node: string; readonly tickMs: number; readonly atMs: number }[] = []
  stops = 0
  getName() {
    return 'testjob'
  }
  run({ node, scheduledMs }: RunContext) {
    this.runs.push({ node, tickMs: scheduledMs, atMs: sim.now })
  }
  stop() {
    this.stops++
  }
}

test('the gojob test program', async () => {
  const { client } = sim.worker('node1')
  const job = new TestJob()

  const gj = newGoJob(client, 'test', 'node1')
  gj.addJob('*/5 * * * * ?', job) // every five seconds
  gj.startAll()
  await sim.run(16_000)

  expect(job.runs.length).toBeGreaterThanOrEqual(3)
  for (const { tickMs } of job.runs) expect(tickMs % 5_000).toBe(0)
  await sim.settle(gj.stopAll())
})

describe('a group of nodes', () => {
  const EVERY_SECOND = '* * * * * ?'
  let job: TestJob
  let nodes: { readonly worker: Worker; readonly jobs: GoJob }[]

  /** Starts a node that runs the test job. */
  async function join(name: string) {
    const worker = sim.worker(name)
    const jobs = newGoJob(worker.client, 'test', name, { ttlSeconds: 5 })
    await sim.settle(Promise.all([jobs.addJob(EVERY_SECOND, job), jobs.startAll()]))
    nodes.push({ worker, jobs })
  }
  const ticks = () => job.runs.map(({ tickMs }) => tickMs).sort((a, b) => a - b)
  /** Expects that no tick ran twice. Returns the longest time between ticks, in milliseconds. */
  const gapMs = () => {
    expect(new Set(ticks()).size).toBe(job.runs.length)
    return Math.max(
      ...ticks()
        .slice(1)
        .map((tick, i) => tick - ticks()[i]!),
    )
  }
  const owner = () => nodes.find(({ worker }) => worker.name === job.runs.at(-1)!.node)!

  beforeEach(async () => {
    job = new TestJob()
    nodes = []
    await join('node1')
    await join('node2')
    await sim.run(3_000)
  })

  test('no tick is repeated or missing when a node joins', async () => {
    for (const name of ['node3', 'node4', 'node5', 'node6']) {
      await join(name)
      await sim.run(3_000)
    }
    expect(gapMs()).toBe(1_000)
  })

  test('a node that crashes is replaced within seconds', async () => {
    sim.kill(owner().worker)
    await sim.run(10_000)
    expect(gapMs()).toBeLessThanOrEqual(4_000)
  })

  test('a node that was paused does not repeat any ticks', async () => {
    const { clock } = owner().worker
    clock.pause()
    await sim.run(10_000)
    clock.resume()
    await sim.run(10_000)
    expect(gapMs()).toBeLessThanOrEqual(4_000)
  })

  test('a stopped node stays stopped, and the other one continues', async () => {
    const stopped = owner()
    await sim.settle(stopped.jobs.stopAll())
    expect(job.stops).toBe(1)
    await sim.run(15_000)
    expect(gapMs()).toBe(1_000)
    expect(job.runs.at(-1)!.node).not.toBe(stopped.worker.name)
    await sim.settle(stopped.jobs.startAll())
    await sim.run(3_000)
    expect(job.runs.at(-1)!.node).toBe(stopped.worker.name)
  })

  test('a deleted job stays deleted on all nodes until it is added again', async () => {
    const { jobs } = nodes[0]!
    expect(jobs.isExist('testjob')).toBe(true)
    await sim.settle(jobs.deleteByName('testjob'))
    expect(jobs.isExist('testjob')).toBe(false)
    const before = job.runs.length
    await sim.run(15_000)
    expect(job.runs).toHaveLength(before)
    await sim.settle(jobs.addJob(EVERY_SECOND, job))
    await sim.run(3_000)
    expect(job.runs.length).toBeGreaterThan(before)
  })

  test('two groups in a process are independent', async () => {
    const other = new TestJob()
    const { client } = nodes[0]!.worker
    const jobs = newGoJob(client, 'test2', 'node1')
    await sim.settle(Promise.all([jobs.addJob(EVERY_SECOND, other), jobs.startAll()]))
    await sim.run(3_000)
    expect(other.runs.length).toBeGreaterThanOrEqual(3)
    await sim.settle(jobs.stopAll())
  })
})

describe('while the cluster does not respond', () => {
  test('startAll() fails, and can be called again', async () => {
    const worker = sim.worker('node1')
    const jobs = newGoJob(worker.client, 'test', 'node1')
    const job = new TestJob()
    await sim.settle(jobs.addJob('* * * * * ?', job))
    sim.cut(worker)
    expect((await sim.failure(jobs.startAll())).code).toBe('unavailable')
    sim.heal()
    await sim.settle(jobs.startAll())
    await sim.run(3_000)
    expect(job.runs.length).toBeGreaterThanOrEqual(2)
    await sim.settle(jobs.stopAll())
  })

  test('a job that could not be added can be added later', async () => {
    const worker = sim.worker('node1')
    const jobs = newGoJob(worker.client, 'test', 'node1')
    await sim.settle(jobs.startAll())
    sim.cut(worker)
    const job = new TestJob()
    expect((await sim.failure(jobs.addJob('* * * * * ?', job))).code).toBe('unavailable')
    expect(jobs.isExist('testjob')).toBe(false)
    sim.heal()
    await sim.settle(jobs.addJob('* * * * * ?', job))
    await sim.run(5_000)
    expect(job.runs.length).toBeGreaterThanOrEqual(2)
    await sim.settle(jobs.stopAll())
  })
})

test('invalid arguments are rejected immediately', () => {
  const { client } = sim.worker('node1')
  expect(() => newGoJob(client, 'a/b', 'node1')).toThrow(/group/)
  const jobs = newGoJob(client, 'test', 'node1')
  expect(() => jobs.addJob('soon', new TestJob())).toThrow(/soon/)
  void jobs.addJob('', new TestJob())
  expect(() => jobs.addJob('', new TestJob())).toThrow(/already/)
})

test.each(ODD_THROWN_VALUES)('a stop() that throws %s is logged', async (_name, create) => {
  const lines: string[] = []
  const worker = sim.worker('node1', { ...silentLog, warn: (line) => lines.push(line) })
  const jobs = newGoJob(worker.client, 'test', 'node1')
  const stops: (() => unknown)[] = [
    () => {
      throw create()
    },
    () => Promise.reject(create()),
  ]
  const good = new TestJob()
  for (const [i, stop] of stops.entries())
    void jobs.addJob('* * * * * ?', {
      getName: () => `bad-${i}`,
      run: () => new Promise(() => {}),
      stop,
    })
  void jobs.addJob('* * * * * ?', good)
  await sim.settle(jobs.startAll())
  await sim.run(1_500)
  await sim.settle(jobs.deleteByName('bad-0'))
  await sim.settle(jobs.stopAll())
  expect(good.stops).toBe(1)
  expect(lines[0]).toMatch(/stop\(\) of a job/)
  expect((await sim.keys()).filter((key) => /members|runs/.test(key))).toEqual([])
})

test('a node that has deleted a job leaves its ticks to the node that adds it again', async () => {
  const job = new TestJob()
  const nodes = ['node1', 'node2'].map((name) => newGoJob(sim.worker(name).client, 'test', name))
  for (const [one, other] of [nodes, nodes.toReversed()]) {
    await sim.settle(one!.startAll())
    await sim.settle(other!.startAll())
    if (!one!.isExist('testjob')) await sim.settle(one!.addJob('* * * * * ?', job))
    await sim.settle(one!.deleteByName('testjob'))
    await sim.settle(other!.addJob('* * * * * ?', job))
    const before = job.runs.length
    await sim.run(5_000)
    expect(job.runs.length - before).toBe(5)
  }
})
