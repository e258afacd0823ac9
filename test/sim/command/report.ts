/** Formats the report of a batch. */

import type { Paint } from '../../support/paint.js'
import type { Workload } from './options.js'
import { countFaults, type Failure, type MaterialTotal, type Totals } from './tally.js'

const HOUR_MS = 3_600_000
/** Maximum number of events printed for a failure. */
const EVENTS_SHOWN = 25
/** Maximum number of seeds listed for a rule. */
const SEEDS_SHOWN = 20
/** Columns in the table of faults. */
const FAULT_COLUMNS = 3

/** Formats a failed seed: the rule, the last events, and the command that reruns it. */
export function formatFailure(
  failure: Failure,
  paint: Paint,
  canary?: string,
  workload?: Workload,
): string {
  const { seed, rule, message, lastEvents } = failure
  return [
    `${paint.red('FAILED')} seed ${seed}: ${rule}`,
    indentLines(message.split('\n')),
    ...(lastEvents.length > 0 ? [indentLines(eventsBefore(lastEvents), 4)] : []),
    `  again: ${getRerunCommand(failure, canary, workload)}`,
    '',
  ].join('\n')
}

/** Returns the last events before the violation, without those of the shutdown that follows. */
function eventsBefore(lastEvents: readonly string[]): string[] {
  const verdict = lastEvents.findLastIndex((line) => / verdict /.test(line))
  const end = verdict < 0 ? lastEvents.length : verdict + 1
  return lastEvents.slice(Math.max(0, end - EVENTS_SHOWN), end)
}

/** Returns the command that reruns a failed seed. */
export function getRerunCommand(
  { seed, rule }: Failure,
  canary?: string,
  workload?: Workload,
): string {
  const command = `npm run sim --${workload ? ` --workload ${workload}` : ''}`
  if (rule === 'determinism') return `${command} --from ${seed} --seeds 1`
  const canaryOption = canary === undefined ? '' : ` --canary ${canary}`
  return `${command} --seed ${seed}${canaryOption} --trace`
}

/** Lists the violated rules with their seeds, most frequent first. */
export function formatBrokenRules(failures: readonly Failure[]): string {
  const seeds = new Map<string, number[]>()
  for (const { rule, seed } of failures) seeds.set(rule, [...(seeds.get(rule) ?? []), seed])
  const rows = [...seeds].sort(([, a], [, b]) => b.length - a.length)
  if (rows.length === 0) return ''
  return `violated rules\n${alignRows(
    rows.map(([rule, by]) => [rule, `${by.length}: ${formatSeeds(by.sort((a, b) => a - b))}`]),
  )}`
}

function formatSeeds(seeds: readonly number[]): string {
  const some = seeds.slice(0, SEEDS_SHOWN).join(' ')
  return seeds.length > SEEDS_SHOWN ? `${some} …` : some
}

/**
 * Formats the whole report.
 *
 * @param wallMs real duration of the batch.
 * @param isInterrupted whether some seeds were not run, so that the batch does not count as passed.
 */
export function formatReport(
  totals: Totals,
  wallMs: number,
  paint: Paint,
  isInterrupted = false,
): string {
  const { passed, failed, simulatedMs, cpuMs } = totals
  const runs = passed + failed
  const good = isInterrupted ? 'interrupted' : paint.green('passed')
  const verdict = failed === 0 ? good : paint.red('FAILED')
  const perSeed = (sum: number) => `${formatCount(sum)} (${ratio(sum, runs)} a seed)`
  const rows: [string, string][] = [
    [
      'seeds',
      `${formatCount(passed)} passed, ${formatCount(failed)} failed, ${formatCount(totals.repeated)} run twice`,
    ],
    [
      'simulated',
      `${(simulatedMs / HOUR_MS).toFixed(2)} h in ${(cpuMs / HOUR_MS).toFixed(3)} CPU h`,
    ],
    [
      'speed',
      `${ratio(simulatedMs, cpuMs)} simulated hours per CPU hour, ${ratio(runs, wallMs / 60_000)} seeds per minute`,
    ],
    ['checked operations', perSeed(totals.operations)],
    ['committed commands', perSeed(totals.commands)],
    ['expired leases', perSeed(totals.leasesExpired)],
    ['leader changes', perSeed(totals.leaderChanges)],
    ['membership changes', perSeed(totals.membershipChanges)],
    ['longest unavailable', unavailability(totals)],
    ['locks held by two', overlapText(totals)],
    ['exempt plans', formatExemptions(totals)],
    ['longest run', `${formatCount(totals.stepsMax)} steps`],
    ['largest process', `${(totals.memoryBytesMax / 2 ** 20).toFixed(0)} MiB`],
    ['faults', perSeed(countFaults(totals))],
  ]
  return `${verdict}\n${alignRows(rows)}${faultTable(totals.faults)}input of the checkers\n${alignRows(totals.material.map(formatMaterial))}`
}

function formatExemptions({ exemptSeeds, passed, failed }: Totals): string {
  const count = `${formatCount(exemptSeeds.length)} of ${formatCount(passed + failed)}`
  if (exemptSeeds.length === 0) return count
  return `${count}, in which a slow member got more time: ${formatSeeds(exemptSeeds)}`
}

function unavailability({ longestUnavailableMs, longestUnavailableSeed }: Totals): string {
  if (longestUnavailableSeed === undefined) return 'never'
  return `${(longestUnavailableMs / 1000).toFixed(1)} s (seed ${longestUnavailableSeed})`
}

/**
 * Formats how often a lock was granted while an earlier holder still considered itself the holder.
 * Locks cannot prevent this, which is why they have fencing tokens.
 */
function overlapText({ lockOverlaps, lockOverlapMsMax }: Totals): string {
  if (lockOverlaps === 0) return 'never'
  const longest = `${(lockOverlapMsMax / 1000).toFixed(1)} s at most`
  return `${formatCount(lockOverlaps)}, for ${longest}; no violation: fencing tokens cover this`
}

function formatMaterial({ kind, sum, runsWithout }: MaterialTotal): [string, string] {
  const without = runsWithout === 0 ? '' : `   runs without any: ${formatCount(runsWithout)}`
  return [kind, formatCount(sum).padStart(11) + without]
}

function faultTable(faults: Totals['faults']): string {
  const cells = Object.entries(faults).map(
    ([kind, number]) => `${kind.padEnd(18)}${formatCount(number).padStart(10)}`,
  )
  const lines: string[] = []
  for (let at = 0; at < cells.length; at += FAULT_COLUMNS)
    lines.push(cells.slice(at, at + FAULT_COLUMNS).join('    '))
  return lines.length === 0 ? '' : `${indentLines(lines, 4)}\n`
}

function alignRows(rows: readonly (readonly [string, string])[]): string {
  const width = Math.max(...rows.map(([name]) => name.length))
  return rows.map(([name, text]) => `  ${name.padEnd(width)}  ${text}\n`).join('')
}

function indentLines(lines: readonly string[], by = 2): string {
  return lines.map((line) => ' '.repeat(by) + line).join('\n')
}

/** Formats a number with thousands separators. */
export function formatCount(value: number): string {
  return value.toLocaleString('en-US')
}

function ratio(value: number, by: number): string {
  return by > 0 ? (value / by).toFixed(1) : '0.0'
}
