/**
 * `npm run test:differential`: sends the same random sequences to our server and to etcd until a
 * response differs.
 */

import { command, type Values, wholeNumber } from '../support/command-line.js'
import { paintFor } from '../support/paint.js'
import { findEtcd } from '../support/tools/find-tool.js'
import { runDifferential } from './differential-run.js'

const USAGE = `npm run test:differential -- [options]

Needs etcd, on the PATH or in ETCD_BIN. Exits with 1 if it is missing or a response differs.

  --seeds N         number of sequences (1000)
  --from S          first seed (0)
  --lanes N         pairs of servers that run at the same time (3)
  --differences N   differences after which the run stops (1)
  --tally           count every kind of response`

const paint = paintFor(process.stdout)

const FLAGS = {
  seeds: { type: 'string' },
  from: { type: 'string' },
  lanes: { type: 'string' },
  differences: { type: 'string' },
  tally: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const

process.exitCode = await command(USAGE, FLAGS, main)

async function main(values: Values<typeof FLAGS>): Promise<number> {
  const options = {
    seeds: wholeNumber('seeds', values.seeds, 1000, 1),
    from: wholeNumber('from', values.from, 0),
    lanes: wholeNumber('lanes', values.lanes, 3, 1),
    differencesMax: wholeNumber('differences', values.differences, 1, 1),
  }
  const etcd = findEtcd()
  if (etcd === undefined) {
    console.error('no etcd was found to compare with: set ETCD_BIN or put etcd on the PATH')
    return 1
  }
  const startedMs = performance.now()
  const { differences, sequences, tally } = await runDifferential({
    ...options,
    etcd,
    onSequence: (done, steps) => printProgress(done, options.seeds, steps),
  }).catch((error: unknown) => {
    console.error(`the servers could not be started: ${(error as Error).message}`)
    process.exit(1)
  })
  if (process.stdout.isTTY) process.stdout.write('\n')

  for (const { seed, report } of differences) {
    console.log(`\n${paint.red('DIFFERENT')} ${report}`)
    console.log(`\nagain: npm run test:differential -- --from ${seed} --seeds 1\n`)
  }
  if (values.tally)
    for (const [name, count] of [...tally.outcomes, ...tally.rules].sort())
      console.log(`${String(count).padStart(8)}  ${name}`)
  if (differences.length > 0) {
    console.log(paint.red(`${differences.length} of ${sequences} sequences differ`))
    return 1
  }
  const seconds = Math.round((performance.now() - startedMs) / 1000)
  console.log(`${paint.green('same')}: ${sequences} sequences, ${tally.steps} steps, ${seconds} s`)
  return 0
}

function printProgress(done: number, seeds: number, steps: number): void {
  const line = `${done} of ${seeds} sequences, ${steps} steps`
  if (process.stdout.isTTY) process.stdout.write(`\r${line}`)
  else if (done % Math.ceil(seeds / 10) === 0) console.log(line)
}
