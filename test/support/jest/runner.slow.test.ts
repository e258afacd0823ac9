/** The runner for quick files reports every kind of failure that Jest's own runner reports. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { cleanups } from '../cleanups.js'
import { run } from '../tools/command-run.js'

/** The name of a file, its tests, and a part of its result. */
const FILES = [
  ['passes', "test('a', () => expect(1).toEqual(expect.any(Number)))", 'passed'],
  ['fails', "\n\ntest('a', (): void => expect(1).toBe(2))", 'fails.test.ts:4:'],
  ['hangs', "test('a', () => new Promise(() => {}), 10)", 'Exceeded timeout of 10 ms'],
  ['throws', "throw new Error('at the top')", 'at the top'],
  [
    'rejects',
    "test('a', () => new Promise((done) => { Promise.reject(new Error('lost')); setImmediate(done) }))",
    'lost',
  ],
  ['leaks', "test('a', () => { setTimeout(() => {}, 60_000) })", 'left these open: Timeout'],
  [
    'computes.slow',
    `// support/simulator/
    import { getPriority } from 'node:os'
    test('a', () => expect(getPriority()).toBeGreaterThanOrEqual(10))
    test('b', () => new Promise((done) => setTimeout(done, 20)), 1)`,
    'passed',
  ],
] as const

test('each file gets its own result', async () => {
  mkdirSync('dist', { recursive: true })
  const directory = mkdtempSync(join('dist', 'runner-'))
  cleanups.push(() => rmSync(directory, { recursive: true }))
  for (const [name, tests] of FILES) {
    const source = `import { expect, test } from '@jest/globals'\n${tests}`
    writeFileSync(join(directory, `${name}.test.ts`), source)
  }
  const jest = {
    program: process.execPath,
    first: ['--experimental-vm-modules', 'node_modules/jest/bin/jest.js'],
  }
  const { stdout } = await run(jest, ['--json', '--roots', directory])
  const results: { name: string; status: string; message: string }[] =
    JSON.parse(stdout).testResults
  for (const [name, , expected] of FILES) {
    const { status, message } = results.find((one) => one.name.endsWith(`${name}.test.ts`))!
    expect(`${status} ${message}`).toContain(expected)
  }
})
