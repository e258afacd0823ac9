/** With our Jest configuration, a file fails for its own faults and leaks, and never for another's. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { cleanups } from '../cleanups.js'
import { byDepth } from '../depth.js'
import { run } from '../tools/command-run.js'

/** Of two files with this test, the second fails if they share listeners, globals or modules. */
const CHANGES_CONTEXT = `import { state } from './state.js'
  test('a', () => {
    process.emit('SIGINT')
    expect([globalThis.changed, process.env.CHANGED, state.changed].join('')).toBe('')
    globalThis.changed = process.env.CHANGED = state.changed = 'yes'
    process.on('SIGINT', () => process.exit())
  })`

const HANG = '() => new Promise(() => {})'
const TIMED_OUT = `Exceeded timeout of ${byDepth(10, 60)} ms`

/** The name of a file, its tests, and a part of its result. */
const FILES = [
  ['first', CHANGES_CONTEXT, 'passed'],
  ['second', CHANGES_CONTEXT, 'passed'],
  ['fails', "\n\ntest('a', (): void => expect(!setTimeout(Date, 60_000)).toBe(2))", 'test.ts:4:'],
  ['throws', "setTimeout(Date, 60_000); throw new Error('at the top')", 'at the top'],
  ['timer', "test('a', () => { setTimeout(Date, 60_000) })", 'left these open: Timeout'],
  ['timer.sim', "test('a', () => { setTimeout(Date, 60_000) })", 'left these open: Timeout'],
  [
    'socket.slow',
    `import { createServer } from 'node:net'
    test('a', (done) => { createServer().listen(0, '127.0.0.1', done) })`,
    'left these open: TCPServerWrap',
  ],
  ['test-limit', `describe('a', () => { test('b', ${HANG}, 10) })`, TIMED_OUT],
  ['hook-limit', `beforeEach(${HANG}, 10); test('a', () => {})`, TIMED_OUT],
  ['file-limit.slow', `jest.setTimeout(10); test('a', ${HANG})`, TIMED_OUT],
] as const

test('each file gets its own result, once', async () => {
  mkdirSync('dist', { recursive: true })
  const directory = mkdtempSync(join('dist', 'jest-'))
  cleanups.push(() => rmSync(directory, { recursive: true }))
  writeFileSync(join(directory, 'state.ts'), 'export const state = {}')
  for (const [name, tests] of FILES) {
    const source = `import { beforeEach, describe, expect, jest, test } from '@jest/globals'\n${tests}`
    writeFileSync(join(directory, `${name}.test.ts`), source)
  }
  const jest = {
    program: process.execPath,
    first: ['--experimental-vm-modules', 'node_modules/jest/bin/jest.js'],
  }
  const { stdout, stderr } = await run(jest, ['--json', '--maxWorkers=1', '--roots', directory])
  if (stdout === '') throw new Error(`Jest wrote no results:\n${stderr}`)
  const results: { name: string; status: string; message: string }[] =
    JSON.parse(stdout).testResults
  expect(results).toHaveLength(FILES.length)
  for (const [name, , expected] of FILES) {
    const { status, message } = results.find((one) => one.name.endsWith(`${name}.test.ts`))!
    expect(`${status} ${message}`).toContain(expected)
  }
})
