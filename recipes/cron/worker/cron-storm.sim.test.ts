/**
 * Three or twelve nodes run three jobs for five minutes with random faults: lost connections, lost responses,
 * delayed requests, paused, crashed and replaced nodes, clock steps and leader changes. For every seed, no
 * tick may run twice or overlap with another one. Once the faults have ended, every job must run
 * regularly again.
 */

import { describe, expect, test } from '@jest/globals'
import { checkCron } from '../../../test/checkers/cron-rules.js'
import { byDepth, listSeeds } from '../../../test/support/depth.js'
import { SeededRandom } from '../../../test/support/random.js'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import type {
  RequestFault,
  Worker,
} from '../../../test/support/simulated-cluster/recipe-simulation.js'

const FAULT_PERIOD_MS = byDepth(100_000, 300_000)
const RECOVERY_PERIOD_MS = 30_000
const STEP_MS_MAX = 3_000
const FAULTS: readonly RequestFault[] = ['answerLost', 'arrivesLate', 'held']
const JOBS = { quick: 0, half: 500, long: 2_300 }

/** Interval at which a handler records that it still holds its run, in milliseconds. */
const HOLD_CHECK_INTERVAL_MS = 50

class FaultInjector {
  readonly #sim: CronSimulation
  readonly #random: SeededRandom
  readonly #nodes: CronNode[] = []
  readonly heldUntilMs = new Map<number, number>()
  readonly #killed = new Set<Worker>()
  #nodeCount = 0
  #delayedRequests: { readonly fault: RequestFault; readonly go: () => Promise<void> }[] = []

  constructor(sim: CronSimulation, seed: number) {
    this.#sim = sim
    this.#random = new SeededRandom(seed)
  }

  async run(count: number): Promise<void> {
    for (let i = 0; i < count; i++) this.#nodes.push(this.#startNode())
    const [first] = this.#nodes
    for (const job of Object.keys(JOBS))
      await this.#sim.put(first!, { name: job, schedule: '* * * * * *' })
    const endMs = this.#sim.now + FAULT_PERIOD_MS
    while (this.#sim.now < endMs) await this.#injectRandomFault()
    this.#endFaults()
    await this.#sim.run(RECOVERY_PERIOD_MS)
  }

  async stopNodes(): Promise<void> {
    for (const { cron } of this.#nodes) await this.#sim.settle(cron.close())
  }

  #startNode(): CronNode {
    const node = this.#sim.createNode(`n${++this.#nodeCount}`)
    for (const [job, ms] of Object.entries(JOBS))
      node.cron.handle(job, (context) =>
        this.#sim.record(node.worker, context, async () => {
          const endMs = this.#sim.now + ms
          do {
            if (!context.held) return
            this.heldUntilMs.set(context.fencingToken, this.#sim.now)
            await this.#sim.sleep(node.worker, Math.min(ms, HOLD_CHECK_INTERVAL_MS), context.signal)
          } while (this.#sim.now < endMs)
        }),
      )
    void node.cron.start().catch(() => {})
    return node
  }

  async #injectRandomFault(): Promise<void> {
    const at = Math.floor(this.#random.next() * this.#nodes.length)
    const node = this.#nodes[at]!
    const { worker } = node
    const kind = this.#random.next()
    if (kind < 0.08) {
      void node.cron.close()
      this.#nodes[at] = this.#startNode()
    } else if (kind < 0.4) {
      const fault = FAULTS[Math.floor(this.#random.next() * FAULTS.length)]!
      void worker.injectFault('Txn', fault).then((go) => this.#delayedRequests.push({ fault, go }))
    } else if (kind < 0.5) this.#sim.cut(worker)
    else if (kind < 0.7) this.#sim.heal()
    else if (kind < 0.78) worker.clock.pause()
    else if (kind < 0.88) for (const one of this.#nodes) one.worker.clock.resume()
    else if (kind < 0.94) worker.clock.stepWall((this.#random.next() - 0.5) * 2 * STEP_MS_MAX)
    else if (kind < 0.97) {
      this.#sim.kill(worker)
      this.#killed.add(worker)
      this.#nodes[at] = this.#startNode()
    } else await this.#loseLeader()
    await this.#sim.run(this.#random.next() * 3_000)
    if (this.#random.next() < 0.5) this.#arrive(this.#delayedRequests.shift())
  }

  async #loseLeader(): Promise<void> {
    const leader = await this.#sim.members.leader()
    await this.#sim.members.kill(leader)
    await this.#sim.run(2_000)
    await this.#sim.members.boot(leader)
  }

  #endFaults(): void {
    this.#sim.heal()
    for (const worker of this.#sim.workers.filter((one) => !this.#killed.has(one))) {
      worker.clock.resume()
      worker.clearFaults()
    }
    for (const one of this.#delayedRequests) this.#arrive(one)
  }

  #arrive(one: { readonly go: () => Promise<void> } | undefined): void {
    void one?.go().catch(() => {})
  }
}

describe.each([3, 12])('cron with %i nodes and random faults', (count) => {
  test.each(listSeeds(1, 2))('seed %i', async (seed) => {
    const sim = await CronSimulation.start(3)
    try {
      const faults = new FaultInjector(sim, seed)
      const fromMs = sim.now
      await faults.run(count)
      const calls = sim.calls.map(({ context: _context, endMs: _endMs, ...call }) => ({
        ...call,
        heldUntilMs: faults.heldUntilMs.get(call.fencingToken) ?? 0,
      }))
      expect(checkCron(calls, {}).slice(0, 5)).toEqual([])
      // After the faults, all jobs run again, delayed by at most the difference between the
      // clocks.
      const due = { fromMs: sim.now - RECOVERY_PERIOD_MS / 2, toMs: sim.now }
      expect(checkCron(calls, { due, gapMs: 6_000 }).slice(0, 5)).toEqual([])
      expect(calls.length).toBeGreaterThan((sim.now - fromMs) / 1_000)
      const listKeys = async (kind: RegExp) => (await sim.keys()).filter((key) => kind.test(key))
      expect(await listKeys(/\/(members|@standby)\//)).toHaveLength(count)
      await faults.stopNodes()
      expect(await listKeys(/\/(open|runs|members|@standby)\//)).toEqual([])
    } finally {
      await sim.stop()
    }
  })
})
