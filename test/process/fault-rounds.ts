/**
 * The command line of `npm run chaos`, `exactly-once` and `cron-fleet`. Each of these runs rounds:
 * a workload on real processes while faults are injected, and a check of the history afterwards.
 */

import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Violation } from '../checkers/operation.js'
import { positiveNumber, type Values, wholeNumber } from '../support/command-line.js'
import { Interruption } from '../support/interruption.js'

/** Options of every round. */
export interface RoundOptions {
  readonly seed: number
  /** Time for which faults are injected. */
  readonly seconds: number
  /** Ends the faults early; the history is still checked. */
  readonly signal?: AbortSignal
  /** Called with a description of each fault. */
  readonly onFault?: (line: string) => void
}

/** Result of a round. */
export interface RoundResult {
  readonly seed: number
  /** Number of faults by kind. */
  readonly faults: Readonly<Record<string, number>>
  readonly violations: readonly Violation[]
}

/** A round of a command. Returns its result and the lines to print about it. */
export type Round = (
  options: RoundOptions,
) => Promise<{ readonly result: RoundResult; readonly lines: readonly string[] }>

/** Flags of every command. */
export const ROUND_FLAGS = {
  minutes: { type: 'string', default: '2' },
  seconds: { type: 'string' },
  round: { type: 'string', default: '60' },
  seed: { type: 'string' },
  faults: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const

/** Returns the help text of a command. @param more lines about further flags. */
export function roundUsage(script: string, more = ''): string {
  return `npm run ${script} -- [options]

  --minutes N      total time for which faults are injected (2); fractions are allowed
  --seconds N      the same in seconds
  --round SECONDS  maximum length of a round; each has a new cluster and the next seed (60)
  --seed S         seed of the first round; default: derived from the time
  --faults         print each fault
${more}`
}

/** Maximum number of violations that are printed for a round. */
const PRINTED_VIOLATIONS_MAX = 10

/**
 * Runs rounds until the time is up or one has violations. Several `rounds` are run one after
 * another with the same seed. SIGINT and SIGTERM end the faults, but not the checks; a second
 * signal ends the process.
 *
 * @returns the exit code: 1 after violations; after a signal, 128 plus the number of the signal.
 */
export async function runRounds(
  values: Values<typeof ROUND_FLAGS>,
  rounds: readonly Round[],
): Promise<number> {
  const { seconds: given, minutes } = values
  let seconds =
    given === undefined ? 60 * positiveNumber('minutes', minutes) : positiveNumber('seconds', given)
  const secondsMax = positiveNumber('round', values.round)
  const first = wholeNumber('seed', values.seed, Date.now() % 1_000_000_000)
  const onFault = values.faults ? (line: string) => console.log(line) : () => {}
  const stopping = new AbortController()
  const { signal } = stopping
  const interruption = new Interruption(() => stopping.abort())
  for (let seed = first; seconds > 0; seed++, seconds -= secondsMax)
    for (const run of rounds) {
      if (signal.aborted) return interruption.exitCode ?? 0
      const options = { seed, seconds: Math.min(seconds, secondsMax), signal, onFault }
      const { result, lines } = await run(options)
      console.log(formatResult(result, lines))
      if (result.violations.length === 0) continue
      const file = join(tmpdir(), `conclave-violations-${seed}.json`)
      writeFileSync(file, JSON.stringify(result, toReadableValue))
      console.log(`history: ${file}`)
      return 1
    }
  return interruption.exitCode ?? 0
}

/** Formats counts such as `3 kill, 1 reset`. */
export function formatCounts(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([name, count]) => `${count} ${name}`)
    .join(', ')
}

/** Counts equal names. */
export function countBy(names: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const name of names) counts[name] = (counts[name] ?? 0) + 1
  return counts
}

function formatResult({ seed, faults, violations }: RoundResult, lines: readonly string[]): string {
  return [
    `seed ${seed}`,
    ...lines.map((line) => `  ${line}`),
    `  faults: ${formatCounts(faults) || 'none were injected'}`,
    `  violations: ${violations.length}`,
    ...violations
      .slice(0, PRINTED_VIOLATIONS_MAX)
      .map(({ rule, message }) => `    ${rule}: ${message}`),
  ].join('\n')
}

/** JSON replacer: big integers as text, bytes as base64. */
function toReadableValue(_key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return `${value}n`
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
  // JSON.stringify calls Buffer.toJSON before the replacer.
  const { type, data } = (value ?? {}) as { type?: unknown; data?: unknown }
  return type === 'Buffer' && Array.isArray(data) ? Buffer.from(data).toString('base64') : value
}
