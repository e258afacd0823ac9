/**
 * End-to-end tests for batches, single runs, shrinking and canaries. The worker processes run a
 * stub instead of the simulation.
 */

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { UsageError } from '../../support/command-line.js'
import { CANARIES } from '../canaries/canaries.js'
import { drawPlan } from '../plans/draw-plan.js'
import { runBatch } from './batch.js'
import { runCanary, searchTable } from './canary.js'
import { createFailedResult } from './job.js'
import { runOne } from './one.js'
import { type BatchCommand, readOptions } from './options.js'
import { readPlan } from './plan-file.js'
import { Progress } from './progress.js'
import { runShrink } from './shrink-command.js'
import { STUB_BUG_SEED, STUB_SEEDS } from './stub-seeds.js'

const program = pathToFileURL('dist/test/sim/command/stub-worker.js')
let directory: string
let written: string
/** Called after each write to standard output. */
let onWrite: (() => void) | undefined

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'conclave-batch-'))
  written = ''
  onWrite = undefined
  jest.spyOn(process.stdout, 'write').mockImplementation((text) => {
    written += text
    onWrite?.()
    return true
  })
})
afterEach(() => {
  jest.restoreAllMocks()
  rmSync(directory, { recursive: true })
})

/** Returns the temporary directories that batches in this process have not removed. */
function temporary(): string[] {
  return readdirSync(tmpdir()).filter((name) => name.startsWith(`conclave-sim-${process.pid}-`))
}

function batch(line: string): BatchCommand {
  return readOptions(line.split(' ')) as BatchCommand
}

describe('a batch', () => {
  test('without violations exits with 0', async () => {
    expect(await runBatch(batch('--seeds 12 --jobs 2'), { program })).toBe(0)
    expect(written).toMatch(/passed\n.*12 passed, 0 failed, 1 run twice/)
  })

  test('continues after failed seeds and prints a command that reruns each of them', async () => {
    const json = join(directory, 'report.json')
    const command = batch(`--seeds 8 --from ${STUB_SEEDS.dies} --jobs 2 --json ${json}`)
    const code = await runBatch(command, {
      program,
      execArgv: ['--max-old-space-size=40'],
    })
    expect(code).toBe(1)
    const report = JSON.parse(readFileSync(json, 'utf8'))
    const rules = report.failures.map(
      ({ seed, rule }: Record<string, unknown>) => `${seed} ${rule}`,
    )
    expect(rules.sort()).toEqual([
      `${STUB_SEEDS.dies} died`,
      `${STUB_SEEDS.hangs} hung`,
      `${STUB_SEEDS.eats} memory`,
      `${STUB_SEEDS.throws} crash`,
      `${STUB_SEEDS.breaks} stale-read`,
      `${STUB_SEEDS.differs} determinism`,
    ])
    expect(report).toMatchObject({ passed: 2, failed: 6, from: 13 })
    expect(written).toMatch(
      /FAILED seed 17: stale-read\n {2}a read was stale\n {4}0 simulation starts/,
    )
    expect(written).toMatch(/again: npm run sim -- --seed 17 --trace/)
    expect(written).toMatch(/line 2 is "1 m1 \d+ \d+" and then "1 m1 \d+ \d+"/)
  })

  test('fails if there were no runs', async () => {
    expect(await runBatch(batch('--minutes 0.0000001'), { program })).toBe(1)
    expect(written).toMatch(/0 passed, 0 failed/)
  })

  test('prints a report of the completed runs when it is interrupted', async () => {
    const command = batch(`--seeds 2 --from ${STUB_SEEDS.dies} --jobs 1`)
    // The first seed fails at once; the second one never responds.
    onWrite = () => {
      onWrite = undefined
      process.emit('SIGINT')
    }
    expect(await runBatch(command, { program })).toBe(130)
    expect(written).toMatch(/0 passed, 1 failed/)
    expect(written).toMatch(/interrupted/)
  })

  test.each([
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const)('does not exit with 0 after %s, even if no seed has failed', async (signal, code) => {
    // Each completed seed is reported as progress; the first report triggers the signal.
    onWrite = () => {
      onWrite = undefined
      process.emit(signal)
    }
    const [before, spy] = [temporary(), jest.spyOn(Progress.prototype, 'show')]
    spy.mockImplementation(() => void process.stdout.write('.'))
    expect(await runBatch(batch('--seeds 30 --jobs 1'), { program })).toBe(code)
    expect(written).toMatch(/^\.interrupted\n.*1 passed, 0 failed/)
    expect(temporary()).toEqual(before)
    expect(process.listenerCount(signal)).toBe(0)
  })

  test('fails before the first run if its report cannot be written', async () => {
    const command = batch(`--seeds 1 --json ${join(directory, 'none', 'report.json')}`)
    await expect(runBatch(command, { program })).rejects.toThrow(UsageError)
    expect(written).toBe('')
  })
})

describe('a single run', () => {
  test('prints its result and the number of lines in its event log', async () => {
    const command = { kind: 'one', trace: false, canary: undefined } as const
    expect(await runOne({ ...command, subject: { seed: 5 } }, { program })).toBe(0)
    expect(written).toMatch(/event log +3 lines, hash 5\n/)
    const subject = { seed: STUB_SEEDS.breaks }
    expect(await runOne({ ...command, subject }, { program })).toBe(1)
    expect(written).toMatch(/FAILED seed 17: stale-read/)
  })

  test('can use a stored plan, and throws a usage error if the file has none', async () => {
    const file = join(directory, 'plan.json')
    writeFileSync(file, JSON.stringify({ description: '', plan: drawPlan(STUB_SEEDS.breaks) }))
    const command = { kind: 'one', trace: false, canary: undefined } as const
    expect(await runOne({ ...command, subject: { file } }, { program })).toBe(1)
    writeFileSync(file, '{}')
    await expect(runOne({ ...command, subject: { file } }, { program })).rejects.toThrow(
      /has no plan: create one with npm run sim -- --seed 1 --print-plan/,
    )
  })

  test('throws a usage error that names the fields that are missing in a plan', async () => {
    const file = join(directory, 'plan.json')
    const { members: _, work, ...plan } = drawPlan(1)
    const { clients: __, ...rest } = work
    writeFileSync(file, JSON.stringify({ ...plan, work: rest, links: null, safetyMs: 'long' }))
    const command = { kind: 'one', trace: false, canary: undefined } as const
    const seeds = runOne({ ...command, subject: { file } }, { program })
    await expect(seeds).rejects.toThrow(UsageError)
    await expect(seeds).rejects.toThrow(
      /has no valid members, safetyMs, links, work.clients: create one/,
    )
  })

  test('accepts every drawn plan', () => {
    const file = join(directory, 'plan.json')
    for (let seed = 1; seed <= 50; seed++) {
      writeFileSync(file, JSON.stringify(drawPlan(seed)))
      expect(readPlan(file)).toEqual(drawPlan(seed))
    }
  })
})

describe('shrinking', () => {
  const means = { jobs: 2, minutes: 1 }

  test('stores the smallest plan with its rule and seed', async () => {
    const subject = { seed: STUB_SEEDS.breaks }
    expect(await runShrink({ subject, ...means }, { program }, directory)).toBe(0)
    const stored = JSON.parse(readFileSync(join(directory, 'stale-read-17.json'), 'utf8'))
    expect(stored).toMatchObject({ seed: 17, rule: 'stale-read', description: '' })
    // The stub violates the rule with any plan, so everything can be reduced.
    expect(stored.plan).toMatchObject({ members: 1, tuning: {}, work: { clients: 1 } })
    expect(written).toMatch(/stored in .*stale-read-17.json/)
  })

  test('does nothing for a run without violations', async () => {
    expect(await runShrink({ subject: { seed: 1 }, ...means }, { program }, directory)).toBe(1)
    expect(written).toMatch(/nothing to shrink/)
    expect(readdirSync(directory)).toEqual([])
  })
})

describe('a canary', () => {
  const command = { name: CANARIES[0]!.name, from: STUB_SEEDS.breaks, jobs: 2, minutes: undefined }
  const bugFor = (seed: number) => () => ({ env: { [STUB_BUG_SEED]: String(seed) } })

  test('is found by the first seed that fails only with it', async () => {
    expect(await runCanary({ ...command, seeds: 3 }, { program }, bugFor(19))).toBe(0)
    expect(written).toMatch(/FAILED seed 19: stale-read/)
    expect(written).toMatch(/--seed 19 --canary [a-z-]+ --trace/)
    expect(written).toMatch(/: found by seed 19 \(stale-read\) after 3 seeds/)
  })

  test('that no seed finds causes exit code 1', async () => {
    expect(await runCanary({ ...command, seeds: 3 }, { program }, bugFor(99))).toBe(1)
    expect(written).toMatch(/NOT FOUND in 3 seeds/)
  })

  test('that does not match the code causes exit code 1 and is reported', async () => {
    const broken = () => ({ program: pathToFileURL('dist/test/sim/command/no-such-program.js') })
    expect(await runCanary({ ...command, seeds: 3 }, { program }, broken)).toBe(1)
    expect(written).toMatch(/DOES NOT MATCH THE CODE: .*no-such-program/s)
  })

  test('with an unknown name causes a usage error that lists all names', async () => {
    const unknown = runCanary({ ...command, name: 'no-such-bug', seeds: 3 }, { program })
    await expect(unknown).rejects.toThrow(/No canary is named no-such-bug; use one of /)
  })

  test('has a row in the table of results', () => {
    const search = { name: 'lost-write', seeds: 3, seconds: 1.25 }
    const violation = { rule: 'stale-read', message: '' }
    const found = { ...createFailedResult(19, '', ''), violation }
    const table = searchTable([
      { ...search, found },
      { ...search, found: undefined },
      { ...search, found: undefined, patchError: 'no such text' },
    ])
    expect(table.split('\n')).toEqual([
      '| Canary | Found as | By seed | Seeds | Seconds |',
      '| --- | --- | --: | --: | --: |',
      '| lost-write | stale-read | 19 | 3 | 1.3 |',
      '| lost-write | not found |  | 3 | 1.3 |',
      '| lost-write | does not match |  | 3 | 1.3 |',
      '',
    ])
  })
})
