/** Runs a single seed or plan and prints its result. */

import { Interruption } from '../../support/interruption.js'
import { paintFor } from '../../support/paint.js'
import { getCanary } from '../canaries/canaries.js'
import { createCanaryPlan } from '../canaries/canary.js'
import { canaryOptions } from './canary-process.js'
import type { OneCommand } from './options.js'
import { resolveSubject } from './plan-file.js'
import { formatFailure, formatReport } from './report.js'
import { SeedProcess, type SeedProcessOptions } from './seed-process.js'
import { Tally } from './tally.js'

/** Executes the run. @returns the exit code: 0 if there was no violation. */
export async function runOne(
  command: OneCommand,
  options: SeedProcessOptions = {},
): Promise<number> {
  const { canary, trace, subject } = command
  const workload = 'seed' in subject ? subject.workload : undefined
  const job =
    canary !== undefined && 'seed' in subject
      ? { plan: createCanaryPlan(getCanary(canary), subject.seed, workload) }
      : resolveSubject(subject)
  const seedProcess = new SeedProcess({
    ...options,
    ...(canary === undefined ? {} : canaryOptions(canary)),
    printsTrace: trace,
  })
  const interruption = new Interruption(() => seedProcess.kill())
  const startMs = performance.now()
  try {
    const outcome = await seedProcess.run({ subject: job, ...(trace ? { trace: 'stdout' } : {}) })
    if (outcome === undefined) return interruption.exitCode ?? 1
    const paint = paintFor(process.stdout)
    const tally = new Tally()
    const failure = tally.add(outcome, false)
    if (failure !== undefined)
      process.stdout.write(
        // The trace already contains the last events.
        formatFailure(trace ? { ...failure, lastEvents: [] } : failure, paint, canary, workload),
      )
    process.stdout.write(formatReport(tally.totals(), performance.now() - startMs, paint))
    const { logLines, logHash } = outcome.result
    process.stdout.write(`  event log            ${logLines} lines, hash ${logHash}\n`)
    return failure === undefined ? 0 : 1
  } finally {
    interruption.release()
    seedProcess.kill()
  }
}
