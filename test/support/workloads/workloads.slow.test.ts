/**
 * Tests each workload on a small cluster without faults: it must create the expected records, and
 * finish.
 */

import { afterEach, describe, expect, test } from '@jest/globals'
import { EventType } from '../../../client/wire/generated/kv.js'
import type { RangeRequest, TxnResponse } from '../../../client/wire/generated/rpc.js'
import { collectPuts } from '../../checkers/call-parts.js'
import type { Operation } from '../../checkers/operation.js'
import { type Kv, latin1 } from '../model/history.js'
import { Versions } from '../model/state.js'
import { SeededRandom } from '../random.js'
import { WORKLOAD_NAMES, type WorkloadName } from './table.js'
import { drawWork, type WorkPlan } from './work-plan.js'
import { WorkBed } from './workloads.test.fixture.js'

let bed: WorkBed | undefined

afterEach(() => bed?.simulation.stop())

/** Creates a plan with only these workloads, at a high rate. */
function plan(names: readonly WorkloadName[], more: Partial<WorkPlan> = {}): WorkPlan {
  const weights = Object.fromEntries(
    WORKLOAD_NAMES.map((name) => [name, names.includes(name) ? 1 : 0]),
  ) as Record<WorkloadName, number>
  return {
    clients: 3,
    pipelineShare: 0.7,
    sessionTtlSeconds: 60,
    stepsPerSecond: 20,
    stepsUnderWayMax: 4,
    operationsMax: 5_000,
    weights,
    keys: 4,
    valueBytes: 0,
    timeoutMsMin: 1_000,
    timeoutMsMax: 2_000,
    slowReaderMs: 0,
    compactionIntervalMs: 1_000,
    watchersMax: 3,
    leaseTtlSecondsMin: 1,
    leaseTtlSecondsMax: 3,
    locks: 1,
    ...more,
  }
}

/** Runs the workloads and checks that there are no violations. */
async function work(plan: WorkPlan, forMs = 15_000, seed = 1): Promise<WorkBed> {
  bed = await WorkBed.start(seed, plan)
  await bed.simulation.run(forMs)
  await bed.end()
  expect(bed.findViolations()).toEqual([])
  return bed
}

/** Counts operations with this call and outcome. */
function count(
  { workloads }: WorkBed,
  kind: Operation['call']['kind'],
  outcome: string,
  match: (operation: Operation) => boolean = () => true,
): number {
  const matches = (one: Operation) =>
    one.call.kind === kind && one.answer?.kind === outcome && match(one)
  return workloads.operations.filter(matches).length
}

function keysPut({ workloads }: WorkBed): string[] {
  return workloads.operations.flatMap(({ call }) => collectPuts(call).map(({ key }) => latin1(key)))
}

/** Returns all key-value pairs at the end of a run. */
function liveKvs({ storeHistory }: WorkBed): Kv[] {
  return new Versions(storeHistory.events).at(storeHistory.revision).select('\0', '\0')
}

describe('the workload', () => {
  test('"registers" reads, writes, swaps and deletes a few keys', async () => {
    const bed = await work(plan(['registers']))
    const succeeded = ({ answer }: Operation) =>
      answer?.kind === 'ok' && (answer.response as TxnResponse).succeeded
    const reads = (match: (request: RangeRequest) => boolean) =>
      count(bed, 'range', 'ok', ({ call }) => match(call.request as RangeRequest))
    expect(new Set(keysPut(bed))).toEqual(new Set(['r/00', 'r/01', 'r/02', 'r/03']))
    expect(count(bed, 'put', 'ok')).toBeGreaterThan(10)
    expect(count(bed, 'deleteRange', 'ok')).toBeGreaterThan(2)
    expect(count(bed, 'txn', 'ok', succeeded)).toBeGreaterThan(5)
    expect(count(bed, 'txn', 'ok', (one) => !succeeded(one))).toBeGreaterThan(5)
    expect(reads(({ serializable }) => serializable)).toBeGreaterThan(3)
    expect(reads(({ revision }) => revision > 0)).toBeGreaterThan(3)
  })

  test('"crowds" uses up rate limiters and shares locks', async () => {
    const { applications, locks } = (await work(plan(['crowds']))).workloads.material
    expect(Math.max(...applications.permits.values())).toBeGreaterThan(20)
    expect(new Set(locks.grants.map(({ recipe }) => recipe)).size).toBe(2)
  })

  test('"names" finishes with many names', async () => {
    const { applications } = (await work(plan(['names']))).workloads.material
    expect(applications.finishedNames.length).toBeGreaterThan(100)
  })

  test('"deploys" restarts services whose handlers throw and hang', async () => {
    const { applications, cronCalls } = (await work(plan(['deploys']), 30_000)).workloads.material
    expect(applications.hadTrouble).toBe(false)
    expect(applications.handlerCalls.filter(({ hasThrown }) => hasThrown).length).toBeGreaterThan(5)
    expect(cronCalls.length).toBeGreaterThan(10)
  })

  test('"coordinators" takes locks, leads and consumes', async () => {
    const { locks, queues } = (await work(plan(['coordinators']), 30_000)).workloads.material
    expect(new Set(locks.grants.map(({ recipe }) => recipe))).toEqual(
      new Set(['mutex', 'election']),
    )
    expect(queues.deliveries.length).toBeGreaterThan(10)
  })

  test('"append" grows lists of unique elements', async () => {
    const bed = await work(plan(['append'], { stepsPerSecond: 40 }))
    const lists = liveKvs(bed).map(({ value }) => latin1(value).split(','))
    const elements = lists.flat()
    expect(elements.length).toBeGreaterThan(50)
    expect(new Set(elements).size).toBe(elements.length)
    expect(lists.length).toBeGreaterThan(1)
  })

  test('"transactions" nests transactions, uses all kinds of compares, and stays within its prefix', async () => {
    const bed = await work(plan(['transactions'], { stepsPerSecond: 40 }))
    const txns = bed.workloads.operations.flatMap(({ call }) =>
      call.kind === 'txn' ? [call.request] : [],
    )
    const targets = new Set(txns.flatMap(({ compare }) => compare.map(({ target }) => target)))
    const branches = txns.flatMap(({ success, failure }) => [...success, ...failure])
    expect(targets.size).toBe(5)
    expect(branches.some(({ requestTxn }) => requestTxn)).toBe(true)
    expect(branches.some(({ requestDeleteRange }) => requestDeleteRange)).toBe(true)
    expect(count(bed, 'txn', 'ok')).toBeGreaterThan(count(bed, 'txn', 'rejected'))
    for (const { kv } of bed.storeHistory.events) expect(kv.key).toMatch(/^t\//)
  })

  test('"bursts" makes concurrent calls, cancels some, and closes and kills its clients', async () => {
    const bed = await work(plan(['bursts'], { sessionTtlSeconds: 2 }), 8_000)
    const { operations, pipelined } = bed.workloads
    expect(pipelined.size).toBeGreaterThan(8)
    for (const kind of ['put', 'txn', 'range', 'deleteRange', 'leaseGrant', 'leaseRevoke'] as const)
      expect(count(bed, kind, 'ok')).toBeGreaterThan(0)
    expect(operations.filter(({ answer }) => answer === undefined).length).toBeGreaterThan(5)
    expect(operations.filter(({ answer }) => answer?.kind === 'unknown').length).toBeGreaterThan(5)
    expect(bed.pipeline.answered).toBeGreaterThan(200)
    expect(bed.pipeline.reads).toBeGreaterThan(50)
  })

  test('"rawSessions" writes on several streams at once, and in later sessions with the same id', async () => {
    const bed = await work(plan(['rawSessions'], { leaseTtlSecondsMax: 10 }), 8_000)
    const grants = bed.storeHistory.log!.flatMap(({ command, result }) =>
      command?.leaseGrant && result?.ok ? command.leaseGrant.ID : [],
    )
    expect(grants.length).toBeGreaterThan(new Set(grants).size)
    expect(bed.pipeline.sessions).toBeGreaterThan(5)
    expect(bed.pipeline.answered).toBeGreaterThan(100)
  })

  test('"compaction" increases the compacted revision and is sometimes rejected', async () => {
    const bed = await work(plan(['registers', 'compaction'], { compactionIntervalMs: 200 }))
    expect(count(bed, 'compaction', 'ok')).toBeGreaterThan(20)
    expect(count(bed, 'compaction', 'rejected')).toBeGreaterThan(2)
    expect(bed.storeHistory.compactRevision).toBeGreaterThan(bed.storeHistory.revision - 50)
  })

  test('"watch" starts at all kinds of revisions and resumes watchers', async () => {
    const names = ['registers', 'compaction', 'watch'] as const
    const bed = await work(plan(names, { stepsPerSecond: 40, slowReaderMs: 100 }))
    const { watchTraces } = bed.workloads.material
    const responses = watchTraces.flatMap((trace) => trace.responses)
    const starts = watchTraces.map(({ request }) => request.startRevision)
    expect(watchTraces.length).toBeGreaterThan(20)
    expect(starts).toContain(0)
    expect(starts.filter((start) => start > 1).length).toBeGreaterThan(5)
    expect(responses.some(({ canceled, compactRevision }) => canceled && compactRevision > 0)).toBe(
      true,
    )
    expect(responses.some(({ canceled, compactRevision }) => canceled && !compactRevision)).toBe(
      true,
    )
    expect(responses.some(({ watchId, created }) => watchId === -1 && !created)).toBe(true)
    expect(responses.flatMap(({ events }) => events).length).toBeGreaterThan(100)
  })

  test('"clientWatch" delivers all events across broken connections', async () => {
    const names = ['registers', 'compaction', 'clientWatch'] as const
    const workPlan = plan(names, { slowReaderMs: 100, watchersMax: 4 })
    bed = await WorkBed.start(1, workPlan)
    for (let i = 0; i < 4; i++) {
      await bed.simulation.run(3_000)
      for (const { name } of bed.simulation.machines)
        for (const client of bed.simulation.processes)
          bed.simulation.network.breakConnections(client.name, name)
    }
    await bed.end()
    expect(bed.findViolations()).toEqual([])
    const { clientWatches } = bed.workloads.material
    const received = clientWatches.flatMap(({ batches }) => batches.flatMap(({ events }) => events))
    expect(clientWatches.length).toBeGreaterThan(5)
    expect(clientWatches.some(({ error }) => error?.code === 'compacted')).toBe(true)
    expect(received.length).toBeGreaterThan(50)
  })

  test('"lease" grants, renews, revokes and reads leases, some of which expire', async () => {
    const bed = await work(plan(['lease']), 30_000)
    const { leases } = bed.workloads.material
    const of = (kind: string, outcome: string) =>
      leases.filter((one) => one.kind === kind && one.answer?.kind === outcome).length
    expect(of('grant', 'ok')).toBeGreaterThan(10)
    expect(of('keepAlive', 'ok')).toBeGreaterThan(20)
    expect(of('keepAlive', 'gone')).toBeGreaterThan(0)
    expect(of('revoke', 'ok')).toBeGreaterThan(3)
    expect(of('timeToLive', 'ok')).toBeGreaterThan(10)
    expect(of('timeToLive', 'gone')).toBeGreaterThan(3)
    expect(bed.storeHistory.events.some(({ type }) => type === EventType.DELETE)).toBe(true)
  })

  test('"mutex" passes locks between processes, which write to the fenced registers', async () => {
    const bed = await work(plan(['mutex']), 40_000)
    const { grants, writes } = bed.workloads.material.locks
    expect(grants.length).toBeGreaterThan(15)
    expect(new Set(grants.map(({ process }) => process)).size).toBe(3)
    expect(grants.some(({ end }) => end?.kind === 'released')).toBe(true)
    expect(grants.some(({ end }) => end?.kind === 'lost')).toBe(true)
    expect(writes.filter(({ accepted }) => accepted).length).toBeGreaterThan(10)
  })

  test('"rwlock" has concurrent readers, writers, and downgrades', async () => {
    const bed = await work(plan(['rwlock']), 90_000)
    const { grants, writes } = bed.workloads.material.locks
    expect(grants.filter(({ key }) => key.includes('/read/')).length).toBeGreaterThan(15)
    expect(grants.filter(({ key }) => key.includes('/write/')).length).toBeGreaterThan(10)
    expect(grants.some(({ end }) => end?.kind === 'lost')).toBe(true)
    expect(writes.filter(({ accepted }) => accepted).length).toBeGreaterThan(5)
    const downgraded = bed.storeHistory.events.filter(
      ({ kv, type }) => type === EventType.PUT && kv.key.includes('/write/') && kv.version === 2,
    )
    expect(downgraded.length).toBeGreaterThan(2)
  })

  test('"semaphore" grants permits in order while the limit changes', async () => {
    const bed = await work(plan(['semaphore']), 40_000)
    const { grants } = bed.workloads.material.locks
    const puts = bed.storeHistory.events.filter(({ type }) => type === EventType.PUT)
    expect(grants.length).toBeGreaterThan(20)
    expect(grants.some(({ end }) => end?.kind === 'released')).toBe(true)
    expect(puts.filter(({ kv }) => kv.key.endsWith('/limit')).length).toBeGreaterThan(2)
    // Some holders waited and notified the next one in the queue.
    expect(puts.some(({ kv }) => kv.key.includes('/permits/') && kv.version === 2)).toBe(true)
  })

  test('"election" has winners, proclamations and observers', async () => {
    const bed = await work(plan(['election']), 40_000)
    const { grants, proclamations, observations } = bed.workloads.material.locks
    const sightings = observations.flatMap((one) => one.sightings)
    expect(grants.length).toBeGreaterThan(10)
    expect(proclamations.filter(({ outcome }) => outcome === 'done').length).toBeGreaterThan(10)
    expect(sightings.some(({ leader }) => leader === undefined)).toBe(true)
    expect(sightings.some(({ leader }) => leader !== undefined)).toBe(true)
  })

  test('"doubleBarrier" completes rounds and rejects a participant beyond the limit', async () => {
    const bed = await work(plan(['doubleBarrier']), 25_000)
    const { visits } = bed.workloads.material
    const rounds = new Set(visits.flatMap(({ entered }) => entered?.round ?? []))
    expect(rounds.size).toBeGreaterThan(5)
    expect(visits.filter(({ left }) => left).length).toBeGreaterThan(10)
    expect(visits.some(({ rejected }) => rejected)).toBe(true)
  })

  test('"groups" has members that join, update and leave, and observers of the changes', async () => {
    const bed = await work(plan(['groups'], { locks: 2 }), 90_000)
    const { stays, views } = bed.workloads.material.groups
    const news = views.flatMap((view) => view.news)
    expect(stays.filter(({ left }) => left).length).toBeGreaterThan(10)
    expect(stays.some(({ present }) => present.length > 0)).toBe(true)
    expect(views.filter(({ last }) => last).length).toBeGreaterThan(3)
    for (const type of ['join', 'leave', 'update'] as const)
      expect(news.filter((one) => one.type === type).length).toBeGreaterThan(10)
  })

  test('"leaderSelector" runs work in one process after another', async () => {
    const bed = await work(plan(['leaderSelector']), 40_000)
    const { grants, writes } = bed.workloads.material.locks
    expect(grants.length).toBeGreaterThan(10)
    expect(new Set(grants.map(({ process }) => process)).size).toBe(3)
    expect(writes.filter(({ accepted }) => accepted).length).toBeGreaterThan(5)
  })
})

describe('workloads', () => {
  test('are deterministic for a drawn plan', async () => {
    const hashes: number[] = []
    for (let i = 0; i < 2; i++) {
      const { simulation } = await work(drawWork(new SeededRandom(6)), 5_000, 6)
      await simulation.stop()
      hashes.push(simulation.log.hash)
    }
    expect(hashes[0]).toBe(hashes[1])
  })

  test('respect the limits of the plan', async () => {
    const { workloads } = await work(plan(['registers'], { operationsMax: 20 }))
    // When the limit is reached, 3 clients may each have 4 steps in progress.
    expect(workloads.operations.length).toBeLessThanOrEqual(20 + 3 * 4)
    const few = await work(plan(['registers'], { stepsPerSecond: 2, clients: 2 }))
    expect(few.workloads.steps.registers).toBeGreaterThan(15)
    expect(few.workloads.steps.registers).toBeLessThan(45)
  })

  test('start nothing after stop()', async () => {
    bed = await WorkBed.start(2, plan(WORKLOAD_NAMES))
    await bed.simulation.run(5_000)
    bed.workloads.stop()
    await bed.simulation.runUntilSettled(bed.workloads.settled, 60_000)
    const writes = bed.workloads.operations.filter(({ call }) => call.kind !== 'range').length
    await bed.simulation.run(20_000)
    const after = bed.workloads.operations.filter(({ call }) => call.kind !== 'range').length
    expect(after).toBe(writes)
    await bed.simulation.runUntilSettled(bed.workloads.close())
  })
})

test('drawn work plans are plain JSON', () => {
  for (let seed = 1; seed <= 50; seed++) {
    const drawn = drawWork(new SeededRandom(seed))
    expect(JSON.parse(JSON.stringify(drawn))).toEqual(drawn)
    expect(drawn.timeoutMsMax).toBeGreaterThanOrEqual(drawn.timeoutMsMin)
    expect(Object.keys(drawn.weights)).toEqual([...WORKLOAD_NAMES])
  }
})
