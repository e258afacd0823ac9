/**
 * `npm run fuzz -- --seconds N [--target T] [--seed S] [--case FILE]`.
 *
 * The time is divided among the targets. A failed case is stored in the corpus, and the command
 * that reproduces the failure is printed. Exit codes: 1 after a failure, 2 for a usage error. Every
 * target runs in a thread, so uncaught errors and endless cases are failures as well.
 */

import { Worker } from 'node:worker_threads'
import {
  command,
  positiveNumber,
  UsageError,
  type Values,
  wholeNumber,
} from '../support/command-line.js'
import { SeededRandom } from '../support/random.js'
import { readCase, readCorpus, saveCase } from './fuzz.js'
import type { FuzzWorkerResult, Task } from './fuzz-worker.js'
import type { FuzzTarget, Json } from './target.js'
import { targets } from './targets.js'

/** Timeout of a case in milliseconds. */
const CASE_MS_MAX = 30_000
const CHECK_INTERVAL_MS = 1000

const NAMES = targets.map(({ name }) => name).join(', ')

const USAGE = `npm run fuzz -- [options]

  --seconds N  total time for all targets (60)
  --target T   a single target: ${NAMES}
  --seed S     first seed; default: derived from the time
  --case FILE  run one stored case`

const FLAGS = {
  seconds: { type: 'string', default: '60' },
  target: { type: 'string' },
  seed: { type: 'string' },
  case: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

process.exitCode = await command(USAGE, FLAGS, main)

async function main(values: Values<typeof FLAGS>): Promise<number> {
  const chosen = targets.filter(({ name }) => name === (values.target ?? name))
  if (chosen.length === 0)
    throw new UsageError(`--target must be one of ${NAMES}, not "${values.target}"`)
  const seconds = positiveNumber('seconds', values.seconds)
  const seed = wholeNumber('seed', values.seed, Date.now() % 1_000_000_000)
  if (values.case !== undefined) return runSavedCase(chosen, values.case)
  let failures = 0
  for (const target of chosen)
    if (!(await runTarget(target, seed, seconds / chosen.length))) failures++
  return failures === 0 ? 0 : 1
}

/** Runs one stored case in this thread, for debugging. */
async function runSavedCase(chosen: readonly FuzzTarget[], file: string): Promise<number> {
  const target = chosen.find(({ name }) => file.includes(`/${name}/`)) ?? chosen[0]!
  const input = readCaseFlag(file)
  try {
    await target.run(input)
    console.log(`${target.name}: ${file} passed`)
    return 0
  } catch (error) {
    console.error(error)
    return 1
  } finally {
    await target.close?.()
  }
}

/** @throws UsageError if the file contains no case. */
function readCaseFlag(file: string): Json {
  try {
    return readCase(file)
  } catch (error) {
    throw new UsageError(`--case: cannot read a case from ${file}: ${(error as Error).message}`)
  }
}

async function runTarget(target: FuzzTarget, seed: number, seconds: number): Promise<boolean> {
  const startedCases = new SharedArrayBuffer(4)
  const task: Task = { target: target.name, seed, seconds, startedCases }
  const startedMs = performance.now()
  const reported = await runInThread(target, task)
  const took = ((performance.now() - startedMs) / 1000).toFixed(1)
  console.log(`${target.name}: ${reported.cases} cases in ${took} s from seed ${seed}`)
  if (reported.failure === undefined) return true
  const { message, file } = reported.failure
  console.log(`${target.name} FAILED\n${message}`)
  console.log(`npm run fuzz -- --target ${target.name} --case ${file}`)
  return false
}

function runInThread(target: FuzzTarget, task: Task): Promise<FuzzWorkerResult> {
  const counter = new Int32Array(task.startedCases)
  const worker = new Worker(new URL('./fuzz-worker.js', import.meta.url), { workerData: task })
  return new Promise((resolve) => {
    let lastMs = performance.now()
    let last = 0
    let reported: FuzzWorkerResult | undefined
    const failed = (why: string) => {
      reported ??= { cases: last, failure: { message: why, file: saveRunningCase(target, task) } }
      void worker.terminate()
    }
    const watch = setInterval(() => {
      const now = Atomics.load(counter, 0)
      if (now !== last) lastMs = performance.now()
      else if (performance.now() - lastMs > CASE_MS_MAX) failed('a case timed out')
      last = now
    }, CHECK_INTERVAL_MS)
    worker.on('message', (message: FuzzWorkerResult) => {
      reported = message
    })
    worker.on('error', (error: Error) => failed(`uncaught error: ${error.stack ?? error}`))
    worker.on('exit', () => {
      clearInterval(watch)
      resolve(reported ?? { cases: last, failure: { message: 'the thread exited', file: '' } })
    })
  })
}

/** Stores the case that the thread was running. */
function saveRunningCase(target: FuzzTarget, { seed, startedCases }: Task): string {
  const corpus = readCorpus(target.name)
  const at = Atomics.load(new Int32Array(startedCases), 0) - 1
  const known = corpus[at]
  if (known !== undefined) return known.file
  const drawn = seed + at - corpus.length
  const inputs: Json[] = corpus.map(({ input }) => input)
  return saveCase(target.name, `seed ${drawn}`, target.draw(new SeededRandom(drawn), inputs))
}
