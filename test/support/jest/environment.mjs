/** Jest's environment for Node, in which a file fails if it leaves a timer, socket or process open. */

import { setTimeout as sleep } from 'node:timers/promises'
import { runInContext } from 'node:vm'
import { TestEnvironment } from 'jest-environment-node'
import './code-cache.mjs'
import { startCpuTime } from './cpu-time.mjs'
import { stretchTimeLimits } from './time-limits.mjs'

/**
 * Each read of a global in Jest's sandbox is a slow call into Node, unless it is declared as a
 * constant. A test cannot replace a constant, so `Date` and the timers must stay out.
 */
const CONSTANT_GLOBALS = `Array, ArrayBuffer, BigInt, Boolean, Buffer, DataView, Error, Float64Array,
  Int32Array, JSON, Map, Math, Number, Object, Promise, Reflect, RegExp, Set, String, Symbol,
  Uint8Array, Uint16Array, Uint32Array, WeakMap, WeakSet`
const CLOSE_MS_MAX = 2000
const CLOSE_POLL_MS = 10

export default class LeakCheckingEnvironment extends TestEnvironment {
  #handlesBefore = []
  #hasFailed = false
  #hasFinished = false
  #recordCpuTime

  constructor(config, context) {
    super(config, context)
    this.#recordCpuTime = startCpuTime(context.testPath)
  }

  async setup() {
    await super.setup()
    runInContext(`const { ${CONSTANT_GLOBALS} } = globalThis`, this.getVmContext())
    this.#handlesBefore = process.getActiveResourcesInfo()
  }

  handleTestEvent({ name }, state) {
    if (name === 'run_start') stretchTimeLimits(state)
    if (['error', 'hook_failure', 'test_fn_failure'].includes(name)) this.#hasFailed = true
    if (name === 'run_finish') this.#hasFinished = true
  }

  async teardown() {
    // An error here replaces the file's results, and would hide why a test failed.
    const isPassing = this.#hasFinished && !this.#hasFailed
    const leaked = isPassing ? await findLeakedHandles(this.#handlesBefore) : []
    await super.teardown()
    this.#recordCpuTime()
    if (leaked.length > 0)
      throw new Error(`The tests left these open: ${leaked.join(', ')}. Close what they start.`)
  }
}

/** Returns the kinds of the new handles that are still open after a time to close. */
async function findLeakedHandles(before) {
  for (let waitedMs = 0; ; waitedMs += CLOSE_POLL_MS) {
    // Node opens the worker's own pipes, such as stdin, in whichever file first touches them.
    const left = process.getActiveResourcesInfo().filter((kind) => kind !== 'PipeWrap')
    for (const kind of before) if (left.includes(kind)) left.splice(left.indexOf(kind), 1)
    if (left.length === 0 || waitedMs >= CLOSE_MS_MAX) return left
    await sleep(CLOSE_POLL_MS)
  }
}
