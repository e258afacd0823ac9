/** Tests the ban on real time, randomness and timers, and that a simulated cluster respects it. */

import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from '@jest/globals'

const built = (path: string) => resolve('dist/test/simulator', path)
const run = promisify(execFile)

const BANNED = [
  'Date.now()',
  'new Date()',
  'Date()',
  'Math.random()',
  'performance.now()',
  'setTimeout(() => {}, 1)',
  'setInterval(() => {}, 1)',
  'setImmediate(() => {})',
  'timers.setTimeout(() => {}, 1)',
  'process.hrtime()',
  'process.hrtime.bigint()',
  'crypto.randomBytes(4)',
  'crypto.randomUUID()',
  'globalThis.crypto.getRandomValues(new Uint8Array(1))',
  'AbortSignal.timeout(1)',
]

test('a banned call reports its caller, and works again after unban()', async () => {
  // Each call is on its own line, starting with line 3.
  const program = `import * as timers from 'node:timers'; import * as crypto from 'node:crypto'
    import { banGlobals } from ${JSON.stringify(pathToFileURL(built('banned.js')).href)}; const calls = [
    ${[...BANNED, 'new Date(0).toISOString()'].map((line) => `() => ${line}`).join(',\n')}]
    const attempt = (call) => { try { return call() } catch (error) { return error.code + ' ' + error.message } }
    const unban = banGlobals()
    const results = calls.map(attempt)
    unban()
    console.log(JSON.stringify([...results, typeof Date.now(), typeof Math.random(), new Date() > 0]))
    setTimeout(() => {}, 0)`
  const { stdout } = await run(process.execPath, ['--input-type=module', '-e', program])
  const results: unknown[] = JSON.parse(stdout)
  for (const [i, line] of BANNED.entries()) {
    const name = line.replace(/^(globalThis\.|new )|\(.*/g, '').replace(/\(\)$/, '')
    expect(results[i]).toMatch(/^BANNED .* is banned in the simulation: called at/)
    expect(results[i]).toContain(name)
    expect(results[i]).toContain(`[eval1]:${3 + i}:`)
  }
  const rest = results.slice(BANNED.length)
  expect(rest).toEqual(['1970-01-01T00:00:00.000Z', 'number', 'number', true])
})

test('two runs with banned globals, a killed member and a restart have the same event log', async () => {
  const runOnce = () => run(process.execPath, [built('banned-run.js')])
  const [first, second] = await Promise.all([runOnce(), runOnce()])
  // The hash of the event log, its number of lines, and the number of watch events.
  expect(first.stdout).toMatch(/^\d+ \d+ \d+\n$/)
  expect(second.stdout).toBe(first.stdout)
})
