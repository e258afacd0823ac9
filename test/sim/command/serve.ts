/**
 * The code of a worker process that executes requests from `npm run sim`, one at a time.
 *
 * Real time, randomness and timers are banned once the simulation is loaded, so this module first
 * stores references to the functions that it needs.
 */

import type { Plan } from '../plans/plan.js'
import type { SimulationOptions, SimulationResult } from '../runs/run-types.js'
import type { Job, WorkerResponse } from './job.js'
import { createFailedResult } from './job.js'
import { openTrace } from './trace.js'
import { Watchdog } from './watchdog.js'

/** The module that runs seeds: the simulation, or a stub in tests. */
export interface SimulationModule {
  drawPlan(seed: number): Plan
  runPlan(plan: Plan, options?: SimulationOptions): Promise<SimulationResult>
  banGlobals(): void
}

/** CPU time that one step may take. The start and the checkers at the end of a run are one each. */
const STEP_CPU_MS_MAX = 300_000

/**
 * Serves requests until the parent process kills this process or exits.
 *
 * @param open imports the module.
 * @param stepCpuMsMax CPU time without a step after which the process ends. Default 5 minutes.
 */
export async function serve(
  open: () => Promise<SimulationModule>,
  stepCpuMsMax = STEP_CPU_MS_MAX,
): Promise<void> {
  const cpuUsage = process.cpuUsage.bind(process)
  const memoryUsage = process.memoryUsage.rss.bind(process.memoryUsage)
  const watchdog = new Watchdog(stepCpuMsMax)
  watchdog.reset()
  const simulation = await open()
  watchdog.suspend()
  simulation.banGlobals()

  // Ctrl-C signals the whole process group; the parent decides what to do.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => {})
  process.on('disconnect', () => process.exit(0))
  process.on('message', (job: Job) => {
    const before = cpuUsage()
    void runJob(simulation, job, watchdog).then((result) => {
      const { user, system } = cpuUsage(before)
      sendResponse({ result, cost: { cpuMs: (user + system) / 1000, memoryBytes: memoryUsage() } })
    })
  })
  sendResponse({ ready: true })
}

/** Runs one job. An uncaught error counts as a violation. */
async function runJob(
  simulation: SimulationModule,
  job: Job,
  watchdog: Watchdog,
): Promise<SimulationResult> {
  const trace = job.trace === undefined ? undefined : openTrace(job.trace)
  const seed = 'plan' in job.subject ? job.subject.plan.seed : job.subject.seed
  watchdog.reset()
  // Without the channel, the event loop becomes empty if the run waits for nothing that can happen.
  process.channel?.unref()
  const deadlock = new Promise<SimulationResult>((resolve) => {
    const message = 'The run waits for a promise while nothing advances the simulated clock'
    process.once('beforeExit', () => resolve(createFailedResult(seed, 'hung', message)))
  })
  try {
    const plan = 'plan' in job.subject ? job.subject.plan : simulation.drawPlan(job.subject.seed)
    const options = { onStep: () => watchdog.reset(), ...(trace && { onLine: trace.write }) }
    return await Promise.race([simulation.runPlan(plan, options), deadlock])
  } catch (error) {
    return createFailedResult(seed, 'crash', String((error as Error).stack ?? error))
  } finally {
    process.removeAllListeners('beforeExit')
    process.channel?.ref()
    watchdog.suspend()
    trace?.close()
  }
}

function sendResponse(message: WorkerResponse): void {
  if (process.send === undefined) throw new Error('This program must be started by npm run sim')
  process.send(message)
}
