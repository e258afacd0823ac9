/**
 * Tests how seeds are distributed to processes: every tenth seed runs twice, and a difference
 * between its two logs is reported.
 */

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { createFailedResult, type Job, type JobOutcome } from './job.js'
import { runInLanes, type SeedRunner } from './lanes.js'

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'conclave-lanes-'))
})
afterEach(() => rmSync(directory, { recursive: true }))

/** A stub process that returns given event logs and records the seeds that it runs. */
class StubRunner implements SeedRunner {
  readonly seeds: number[] = []
  readonly #linesOf: (seed: number) => string[]

  constructor(linesOf: (seed: number) => string[] = (seed) => [`seed ${seed}`]) {
    this.#linesOf = linesOf
  }

  async run({ subject, trace }: Job): Promise<JobOutcome> {
    const seed = 'plan' in subject ? subject.plan.seed : subject.seed
    this.seeds.push(seed)
    const lines = this.#linesOf(seed)
    if (typeof trace === 'object') writeFileSync(trace.file, `${lines.join('\n')}\n`)
    const { violation: _, ...rest } = createFailedResult(seed, '', '')
    const logHash = lines.join().length
    return {
      result: { ...rest, logHash, logLines: lines.length },
      cost: { cpuMs: 1, memoryBytes: 1 },
    }
  }
}

async function run(processes: SeedRunner[], from: number, to: number) {
  const outcomes: { seed: number; rule: string | undefined; message: string; isRepeat: boolean }[] =
    []
  let seed = from
  await runInLanes({
    processes,
    directory,
    next: () => (seed <= to ? { seed: seed++ } : undefined),
    onOutcome: ({ result }, isRepeat) =>
      outcomes.push({
        seed: result.seed,
        rule: result.violation?.rule,
        message: result.violation?.message ?? '',
        isRepeat,
      }),
  })
  return outcomes
}

describe('seeds', () => {
  test('run once, and every tenth a second time in another process', async () => {
    const processes = [new StubRunner(), new StubRunner()]
    const outcomes = await run(processes, 1, 20)
    expect(
      outcomes
        .filter(({ isRepeat }) => !isRepeat)
        .map(({ seed }) => seed)
        .sort((a, b) => a - b),
    ).toEqual(Array.from({ length: 20 }, (_, index) => index + 1))
    expect(outcomes.filter(({ isRepeat }) => isRepeat).map(({ seed }) => seed)).toEqual([10, 20])
    for (const { seeds } of processes) expect(seeds).toContain(10)
    expect(outcomes.every(({ rule }) => rule === undefined)).toBe(true)
    expect(readdirSync(directory)).toEqual([])
  })

  test('run twice in the same process if there is no other', async () => {
    const only = new StubRunner()
    await run([only], 9, 11)
    expect(only.seeds.filter((seed) => seed === 10)).toHaveLength(2)
  })

  test('violate determinism if two runs differ, and the message shows the first difference', async () => {
    let runs = 0
    const changing = new StubRunner(() => ['begins', `run ${'x'.repeat(++runs)}`, 'ends'])
    const outcomes = await run([changing], 10, 10)
    expect(outcomes.map(({ rule }) => rule)).toEqual([undefined, 'determinism'])
    expect(outcomes[1]?.message).toMatch(/line 2 is "run x" and then "run xx"/)
  })

  test('violate determinism if one log is longer', async () => {
    let runs = 0
    const changing = new StubRunner(() => (runs++ === 0 ? ['begins'] : ['begins', 'continues']))
    const outcomes = await run([changing], 10, 10)
    expect(outcomes[1]?.message).toMatch(/line 2 is "" and then "continues"/)
  })

  test('that fail in the same way in both runs are reported once', async () => {
    const broken: SeedRunner = {
      async run(job) {
        const outcome = await new StubRunner().run(job)
        const violation = { rule: 'stale-read', message: 'stale' }
        return { ...outcome, result: { ...outcome.result, violation } }
      },
    }
    const outcomes = await run([broken], 10, 10)
    expect(outcomes.map(({ rule }) => rule)).toEqual(['stale-read', undefined])
  })
})
