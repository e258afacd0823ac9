/** Runs many seeds in several processes and prints a report. */

import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '../../support/command-line.js'
import { Interruption } from '../../support/interruption.js'
import { paintFor } from '../../support/paint.js'
import { runInLanes } from './lanes.js'
import type { BatchCommand } from './options.js'
import { resolveSubject } from './plan-file.js'
import { Progress } from './progress.js'
import { formatBrokenRules, formatFailure, formatReport } from './report.js'
import { SeedProcess, type SeedProcessOptions } from './seed-process.js'
import { countFaults, Tally } from './tally.js'

/** Maximum number of failures that are printed in full as they happen. */
const FAILURES_SHOWN = 20

/**
 * Runs the seeds. After SIGINT or SIGTERM, it reports the completed runs and returns the exit code
 * 130 or 143.
 *
 * @param options options for the worker processes. Tests replace the program.
 * @returns the exit code: 0 if there were runs and none had a violation.
 * @throws UsageError before the first run if the report file is not writable.
 */
export async function runBatch(
  command: BatchCommand,
  options: SeedProcessOptions = {},
): Promise<number> {
  const { from, seeds, jobs, minutes, workload } = command
  if (command.json !== undefined) checkWritable(command.json)
  const startMs = performance.now()
  const deadlineMs = minutes === undefined ? undefined : startMs + minutes * 60_000
  const processes = Array.from({ length: Math.min(jobs, seeds) }, () => new SeedProcess(options))
  const paint = paintFor(process.stdout)
  const progress = new Progress(process.stdout)
  const tally = new Tally()
  const directory = mkdtempSync(join(tmpdir(), `conclave-sim-${process.pid}-`))

  const interruption = new Interruption(() => {
    for (const one of processes) one.kill()
  })
  const isInterrupted = () => interruption.exitCode !== undefined

  let begun = 0
  const isOver = () => isInterrupted() || performance.now() >= (deadlineMs ?? Infinity)
  try {
    await runInLanes({
      processes,
      directory,
      next: () =>
        begun < seeds && !isOver() ? resolveSubject({ seed: from + begun++, workload }) : undefined,
      onOutcome(outcome, isRepeat) {
        const failure = tally.add(outcome, isRepeat)
        if (failure !== undefined && tally.failures.length <= FAILURES_SHOWN) {
          progress.clear()
          process.stdout.write(`${formatFailure(failure, paint, undefined, workload)}\n`)
        }
        const totals = tally.totals()
        const done = totals.passed + totals.failed
        const faults = countFaults(totals)
        progress.show({ done, of: seeds, failed: totals.failed, faults, deadlineMs })
      },
    })
    progress.clear()
    const wallMs = performance.now() - startMs
    const totals = tally.totals()
    process.stdout.write(
      formatReport(totals, wallMs, paint, isInterrupted()) + formatBrokenRules(tally.failures),
    )
    if (isInterrupted())
      process.stdout.write('interrupted: the report covers only completed runs\n')
    if (command.json !== undefined)
      writeJson(command.json, {
        from,
        interrupted: isInterrupted(),
        ...totals,
        wallMs,
        failures: tally.failures,
      })
    return interruption.exitCode ?? getExitCode(totals.passed, totals.failed)
  } finally {
    interruption.release()
    for (const one of processes) one.kill()
    rmSync(directory, { recursive: true, force: true })
  }
}

/** A batch without runs is a failure, because it proves nothing. */
function getExitCode(passed: number, failed: number): number {
  return failed === 0 && passed > 0 ? 0 : 1
}

/**
 * Checks that the report can be written, so that an error does not appear only after hours of runs.
 * Creates the file if it does not exist.
 */
function checkWritable(file: string): void {
  try {
    appendFileSync(file, '')
  } catch (error) {
    throw new UsageError(`--json: cannot write the report: ${(error as Error).message}`)
  }
}

function writeJson(file: string, value: unknown): void {
  writeFileSync(file, `${JSON.stringify(value, null, 2)}\n`)
}
