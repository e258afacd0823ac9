/** The log's outputs and formats. */

import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { testWithTools } from '../../../test/support/skip.js'
import { isAdjustable } from './log-level.js'
import { createLog } from './log-pino.js'

let directory: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'log-'))
})
afterEach(async () => {
  await rm(directory, { recursive: true, force: true })
})

const linesOf = async (path: string) => (await readFile(path, 'utf8')).trimEnd().split('\n')

test('lines are appended to all outputs synchronously', async () => {
  const outputs = ['one', 'two'].map((name) => join(directory, name))
  createLog('info', { outputs }).info('first', { n: 1 })
  createLog('warn', { outputs }).info('not this one')
  createLog('warn', { outputs }).child({ name: 'm1' }).error('second')
  const times = { time: expect.any(String), ts: expect.any(String) }
  for (const output of outputs)
    expect((await linesOf(output)).map((line) => JSON.parse(line))).toEqual([
      { level: 'info', ...times, msg: 'first', n: 1 },
      { level: 'error', ...times, msg: 'second', name: 'm1' },
    ])
})

test('the console format has tab-separated columns', async () => {
  const output = join(directory, 'log')
  const log = createLog('debug', { format: 'console', outputs: [output] })
  log.debug('plain')
  log.warn('with fields', { n: 1 })
  expect((await linesOf(output)).map((line) => line.split('\t').slice(1))).toEqual([
    ['debug', 'plain'],
    ['warn', 'with fields', '{"n":1}'],
  ])
})

test('fails if a file cannot be opened', () => {
  const outputs = [join(directory, 'no', 'such')]
  expect(() => createLog('info', { outputs })).toThrow(/ENOENT/)
})

testWithTools(
  { '/dev/full': existsSync('/dev/full') },
  'an output on a full disk does not keep lines from the others',
  async () => {
    const output = join(directory, 'log')
    const log = createLog('info', { outputs: ['/dev/full', output] })
    const messages = ['first', 'second', 'third']
    for (const message of messages) log.info(message)
    expect((await linesOf(output)).map((line) => JSON.parse(line).msg)).toEqual(messages)
  },
)

test('a new level applies to the parent and to all children', async () => {
  const output = join(directory, 'log')
  const log = createLog('warn', { outputs: [output] })
  const [first, second] = [log.child({ n: 1 }), log.child({ n: 2 }).child({ m: 3 })]
  second.debug('too early')
  if (isAdjustable(first)) first.setLevel('debug')
  second.debug('child')
  log.debug('parent')
  log.setLevel('panic')
  second.error('too late')
  expect((await linesOf(output)).map((line) => JSON.parse(line).msg)).toEqual(['child', 'parent'])
})
