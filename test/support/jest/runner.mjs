/**
 * Runs quick test files in their worker's own context. Jest's sandbox would load and compile the
 * product again for each file, which takes longer than most of them. A quick file also fails if it
 * leaves a timer, socket or process behind.
 *
 * A slow file runs in the same way if it has `@no-sandbox` in a comment, which speeds up long
 * computations. Other slow files gain little, and would fill the heap.
 */

import { readFileSync } from 'node:fs'
import { createRequire, register } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { runInContext } from 'node:vm'
import { isBackgroundFile, moveToBackground } from './background.mjs'

const require = createRequire(import.meta.url)
const runCircus = require('jest-circus/runner').default

/** A test in the sandbox cannot replace these globals, so `Date` and the timers must stay out. */
const CONSTANT_GLOBALS = `Array, ArrayBuffer, BigInt, Boolean, Buffer, DataView, Error, Float64Array,
  Int32Array, JSON, Map, Math, Number, Object, Promise, Reflect, RegExp, Set, String, Symbol,
  Uint8Array, Uint16Array, Uint32Array, WeakMap, WeakSet`
const CLOSE_MS_MAX = 2000
const CLOSE_POLL_MS = 10

let filesRun = 0

export default async function runFile(globalConfig, config, environment, runtime, path, report) {
  const run = ([environment, runtime]) => {
    const isWorker = process.send !== undefined
    if (isWorker && isBackgroundFile(path)) moveToBackground(environment)
    return runCircus(globalConfig, config, environment, runtime, path, report)
  }
  const source = readFileSync(path, 'utf8')
  if (path.endsWith('.slow.test.ts') && !source.includes('@no-sandbox'))
    return run(prepareSandbox(environment, runtime))

  const { collectCoverage, watch, watchAll } = globalConfig
  const usesJestObject = /\bjest\.[a-z]/.test(source)
  const replacesPackages = config.moduleNameMapper.length > 1
  const needsSandbox = collectCoverage || watch || watchAll || usesJestObject || replacesPackages
  const context = needsSandbox ? prepareSandbox(environment, runtime) : prepareOwnContext(path)
  const before = process.getActiveResourcesInfo()
  const result = await run(context)
  if (!result.failureMessage) await checkNothingIsLeft(before)
  return result
}

/** Declares globals as constants, since each read of a sandbox's global is a slow call into Node. */
function prepareSandbox(environment, runtime) {
  runInContext(`const { ${CONSTANT_GLOBALS} } = globalThis`, environment.getVmContext())
  return [environment, runtime]
}

/** Returns the parts of an environment and of a runtime that jest-circus uses. */
function prepareOwnContext(path) {
  if (filesRun++ === 0) {
    process.setSourceMapsEnabled(true)
    register('./loader.mjs', import.meta.url)
  }
  // Jest's formatter knows only the source maps of the sandbox.
  Error.prepareStackTrace = undefined
  // Every `expect` captures a stack, of which Jest would keep 100 frames.
  Error.stackTraceLimit = 15
  const runtime = {
    requireInternalModule: loadCircusAgain,
    setGlobalsForRuntime() {},
    enterTestCode() {},
    leaveTestCode() {},
    unstable_shouldLoadAsEsm: () => true,
    unstable_importModule: () => import(`${pathToFileURL(path)}?file=${filesRun}`),
    requireModule: require,
  }
  return [{ global: globalThis }, runtime]
}

/** Loads jest-circus without the tests and the event handlers of the previous file. */
function loadCircusAgain(path) {
  for (const key of Object.getOwnPropertySymbols(globalThis))
    if (['JEST_STATE_SYMBOL', 'EVENT_HANDLERS'].includes(key.description)) delete globalThis[key]
  delete require.cache[path]
  return require(path)
}

async function checkNothingIsLeft(before) {
  for (let waitedMs = 0; ; waitedMs += CLOSE_POLL_MS) {
    // Node opens the worker's own pipes, such as stdin, in whichever file first touches them.
    const left = process.getActiveResourcesInfo().filter((kind) => kind !== 'PipeWrap')
    for (const kind of before) if (left.includes(kind)) left.splice(left.indexOf(kind), 1)
    if (left.length === 0) return
    if (waitedMs >= CLOSE_MS_MAX)
      throw new Error(`The tests left these open: ${left.join(', ')}. Close what they start.`)
    await sleep(CLOSE_POLL_MS)
  }
}
