/**
 * `npm run sim`: deterministic simulation tests of whole clusters. See `--help`.
 *
 * Exit codes: 0 without violations, 1 with violations, 2 for a usage error, 130 or 143 after a
 * signal.
 */

import { orUsage } from '../../support/command-line.js'
import { drawPlan } from '../plans/draw-plan.js'
import { runBatch } from './batch.js'
import { runCanary } from './canary.js'
import { runOne } from './one.js'
import { type Command, readOptions, USAGE } from './options.js'
import { resolveSubject } from './plan-file.js'
import { StartError } from './seed-process.js'
import { runShrink } from './shrink-command.js'

// Happens when the program that reads the output, such as `head`, closes the pipe.
process.stdout.on('error', () => process.exit(1))
process.exitCode = await main(process.argv.slice(2))

async function main(argv: readonly string[]): Promise<number> {
  try {
    return await orUsage(() => carryOut(readOptions(argv)))
  } catch (error) {
    if (!(error instanceof StartError)) throw error
    process.stderr.write(`${error.message}\n`)
    return 1
  }
}

async function carryOut(command: Command): Promise<number> {
  switch (command.kind) {
    case 'help':
      process.stdout.write(USAGE)
      return 0
    case 'batch':
      return runBatch(command)
    case 'one':
      return runOne(command)
    case 'shrink':
      return runShrink(command)
    case 'canary':
      return runCanary(command)
    case 'print-plan': {
      const subject = resolveSubject(command.subject)
      const plan = 'plan' in subject ? subject.plan : drawPlan(subject.seed)
      process.stdout.write(`${JSON.stringify(plan, null, 2)}\n`)
      return 0
    }
  }
}
