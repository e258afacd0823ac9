/**
 * One round of `npm run cron-fleet`: cron workers in their own processes are killed and paused, and
 * their wall clocks are changed. Afterwards, the runs of all jobs are checked.
 *
 * At any time, at least one worker is neither down nor paused.
 */

import { type ChildProcess, fork } from 'node:child_process'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startCluster } from '../../../server/index.js'
import { type CronCall, checkCron } from '../../checkers/cron-rules.js'
import { endWithParent } from '../../support/processes/end-with-parent.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { SeededRandom } from '../../support/random.js'
import type { RoundOptions, RoundResult } from '../fault-rounds.js'
import { FLEET_JOBS, type FromWorker, type ToWorker } from './messages.js'

/** Result of {@link runFleet}. */
export interface FleetResult extends RoundResult {
  /** Number of runs by job. */
  readonly runs: Readonly<Record<string, number>>
  /** Longest time between two runs of a job. */
  readonly longestGapMs: number
}

const WORKERS = ['w1', 'w2', 'w3'] as const
const TTL_SECONDS = 3
/** Maximum difference between a worker's wall clock and the machine's, in milliseconds. */
const CLOCK_STEP_MS_MAX = 2_000
/**
 * Longest time that a job may go without a run, in milliseconds. It includes the TTL of a killed
 * worker's lease, twice the maximum clock difference, and a margin for the run itself and for
 * starting processes on a busy machine.
 */
const GAP_MS = 1_000 * TTL_SECONDS + 2 * CLOCK_STEP_MS_MAX + 5_000
const READY_TIMEOUT_MS = 30_000
/** Number of times that each job must start after the last fault. */
const FINAL_RUNS = 2
/** Number of times that each job must start in all. Faults can cost a long job half of its runs. */
const RUNS_MIN = 6
const WORKER = resolve('dist/test/process/cron/worker.js')

/** A worker and its current process. The object stays the same across restarts. */
class FleetWorker {
  readonly name: string
  readonly #endpoints: readonly string[]
  readonly #onMessage: (message: FromWorker) => void
  #child: ChildProcess | undefined
  isReady = false
  isStopped = false
  #isEndExpected = false
  /** Set when the process exited without a fault. */
  failure: string | undefined

  constructor(
    name: string,
    endpoints: readonly string[],
    onMessage: (message: FromWorker) => void,
  ) {
    this.name = name
    this.#endpoints = endpoints
    this.#onMessage = onMessage
  }

  start(): void {
    const child = fork(WORKER, [this.name, this.#endpoints.join(), String(TTL_SECONDS)])
    endWithParent(child)
    this.#child = child
    this.isReady = false
    this.isStopped = false
    this.#isEndExpected = false
    child.once('exit', (code, signal) => {
      if (!this.#isEndExpected) this.failure = `Worker ${this.name} exited with ${signal ?? code}`
    })
    child.on('message', (message: FromWorker) => {
      if (message.kind === 'ready' && this.#child === child) this.isReady = true
      this.#onMessage(message)
    })
  }

  send(message: ToWorker): void {
    if (this.#child?.connected) this.#child.send(message)
  }

  /** Pauses or resumes the process. */
  setStopped(isStopped: boolean): void {
    this.isStopped = isStopped
    this.#child?.kill(isStopped ? 'SIGSTOP' : 'SIGCONT')
  }

  /** Kills the process. Resolves after its last message. */
  async kill(): Promise<void> {
    const child = this.#child
    this.isReady = false
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    this.#isEndExpected = true
    child.kill('SIGKILL')
    await new Promise((done) => child.once('close', done))
  }

  /** Stops the cron node and waits until the process has exited. */
  async stop(): Promise<void> {
    const child = this.#child
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    this.#isEndExpected = true
    const closed = new Promise((done) => child.once('close', done))
    this.send({ kind: 'stop' })
    await Promise.race([closed, sleep(READY_TIMEOUT_MS, undefined, { ref: false })])
    await this.kill()
  }
}

/** Runs a round on a new cluster. */
export async function runFleet(options: RoundOptions): Promise<FleetResult> {
  const cluster = await startCluster({ size: 3, storage: 'memory' })
  const calls = new Map<string, CronCall & { heldUntilMs: number }>()
  const workers = WORKERS.map(
    (name) => new FleetWorker(name, cluster.endpoints, (message) => recordMessage(calls, message)),
  )
  const faults: Record<string, number> = {}
  try {
    for (const worker of workers) worker.start()
    await waitFor('the workers to start', () => areReady(workers), READY_TIMEOUT_MS)
    const fromMs = nowMs()
    await runFaults(workers, faults, options)
    for (const worker of workers) worker.setStopped(false)
    await waitFor('all workers to be ready', () => areReady(workers), READY_TIMEOUT_MS)
    await waitForRuns(calls)
    const toMs = nowMs()
    await Promise.all(workers.map((worker) => worker.stop()))
    return createReport(options.seed, [...calls.values()], faults, { fromMs, toMs })
  } finally {
    await Promise.all(workers.map((worker) => worker.kill()))
    await cluster.stop()
  }
}

/** @throws if a worker exited without a fault. */
function areReady(workers: readonly FleetWorker[]): boolean {
  const failed = workers.find(({ failure }) => failure !== undefined)
  if (failed !== undefined) throw new Error(failed.failure)
  return workers.every(({ isReady }) => isReady)
}

/** @throws if a job does not go on running without faults. */
async function waitForRuns(calls: ReadonlyMap<string, CronCall>): Promise<void> {
  const countRuns = (job: string) => [...calls.values()].filter((call) => call.job === job).length
  await Promise.all(
    Object.keys(FLEET_JOBS).map((job) => {
      const count = Math.max(RUNS_MIN, countRuns(job) + FINAL_RUNS)
      return waitFor(`run ${count} of the job '${job}'`, () => countRuns(job) >= count)
    }),
  )
}

async function runFaults(
  workers: readonly FleetWorker[],
  faults: Record<string, number>,
  { seed, seconds, signal, onFault = () => {} }: RoundOptions,
): Promise<void> {
  const random = new SeededRandom(seed)
  const endMs = nowMs() + 1_000 * seconds
  const running = new Set<Promise<void>>()
  while (nowMs() < endMs && signal?.aborted !== true) {
    await sleep(random.between(500, 2_500))
    const healthy = workers.filter(({ isReady, isStopped }) => isReady && !isStopped)
    if (healthy.length < 2) continue
    const worker = healthy[random.between(0, healthy.length - 1)]!
    const kind = random.weighted({ kill: 3, stop: 3, step: 2 })
    const ms =
      kind === 'step'
        ? random.between(-CLOCK_STEP_MS_MAX, CLOCK_STEP_MS_MAX)
        : random.between(1_000, 6_000)
    faults[kind] = (faults[kind] ?? 0) + 1
    onFault(`${kind} ${worker.name}${kind === 'kill' ? '' : ` ${ms} ms`}`)
    const fault = applyFault(worker, kind, ms)
    running.add(fault)
    void fault.finally(() => running.delete(fault))
  }
  await Promise.all(running)
}

async function applyFault(worker: FleetWorker, kind: string, ms: number): Promise<void> {
  if (kind === 'step') worker.send({ kind: 'step', aheadMs: ms })
  else if (kind === 'stop') {
    worker.setStopped(true)
    await sleep(ms)
    worker.setStopped(false)
  } else {
    await worker.kill()
    worker.start()
  }
}

function recordMessage(
  calls: Map<string, CronCall & { heldUntilMs: number }>,
  message: FromWorker,
): void {
  if (message.kind === 'ready') return
  if (message.kind === 'held') {
    const call = calls.get(`${message.job} ${message.fencingToken}`)
    if (call !== undefined) call.heldUntilMs = message.atMs
    return
  }
  const { call } = message
  let name = `${call.job} ${call.fencingToken}`
  // Keep both calls if a token was used twice, so that the checker reports it.
  while (calls.has(name)) name += ' duplicate'
  calls.set(name, { ...call, heldUntilMs: 0 })
}

function createReport(
  seed: number,
  calls: readonly CronCall[],
  faults: Readonly<Record<string, number>>,
  due: { readonly fromMs: number; readonly toMs: number },
): FleetResult {
  const violations = checkCron(calls, { due, gapMs: GAP_MS })
  const counts: Record<string, number> = {}
  let longestGapMs = 0
  for (const job of Object.keys(FLEET_JOBS)) {
    const starts = calls.filter((call) => call.job === job).map(({ startMs }) => startMs)
    starts.sort((a, b) => a - b)
    counts[job] = starts.length
    for (const [i, startMs] of starts.entries())
      longestGapMs = Math.max(longestGapMs, startMs - (starts[i - 1] ?? startMs))
  }
  return { seed, runs: counts, faults, longestGapMs, violations }
}

/** The monotonic clock that all processes share. */
function nowMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}
