/** Runs the simulation and expects no violations. Also checks that runs are deterministic. */

import { spawn } from 'node:child_process'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from '@jest/globals'
import { byDepth, FIRST_SEED, IS_FULL } from '../support/depth.js'
import { SeedProcess } from './command/seed-process.js'
import { drawPlan } from './plans/draw-plan.js'

const LIMIT_MS = 3_600_000
const FROM = `--from=${FIRST_SEED}`

/** Runs the command. @returns its output and exit code. */
async function sim(...args: string[]): Promise<{ output: string; code: number }> {
  const child = spawn(process.execPath, [resolve('dist/test/sim/command/main.js'), ...args])
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text) => {
      output += text
    })
  const code = await new Promise<number>((done) => child.once('close', done))
  return { output, code }
}

test(
  'random seeds run without violations',
  async () => {
    const { output, code } = await sim(FROM, `--seeds=${byDepth(3, 20)}`, '--jobs=1')
    if (code !== 0) throw new Error(output)
    expect(output).toMatch(/\d passed, 0 failed/)
  },
  LIMIT_MS,
)

test(
  'work stays with slow processes, and leaves dead ones',
  async () => {
    const { output, code } = await sim(
      '--workload=stalls',
      FROM,
      `--seeds=${byDepth(2, 6)}`,
      '--jobs=1',
    )
    if (code !== 0) throw new Error(output)
    if (!IS_FULL) return
    for (const count of ['blockService', '(freeze|restart)Cluster', 'ignored an abort'])
      expect(output).toMatch(new RegExp(`${count} +[1-9]`))
  },
  LIMIT_MS,
)

test(
  'callers pick instances by the rule of the manual',
  async () => {
    const { output, code } = await sim(
      '--workload=discovery',
      FROM,
      `--seeds=${byDepth(3, 30)}`,
      '--jobs=1',
    )
    if (code !== 0) throw new Error(output)
    expect(output).toMatch(/checks of a view +[1-9]/)
  },
  LIMIT_MS,
)

test(
  'each shard has one owner, and the shares are even',
  async () => {
    const { output, code } = await sim(
      '--workload=shards',
      FROM,
      `--seeds=${byDepth(5, 50)}`,
      '--jobs=1',
    )
    if (code !== 0) throw new Error(output)
    expect(output).toMatch(/checks of moves +[1-9]/)
  },
  LIMIT_MS,
)

if (IS_FULL)
  test(
    'a seed has the same event log in two processes',
    async () => {
      // Every tenth seed runs twice.
      const { output, code } = await sim('--seeds', '2', '--from', '20', '--jobs', '2')
      if (code !== 0) throw new Error(output)
      expect(output).toMatch(/2 passed, 0 failed, 1 run twice/)
    },
    LIMIT_MS,
  )

if (IS_FULL)
  test(
    'the event log does not depend on the stack traces of failed handlers',
    async () => {
      const drawn = drawPlan(11)
      const work = { ...drawn.work, weights: { ...drawn.work.weights, deploys: 100 } }
      const program = pathToFileURL('dist/test/sim/command/worker.js')
      const hashWithFrames = async (frames: number) => {
        const worker = new SeedProcess({ program, execArgv: [`--stack-trace-limit=${frames}`] })
        const outcome = await worker.run({
          subject: { plan: { ...drawn, work, safetyMs: 10_000 } },
        })
        worker.kill()
        expect(outcome!.result.violation).toBeUndefined()
        return outcome!.result.logHash
      }
      expect(await hashWithFrames(1)).toBe(await hashWithFrames(10))
    },
    LIMIT_MS,
  )
