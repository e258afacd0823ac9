/**
 * Distributes seeds to processes: each process takes the next seed when it is free.
 *
 * Every tenth seed runs twice, in two processes if possible, and both event logs are written to
 * files. If they differ, the seed violates the rule `determinism`, and the message shows the first
 * different line.
 */

import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Job, JobOutcome } from './job.js'

/** Runs one seed at a time: a `SeedProcess`, or a stub in tests. */
export interface SeedRunner {
  /** @returns undefined if the process was killed first. */
  run(job: Job): Promise<JobOutcome | undefined>
}

/** Options for {@link runInLanes}. */
export interface LanesOptions {
  readonly processes: readonly SeedRunner[]
  /** Returns the next run, or undefined to stop. */
  next(): Job['subject'] | undefined
  /**
   * Called with every outcome. `isRepeat` marks the second run of a seed, which counts only if it
   * differs from the first.
   */
  onOutcome(outcome: JobOutcome, isRepeat: boolean): void
  /** Directory for the event logs of seeds that run twice. If undefined, every seed runs once. */
  readonly directory: string | undefined
}

/** Seeds that are multiples of this number run twice. */
const REPEAT_EVERY_SEEDS = 10

/** A seed that has to run a second time. */
interface PendingRepeat {
  readonly job: Job['subject']
  readonly first: JobOutcome
  readonly lane: number
}

/** Runs all seeds. Resolves once `next` returns none and all processes are idle. */
export async function runInLanes(options: LanesOptions): Promise<void> {
  const { processes, directory } = options
  const pendingRepeats: PendingRepeat[] = []

  const lane = async (process: SeedRunner, index: number) => {
    for (;;) {
      // Prefer a seed whose first run was in another process.
      const other = pendingRepeats.findIndex((repeat) => repeat.lane !== index)
      const repeat = other >= 0 ? pendingRepeats.splice(other, 1)[0] : undefined
      const job = repeat === undefined ? options.next() : undefined
      if (repeat !== undefined) await runSecond(process, repeat)
      else if (job !== undefined) await runFirst(process, job, index)
      else if (pendingRepeats.length > 0) await runSecond(process, pendingRepeats.shift()!)
      else return
    }
  }

  const runFirst = async (process: SeedRunner, subject: Job['subject'], index: number) => {
    const seed = seedOf(subject)
    const runsTwice = directory !== undefined && seed % REPEAT_EVERY_SEEDS === 0
    const trace = runsTwice ? { trace: { file: logFile(directory, seed, 'first') } } : {}
    const outcome = await process.run({ subject, ...trace })
    if (outcome === undefined) return
    options.onOutcome(outcome, false)
    if (runsTwice && isComplete(outcome))
      pendingRepeats.push({ job: subject, first: outcome, lane: index })
  }

  const runSecond = async (process: SeedRunner, { job, first }: PendingRepeat) => {
    const seed = seedOf(job)
    const files = [logFile(directory!, seed, 'first'), logFile(directory!, seed, 'second')] as const
    const outcome = await process.run({ subject: job, trace: { file: files[1] } })
    if (outcome !== undefined) options.onOutcome(compareOutcomes(first, outcome, files), true)
    for (const file of files) rmSync(file, { force: true })
  }

  await Promise.all(processes.map(lane))
}

function seedOf(subject: Job['subject']): number {
  return 'plan' in subject ? subject.plan.seed : subject.seed
}

function logFile(directory: string, seed: number, run: string): string {
  return join(directory, `${seed}-${run}.log`)
}

/** Whether a run was completed, so that it can be compared. */
function isComplete({ result }: JobOutcome): boolean {
  return result.logLines > 0
}

/** Returns the second outcome, with a violation only if it differs from the first. */
function compareOutcomes(
  first: JobOutcome,
  second: JobOutcome,
  files: readonly [string, string],
): JobOutcome {
  const [one, two] = [first.result, second.result]
  const isSame = one.logHash === two.logHash && one.logLines === two.logLines
  const { violation: _, ...result } = two
  if (isSame) return { ...second, result }
  const message = isComplete(second)
    ? `two runs of the same plan differ: ${firstDifference(...files)}`
    : `the second run of the same plan failed: ${two.violation?.message}`
  return { ...second, result: { ...result, violation: { rule: 'determinism', message } } }
}

/** Describes the first difference between two logs. */
export function firstDifference(fileA: string, fileB: string): string {
  const [a, b] = [fileA, fileB].map((file) => readFileSync(file, 'utf8').split('\n'))
  const at = a!.findIndex((line, index) => line !== b![index])
  if (at < 0 && a!.length === b!.length) return 'their logs have the same lines'
  const line = at < 0 ? a!.length : at
  const show = (lines: readonly string[]) => JSON.stringify(lines[line] ?? 'end of the log')
  return `line ${line + 1} is ${show(a!)} and then ${show(b!)}`
}
