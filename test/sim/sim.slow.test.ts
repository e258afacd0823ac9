/**
 * Runs the simulation for `SIM_SECONDS` (default 20) and expects no violations. Also checks that
 * runs are deterministic, and that a known bug is found.
 */

import { spawn } from 'node:child_process'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from '@jest/globals'
import { SeedProcess } from './command/seed-process.js'
import { drawPlan } from './plans/draw-plan.js'

const SECONDS = Number(process.env['SIM_SECONDS'] ?? 20)
/** Timeout for a test. It leaves time for a seed that starts just before `SIM_SECONDS` are over. */
const LIMIT_MS = (SECONDS + 200) * 1000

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
    const minutes = String(SECONDS / 60)
    const { output, code } = await sim('--seeds', '100000', '--jobs', '1', '--minutes', minutes)
    if (code !== 0) throw new Error(output)
    expect(output).toMatch(/\d passed, 0 failed/)
  },
  LIMIT_MS,
)

test(
  'work stays with slow processes, and leaves dead ones',
  async () => {
    const { output, code } = await sim('--workload', 'stalls', '--seeds', '6', '--jobs', '1')
    if (code !== 0) throw new Error(output)
    for (const count of ['blockService', '(freeze|restart)Cluster', 'ignored an abort'])
      expect(output).toMatch(new RegExp(`${count} +[1-9]`))
  },
  LIMIT_MS,
)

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

test(
  'the event log does not depend on the stack traces of failed handlers',
  async () => {
    const drawn = drawPlan(11)
    const work = { ...drawn.work, weights: { ...drawn.work.weights, deploys: 100 } }
    const program = pathToFileURL('dist/test/sim/command/worker.js')
    const hashWithFrames = async (frames: number) => {
      const worker = new SeedProcess({ program, execArgv: [`--stack-trace-limit=${frames}`] })
      const outcome = await worker.run({ subject: { plan: { ...drawn, work, safetyMs: 10_000 } } })
      worker.kill()
      expect(outcome!.result.violation).toBeUndefined()
      return outcome!.result.logHash
    }
    expect(await hashWithFrames(1)).toBe(await hashWithFrames(10))
  },
  LIMIT_MS,
)

test(
  'the simulation detects a member that acknowledges entries before it has synced them',
  async () => {
    const { output, code } = await sim('--canary', 'append-before-sync', '--jobs', '1')
    if (code !== 0) throw new Error(output)
    expect(output).toMatch(/append-before-sync: found by seed \d+ \(raft: commit is durable\)/)
  },
  LIMIT_MS,
)
