/** `npm run bench -- import`: measures how long a new process takes to import entry points. */

import { execFileSync } from 'node:child_process'
import { parseFlags, printUsage, wholeNumber } from '../support/command-line.js'
import { markdown } from './report.js'

const USAGE = `npm run bench -- import [options]

  --rounds N   number of processes for each line; the median counts (11)`

const FLAGS = {
  rounds: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const IMPORTS = [['conclave'], ['conclave', 'conclave/recipes'], ['conclave/testing']]

const PROGRAM = `const startedAtMs = performance.now()
for (const name of process.argv.slice(1)) await import(name)
console.log(performance.now() - startedAtMs)`

/** Runs the benchmark. @throws UsageError */
export async function benchImport(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const rounds = wholeNumber('rounds', values.rounds, 11, 1)
  const lines = IMPORTS.map((names) => {
    const args = ['--input-type=module', '-e', PROGRAM, ...names]
    const timesMs = Array.from({ length: rounds }, () =>
      Number(execFileSync(process.execPath, args)),
    )
    return [names.join(', '), timesMs.sort((a, b) => a - b)[rounds >> 1]!.toFixed(0)]
  })
  process.stdout.write(markdown(['import', 'ms'], lines))
}
