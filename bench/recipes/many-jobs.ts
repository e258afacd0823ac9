/** One cron node with a job per customer, a tenth of which are due at the same moment. */

import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, type Keyspace, type Op, op } from '../../client/index.js'
import { CronKeys, runName } from '../../recipes/cron/store/keys.js'
import type { OpenRunRecord } from '../../recipes/cron/store/records.js'
import { Cron, type CronJob } from '../../recipes/index.js'
import { Tally } from '../closed-loop.js'
import { createScenarioResult, type Scenario } from './scenario.js'

const GROUP = 'customers'
const KEYS = new CronKeys('cron', GROUP)
const ZONES = ['UTC', 'Europe/Berlin', 'America/New_York', 'Asia/Kolkata']
const OPS_PER_TXN = 100
const DAY_MS = 86_400_000

/**
 * Starts the node, runs the due jobs, recovers as many runs of a dead node, lists all jobs and
 * closes the node. Each due job is an operation, and its latency is how late it started.
 */
export function manyJobs(count: number): Scenario {
  return async (context) => {
    const client = context.client()
    const admin = context.client().namespace(context.scope)
    const due = count / 10
    // The daily jobs begin tomorrow, so that none is due during the measurement.
    const startMs = Date.now() + DAY_MS
    await writeAll(admin, count - due, (i) => {
      const schedule = `${i % 60} ${Math.floor(i / 60) % 24} * * *`
      return [putJob({ name: `daily-${i}`, schedule, timeZone: ZONES[i % ZONES.length]!, startMs })]
    })
    const tally = new Tally()
    const [started, finished, recovered] = [countTo(due), countTo(due), countTo(due)]
    const cron = new Cron(client.namespace(context.scope), GROUP)
      .on('finished', finished.add)
      .on('recovered', recovered.add)
    cron.handle('report', ({ scheduledMs }) => {
      tally.record(Date.now() - scheduledMs)
      started.add()
      return started.done
    })
    const heapBefore = measureHeap()
    const start = await measure(client, () => cron.start())
    const schedule = await measure(client, waitUntilIdle)
    const heapPerJob = (measureHeap() - heapBefore) / (count - due)

    const runAtMs = Date.now() + 1_000 + Math.ceil(due / 2)
    await writeAll(admin, due, (i) => [putJob({ name: `once-${i}`, runAtMs })])
    await sleep(runAtMs - Date.now())
    const run = await measure(client, () => finished.done)
    tally.seconds = run.ms / 1_000

    const lease = await admin.lease.grant(60)
    await writeAll(admin, due, (i) => putActiveRun(`once-${i}`, lease.id))
    await waitUntilIdle()
    const recover = await measure(client, () =>
      Promise.all([admin.lease.revoke(lease.id), recovered.done]),
    )
    const list = await measure(client, () => cron.jobs())
    const close = await measure(client, () => cron.close())
    const phases = [start, schedule, run, recover, list, close]
    return createScenarioResult(tally, {
      'start ms': start.ms,
      'CPU µs/run': (1_000 * run.cpuMs) / due,
      'requests/run': run.requests / due,
      'jobs() ms': list.ms,
      'longest turn ms': Math.max(...phases.map(({ turnMs }) => turnMs)),
      'heap bytes/job': heapPerJob,
    })
  }
}

/** Writes the record directly, which is much quicker than `put`. */
function putJob(job: CronJob): Op {
  const nowMs = Date.now()
  const record = { ...job, handler: 'report', sinceMs: nowMs - DAY_MS, times: { atMs: nowMs } }
  return op.put(KEYS.job(job.name), JSON.stringify(record))
}

/** Writes the records of a run that is active on a node with this lease. */
function putActiveRun(job: string, lease: bigint): Op[] {
  const nowMs = Date.now()
  const open: OpenRunRecord = {
    ...{ job, lane: '', run: runName(nowMs), scheduledMs: nowMs, dueMs: nowMs, cause: 'trigger' },
    ...{ overlap: 'skip', phase: 'running', attempt: 1, losses: 0, node: 'dead' },
  }
  const marker = JSON.stringify({ node: 'dead', startedMs: nowMs, by: '' })
  return [
    op.put(KEYS.openRun(open, open.run), JSON.stringify(open)),
    op.put(KEYS.marker(open, open.run), marker, { lease }),
  ]
}

async function writeAll(
  client: Keyspace,
  count: number,
  create: (i: number) => Op[],
): Promise<void> {
  let ops: Op[] = []
  for (let i = 0; i < count; i++) {
    ops.push(...create(i))
    if (ops.length < OPS_PER_TXN && i < count - 1) continue
    await client
      .txn()
      .then(...ops)
      .commit()
    ops = []
  }
}

function countTo(count: number) {
  let add = () => {}
  const done = new Promise<void>((resolve) => {
    let left = count
    add = () => void (--left === 0 && resolve())
  })
  return { add, done }
}

/**
 * Measures one phase. The length of a turn of the event loop is its duration or the CPU time of the
 * process, whichever is less, so that other processes and background threads count for little.
 */
async function measure(client: Client, work: () => Promise<unknown>) {
  const from = { ms: performance.now(), cpuMs: readCpuMs(), requests: countRequests(client) }
  let last = { ms: from.ms, cpuMs: from.cpuMs }
  let turnMs = 0
  const sample = () => {
    const now = { ms: performance.now(), cpuMs: readCpuMs() }
    turnMs = Math.max(turnMs, Math.min(now.ms - last.ms, now.cpuMs - last.cpuMs))
    last = now
  }
  const sampler = setInterval(sample, 2)
  await work().finally(() => clearInterval(sampler))
  sample()
  const requests = countRequests(client) - from.requests
  return { ms: last.ms - from.ms, cpuMs: last.cpuMs - from.cpuMs, requests, turnMs }
}

/** Resolves when the event loop has been idle for most of 200 ms. */
async function waitUntilIdle(): Promise<void> {
  for (let isIdle = false; !isIdle;) {
    const before = performance.eventLoopUtilization()
    await sleep(200)
    isIdle = performance.eventLoopUtilization(before).utilization < 0.3
  }
}

function readCpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

function countRequests(client: Client): number {
  return Object.values(client.metrics().calls).reduce((sum, { succeeded }) => sum + succeeded, 0)
}

function measureHeap(): number {
  globalThis.gc?.()
  return process.memoryUsage().heapUsed
}
