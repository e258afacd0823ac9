/**
 * Tests that short runs are deterministic, and that they have violations only if a guarantee cannot
 * hold.
 */

import { afterEach, describe, expect, jest, test } from '@jest/globals'
import type { Machine, Simulation } from '../../simulator/simulation.js'
import { drawBasePlan } from '../plans/draw-plan.js'
import {
  FAULT_KINDS,
  type FaultKind,
  type FaultSettings,
  type Faults,
} from '../plans/fault-kinds.js'
import type { Plan } from '../plans/plan.js'
import { REVOCATIONS } from '../users/auth-plan.js'
import { Fleet } from './fleet.js'
import { runPlan } from './run-plan.js'

const NONE = Object.fromEntries(FAULT_KINDS.map((kind) => [kind, null])) as Faults

/** Creates the plan of a short run on fast links with these kinds of faults. */
function shortPlan(seed: number, kinds: readonly FaultKind[], more: Partial<Plan> = {}): Plan {
  // A reset of the cluster is not one of the faults to test.
  const { resets: _resets, ...drawn } = drawBasePlan(seed)
  const settings: FaultSettings = { everyMs: 700, forMs: 600, rate: 0.3 }
  const faults = { ...NONE, ...Object.fromEntries(kinds.map((kind) => [kind, settings])) }
  return {
    ...drawn,
    members: 3,
    safetyMs: 3_000,
    member: { ...drawn.member, heartbeatIntervalMs: 50, electionTimeoutMs: 300 },
    tuning: {},
    links: { ...drawn.links, farShare: 0 },
    work: { ...drawn.work, clients: 3, stepsPerSecond: 20, leaseTtlSecondsMax: 2 },
    faults: faults as Faults,
    beyondPromise: null,
    ...more,
  }
}

test('users are served and denied, and certificates accepted and rejected, alike in each run', async () => {
  const plan = shortPlan(2, ['breakConnections'], {
    safetyMs: 4_000,
    auth: { users: 2, callsPerSecond: 10, changeEveryMs: 500, revocations: REVOCATIONS },
    peerTls: { handshakeMsMean: 5, invalidCertificate: { everyMs: 1_500, forMs: 300, rate: 1 } },
  })
  const result = await runPlan(plan)
  expect(result.violation).toBeUndefined()
  expect(result.material['accesses by users']).toBeGreaterThan(0)
  expect(result.material['calls denied']).toBeGreaterThan(0)
  expect(result.material['TLS handshakes']).toBeGreaterThan(0)
  expect(result.faults['invalidCertificate']).toBeGreaterThan(0)
  expect(await runPlan(plan)).toEqual(result)
})

test('members are defragmented and compared while they crash, alike in each run', async () => {
  const maintenance = { defragmentEveryMs: 100, checkEveryMs: 200 }
  const plan = shortPlan(2, ['kill', 'partition'], { maintenance })
  const result = await runPlan(plan)
  expect(result.violation).toBeUndefined()
  expect(result.material['defragmentations']).toBeGreaterThan(0)
  expect(await runPlan(plan)).toEqual(result)
})

describe('the same plan', () => {
  test.each([1, 2, 3])('gives the same event log twice (seed %i)', async (seed) => {
    const plan = shortPlan(seed, ['kill', 'partition', 'pause', 'loss', 'diskStall', 'addLearner'])
    const first = await runPlan(plan)
    const again = await runPlan(JSON.parse(JSON.stringify(plan)) as Plan)
    expect(again).toEqual(first)
    expect(first.violation).toBeUndefined()
    expect(first.operations).toBeGreaterThan(10)
  })

  test('gives a different event log with a different seed', async () => {
    const plan = shortPlan(1, ['kill'])
    const first = await runPlan(plan)
    expect((await runPlan({ ...plan, seed: 2 })).logHash).not.toBe(first.logHash)
  })
})

/** Maximum number of runs until every kind of fault in a group has taken effect. */
const RUNS_MAX = 8

describe('every kind of fault takes effect, without violations', () => {
  const groups: readonly (readonly FaultKind[])[] = [
    ['kill', 'stop', 'powerLoss', 'powerLossSome', 'powerLossAll'],
    ['pause', 'pauseClient', 'clockFreeze', 'clockDrift', 'wallStep'],
    ['partition', 'cutOneWay', 'cutClients', 'refuse', 'resetConnections', 'breakConnections'],
    ['loss', 'duplicate', 'replay', 'reorder', 'slowLinks', 'clog', 'swizzleClog'],
    ['readError', 'writeError', 'syncError', 'noSpace', 'commitError'],
    ['shortRead', 'diskStall', 'diskFull', 'flip', 'rot', 'replace'],
    ['addVoter', 'remove', 'updateUrls'],
    ['addLearner', 'promote', 'moveLeader'],
  ]

  test.each(groups.map((kinds) => [kinds.join(' '), kinds] as const))('%s', async (_, kinds) => {
    const seen = new Set<string>()
    // In a single run, there may be no target for some of the faults.
    for (let seed = 9; seed < 9 + RUNS_MAX && seen.size < kinds.length; seed++) {
      const plan = shortPlan(seed, kinds, { safetyMs: 16_000 })
      // Short segments and frequent snapshots and commits, so that faults have targets.
      const result = await runPlan({
        ...plan,
        member: { ...plan.member, snapshotCount: 40, snapshotCatchupEntries: 30 },
        tuning: { walSegmentBytes: 2_000, backendCommitWritesMax: 5 },
      })
      expect(result.violation).toBeUndefined()
      for (const kind of Object.keys(result.faults)) seen.add(kind)
    }
    expect([...seen].sort()).toEqual([...kinds].sort())
  })
})

test('removing a kind of fault does not change when the others start', async () => {
  const firstStep = async (kinds: readonly FaultKind[]) => {
    const startTimes: string[] = []
    const onLine = (line: string) => {
      if (line.includes(' wallStep: ')) startTimes.push(line.split(' ')[0]!)
    }
    await runPlan(shortPlan(5, kinds), { onLine })
    return startTimes[0]
  }
  const alone = await firstStep(['wallStep'])
  expect(alone).toBeDefined()
  expect(await firstStep(['cutClients', 'clockFreeze', 'wallStep'])).toBe(alone)
})

test('a cluster that cannot elect a leader violates liveness', async () => {
  const far = { minMs: 3_000, meanMs: 3_000 }
  const plan = shortPlan(1, [])
  const result = await runPlan({ ...plan, safetyMs: 1_000, links: { near: far, far, farShare: 0 } })
  expect(result.violation?.rule).toBe('liveness')
  expect(result.violation?.message).toContain('a leader that all members follow')
})

test('a run that exceeds its steps is hung', async () => {
  const result = await runPlan(shortPlan(1, []), { stepsMax: 500 })
  expect(result.violation).toEqual({
    rule: 'hung',
    message: 'The run did not end within 500 steps',
  })
  expect(result.lastEvents.length).toBeGreaterThan(1)
})

describe('a follower that serves no read under load', () => {
  /** Each fault outlasts the first deadline for reads, and ends before a second one would. */
  const FAULT_MS = 35_000
  const reduced = { inflightMessagesMax: 1 }
  type Fault = (simulation: Simulation, follower: Machine) => void

  const slowDown: Fault = ({ clock, network, leader }, { name }) => {
    const link = network.link(leader!.name, name)
    const setLatency = (ms: number) => Object.assign(link, { latencyMsMin: ms, latencyMsMean: ms })
    setLatency(1_500)
    // A latency that makes reads time out by itself would also stop the replication.
    network.cutClients(name)
    clock.after(FAULT_MS, () => setLatency(1))
  }
  const isolate: Fault = ({ network }, { name }) => network.isolate(name)
  const cutClients: Fault = ({ network }, { name }) => network.cutClients(name)

  /** Starts the fault when the liveness check first connects to a follower to read from it. */
  function runWith(fault: Fault, tuning: Plan['tuning']) {
    const { operatorClient } = Fleet.prototype
    const spy = jest.spyOn(Fleet.prototype, 'operatorClient')
    spy.mockImplementation(function (this: Fleet, endpoints) {
      const { simulation } = this
      const machine = simulation.machines.find(({ clientUrl }) => clientUrl === endpoints?.[0])
      if (machine !== undefined && machine !== simulation.leader) {
        spy.mockRestore()
        fault(simulation, machine)
        simulation.clock.after(FAULT_MS, () => simulation.network.healAll())
      }
      return operatorClient.call(this, endpoints)
    })
    const { member, work, ...plan } = shortPlan(1, [], { tuning })
    const weights = { registers: 1 } as typeof work.weights
    return runPlan({ ...plan, member: { ...member, preVote: true }, work: { ...work, weights } })
  }

  afterEach(() => void jest.restoreAllMocks())

  test('is exempt if it is behind with reduced limits, and keeps applying entries', async () => {
    const result = await runWith(slowDown, reduced)
    expect(result.violation).toBeUndefined()
    expect(result.wasExempt).toBe(true)
  })

  test.each([
    ['makes no progress', isolate, reduced],
    ['is not behind', cutClients, reduced],
    ['is behind with the default limits', slowDown, {}],
  ])('violates liveness if it %s', async (_, fault, tuning) => {
    const { violation } = await runWith(fault, tuning)
    expect(violation?.rule).toBe('liveness')
    expect(violation?.message).toContain('a linearizable read from')
  })
})

describe('faults beyond the guarantees', () => {
  test.each(['lyingDisks', 'majorityWiped', 'rotEverywhere'] as const)(
    '%s: members may lose data, but do not return data that was never written',
    async (beyondPromise) => {
      const result = await runPlan(shortPlan(4, [], { beyondPromise, safetyMs: 20_000 }))
      expect(result.violation).toBeUndefined()
      expect(result.faults[beyondPromise]).toBeGreaterThan(0)
    },
  )
})
