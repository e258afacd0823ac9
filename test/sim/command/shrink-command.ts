/** Implements `--shrink`: reduces the plan (the settings) of a failing run, and stores it. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Interruption } from '../../support/interruption.js'
import { drawPlan } from '../plans/draw-plan.js'
import type { Plan } from '../plans/plan.js'
import type { SimulationResult } from '../runs/run-types.js'
import type { ExecutionLimits, Subject } from './options.js'
import { resolveSubject, type StoredPlan } from './plan-file.js'
import { formatDuration } from './progress.js'
import { REDUCTIONS } from './reductions.js'
import { SeedProcess, type SeedProcessOptions } from './seed-process.js'
import { shrink } from './shrink.js'

/** Directory of stored plans, relative to the root of the repository. */
export const SEEDS_DIRECTORY = 'test/sim/seeds'

const MINUTES_DEFAULT = 10

/** The plan to reduce, and the limits. */
export interface ShrinkCommand extends ExecutionLimits {
  readonly subject: Subject
}

/**
 * Reduces a plan. Every smaller plan is stored immediately, so an interruption loses nothing.
 *
 * @param directory directory in which the plan is stored.
 * @returns the exit code: 0 if the run failed and its plan is stored, 130 or 143 after a signal.
 */
export async function runShrink(
  command: ShrinkCommand,
  options: SeedProcessOptions = {},
  directory = SEEDS_DIRECTORY,
): Promise<number> {
  const named = resolveSubject(command.subject)
  const plan = 'plan' in named ? named.plan : drawPlan(named.seed)
  const endMs = performance.now() + (command.minutes ?? MINUTES_DEFAULT) * 60_000
  const processes = Array.from({ length: command.jobs }, () => new SeedProcess(options))
  const interruption = new Interruption(() => {
    for (const one of processes) one.kill()
  })
  const log = (text: string) => process.stdout.write(`${text}\n`)
  try {
    const first = await processes[0]!.run({ subject: { plan } })
    if (first === undefined) return interruption.exitCode ?? 1
    const rule = first.result.violation?.rule
    if (rule === undefined) {
      log(`seed ${plan.seed} has no violation: nothing to shrink`)
      return 1
    }
    log(`seed ${plan.seed} violates ${rule}; ${describePlan(plan, first.result)}`)
    const file = join(directory, `${toFileName(rule)}-${plan.seed}.json`)
    const idle = [...processes]
    await shrink({
      plan,
      reductions: REDUCTIONS,
      width: processes.length,
      shouldContinue: () => interruption.exitCode === undefined && performance.now() < endMs,
      async fails(candidate) {
        const one = idle.pop()
        if (one === undefined) throw new Error('More candidates than processes')
        const outcome = await one.run({ subject: { plan: candidate } })
        idle.push(one)
        return outcome?.result.violation?.rule === rule
      },
      onSmaller(smaller, name) {
        storePlan(file, { seed: plan.seed, rule, description: '', plan: smaller })
        const left = formatDuration(Math.max(0, endMs - performance.now()))
        log(`  ${name}: ${describePlan(smaller)} (${left} left)`)
      },
    }).then((smallest) =>
      storePlan(file, { seed: plan.seed, rule, description: '', plan: smallest }),
    )
    log(`stored in ${file}; run it again: npm run sim -- --plan ${file} --trace`)
    return interruption.exitCode ?? 0
  } finally {
    interruption.release()
    for (const one of processes) one.kill()
  }
}

/** Describes the size of a plan on a single line. */
function describePlan(plan: Plan, result?: SimulationResult): string {
  const kinds = Object.entries(plan.faults).filter(([, settings]) => settings !== null)
  const { clients, stepsPerSecond } = plan.work
  return [
    `${plan.members} members`,
    `${clients} clients`,
    `${stepsPerSecond} steps/s`,
    `${(plan.safetyMs / 1000).toFixed(1)} s`,
    `faults: ${kinds.map(([kind]) => kind).join(' ') || 'none'}`,
    ...(result === undefined ? [] : [`${result.operations} operations`]),
  ].join(', ')
}

/** Replaces characters in the name of a rule that should not be in a file name. */
function toFileName(rule: string): string {
  return rule.replace(/[^A-Za-z0-9]+/g, '-')
}

function storePlan(file: string, stored: StoredPlan): void {
  mkdirSync(join(file, '..'), { recursive: true })
  writeFileSync(file, `${JSON.stringify(stored, null, 2)}\n`)
}
