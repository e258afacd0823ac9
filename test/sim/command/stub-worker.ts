/**
 * A worker for tests of `npm run sim`. Its runs complete at once, and the seeds in
 * {@link STUB_SEEDS} fail.
 */

import { drawPlan } from '../plans/draw-plan.js'
import type { Plan } from '../plans/plan.js'
import type { SimulationOptions, SimulationResult } from '../runs/run-types.js'
import { createFailedResult } from './job.js'
import { serve } from './serve.js'
import { STUB_BUG_SEED, STUB_SEEDS, STUB_START } from './stub-seeds.js'

const STEP_CPU_MS_MAX = 1_000

/** Number of runs in this process. Part of the log of the seed whose runs differ. */
let runs = 0

await serve(async () => {
  if (process.env[STUB_START] === 'hangs') for (;;) runs++
  if (process.env[STUB_START] === 'deadlocks') await new Promise(() => {})
  return { drawPlan, runPlan, banGlobals: () => {} }
}, STEP_CPU_MS_MAX)

async function runPlan({ seed }: Plan, options: SimulationOptions = {}): Promise<SimulationResult> {
  runs++
  if (seed === STUB_SEEDS.dies) process.exit(3)
  if (seed === STUB_SEEDS.hangs) for (;;) runs++
  if (seed === STUB_SEEDS.deadlocks) await new Promise(() => {})
  if (seed === STUB_SEEDS.isSlow) runSlowly(options)
  if (seed === STUB_SEEDS.eats) exhaustMemory(options)
  if (seed === STUB_SEEDS.throws) throw new Error('simulated crash')
  const word = seed === STUB_SEEDS.differs ? `${process.pid} ${runs}` : `seed ${seed}`
  const lines = ['0 simulation starts', `1 m1 ${word}`, '2 simulation ends']
  for (const line of lines) options.onLine?.(line)
  const violation = { rule: 'stale-read', message: 'a read was stale' }
  const { violation: _, ...rest } = createFailedResult(seed, '', '')
  return {
    ...rest,
    ...(seed === STUB_SEEDS.breaks || hasBugFor(seed) ? { violation } : {}),
    lastEvents: lines,
    logHash: seed === STUB_SEEDS.differs ? process.pid * 1000 + runs : seed,
    logLines: lines.length,
    simulatedMs: 60_000,
    operations: 10,
    faults: { kill: 2, partition: seed },
  }
}

/** Whether the seed finds the canary that this process pretends to have. */
function hasBugFor(seed: number): boolean {
  return String(seed) === process.env[STUB_BUG_SEED]
}

/** Blocks without using CPU time, as on a busy machine, and then makes many steps. */
function runSlowly({ onStep }: SimulationOptions): void {
  const ms = 1.6 * STEP_CPU_MS_MAX
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  const start = process.cpuUsage()
  for (let used = { user: 0, system: 0 }; used.user + used.system < ms * 1000;) {
    onStep?.()
    used = process.cpuUsage(start)
  }
}

/** Allocates memory until the process fails. */
function exhaustMemory({ onStep }: SimulationOptions): never {
  for (const eaten: number[][] = []; ; onStep?.()) eaten.push(new Array<number>(100_000).fill(runs))
}
