/**
 * Implements `--canary`: inserts a known bug and runs seeds until one finds it.
 *
 * A seed that also fails without the bug does not count.
 */

import { UsageError } from '../../support/command-line.js'
import { Interruption } from '../../support/interruption.js'
import { paintFor } from '../../support/paint.js'
import { CANARIES, getCanary } from '../canaries/canaries.js'
import { createCanaryPlan } from '../canaries/canary.js'
import type { SimulationResult } from '../runs/run-types.js'
import { canaryOptions } from './canary-process.js'
import type { ExecutionLimits, Workload } from './options.js'
import { formatFailure } from './report.js'
import { SeedProcess, type SeedProcessOptions, StartError } from './seed-process.js'

/** Which canaries to search for, and the limits. */
export interface CanaryCommand extends ExecutionLimits {
  /** Name of a canary, or `all`. */
  readonly name: string
  readonly from: number
  readonly workload?: Workload
  /** Maximum number of seeds for each canary. Default: `seedsMax` of the canary. */
  readonly seeds: number | undefined
}

/** Result of the search for one canary. */
export interface CanarySearch {
  readonly name: string
  /** Result of the run that found the bug. */
  readonly found: SimulationResult | undefined
  /** Why the canary could not be inserted. */
  readonly patchError?: string
  /** Number of seeds that were started. */
  readonly seeds: number
  readonly seconds: number
}

/**
 * Checks that the simulation finds one canary, or each of them.
 *
 * @param options options for processes without the bug.
 * @param withBug returns the options for processes with the bug. Tests replace it.
 * @returns the exit code: 0 if all were found.
 */
export async function runCanary(
  command: CanaryCommand,
  options: SeedProcessOptions = {},
  withBug: (name: string) => SeedProcessOptions = canaryOptions,
): Promise<number> {
  const stopping = new AbortController()
  const interruption = new Interruption(() => stopping.abort())
  const paint = paintFor(process.stdout)
  const searches: CanarySearch[] = []
  try {
    for (const name of namesOf(command)) {
      if (stopping.signal.aborted) break
      const canary = { ...options, ...withBug(name) }
      const search = await findCanary(name, command, canary, options, stopping.signal)
      searches.push(search)
      if (command.name !== 'all' && search.found?.violation !== undefined) {
        const failure = { ...search.found.violation, ...search.found }
        process.stdout.write(formatFailure(failure, paint, name, command.workload))
      }
      process.stdout.write(`${searchText(search)}\n`)
    }
  } finally {
    interruption.release()
  }
  if (command.name === 'all') process.stdout.write(`\n${searchTable(searches)}`)
  if (interruption.exitCode !== undefined) return interruption.exitCode
  return searches.every(({ found }) => found !== undefined) ? 0 : 1
}

function namesOf(command: CanaryCommand): readonly string[] {
  const names = CANARIES.map(({ name }) => name)
  if (command.name === 'all')
    return names.filter(
      (name) => !command.workload || getCanary(name).workload === command.workload,
    )
  if (names.includes(command.name)) return [command.name]
  throw new UsageError(`No canary is named ${command.name}; use one of ${names.join(', ')}, or all`)
}

async function findCanary(
  name: string,
  command: CanaryCommand,
  bugOptions: SeedProcessOptions,
  options: SeedProcessOptions,
  interruption: AbortSignal,
): Promise<CanarySearch> {
  const { from, jobs, minutes, seeds = getCanary(name).seedsMax } = command
  const startMs = performance.now()
  const endMs = startMs + (minutes ?? Infinity) * 60_000
  const lanes = Array.from({ length: Math.min(jobs, seeds) }, () => ({
    withBug: new SeedProcess(bugOptions),
    withoutBug: new SeedProcess(options),
  }))
  const stop = () => {
    for (const { withBug, withoutBug } of lanes) for (const one of [withBug, withoutBug]) one.kill()
  }
  interruption.addEventListener('abort', stop)
  let found: SimulationResult | undefined
  let started = 0
  const canStart = () => found === undefined && started < seeds && performance.now() < endMs
  const search = async ({ withBug, withoutBug }: (typeof lanes)[number]) => {
    while (canStart()) {
      const subject = {
        plan: createCanaryPlan(getCanary(name), from + started++, command.workload),
      }
      const outcome = await withBug.run({ subject })
      if (outcome === undefined) return
      if (outcome.result.violation === undefined) continue
      const without = await withoutBug.run({ subject })
      if (without === undefined || without.result.violation !== undefined) continue
      found ??= outcome.result
      stop()
    }
  }
  let patchError: string | undefined
  try {
    await Promise.all(lanes.map(search))
  } catch (error) {
    if (!(error instanceof StartError)) throw error
    patchError = error.message
  } finally {
    interruption.removeEventListener('abort', stop)
    stop()
  }
  const seconds = (performance.now() - startMs) / 1000
  return {
    name,
    found,
    ...(patchError === undefined ? {} : { patchError }),
    seeds: started,
    seconds,
  }
}

function searchText({ name, found, patchError, seeds, seconds }: CanarySearch): string {
  if (patchError !== undefined) return `${name}: DOES NOT MATCH THE CODE: ${patchError}`
  const after = `${seeds} seeds, ${seconds.toFixed(1)} s`
  if (found === undefined) return `${name}: NOT FOUND in ${after}`
  return `${name}: found by seed ${found.seed} (${found.violation?.rule}) after ${after}`
}

/** Formats the results of all searches as a Markdown table. */
export function searchTable(searches: readonly CanarySearch[]): string {
  const rows = searches.map(({ name, found, patchError, seeds, seconds }) => [
    name,
    found?.violation?.rule ?? (patchError === undefined ? 'not found' : 'does not match'),
    found === undefined ? '' : String(found.seed),
    String(seeds),
    seconds.toFixed(1),
  ])
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |\n`
  return (
    line(['Canary', 'Found as', 'By seed', 'Seeds', 'Seconds']) +
    line(['---', '---', '--:', '--:', '--:']) +
    rows.map(line).join('')
  )
}
