/** Tests the translation of etcdctl's command lines for commander. */

import { describe, expect, test } from '@jest/globals'
import { Command } from 'commander'
import { CliError } from '../../core/cli-error.js'
import { readCommandLine } from '../../core/flags/command-line.js'
import { createFlagParser, parseTimeoutMs } from '../../core/flags/flag-values.js'
import { addGlobalOptions } from '../../core/flags/global-options.js'
import { addClientCommands } from './client-commands.js'
import { parseWatchArguments } from './parse-watch-arguments.js'

function createProgram(): Command {
  const root = new Command('conclave').exitOverride()
  addClientCommands(root, () => async () => {})
  addGlobalOptions(root)
  return root
}
const read = (...words: string[]) => readCommandLine(createProgram(), words)
const failure = (...words: string[]) => {
  try {
    read(...words)
  } catch (error) {
    if (error instanceof CliError) return { message: error.message, code: error.exitCode }
    throw error
  }
  return undefined
}

test.each([
  [
    ['get', 'foo', '-w=json'],
    ['get', 'foo', '--write-out=json'],
  ],
  [
    ['-wjson', 'get', 'foo'],
    ['--write-out=json', 'get', 'foo'],
  ],
  [
    ['get', '-w', 'json', 'foo'],
    ['get', '--write-out', 'json', 'foo'],
  ],
  [
    ['get', 'foo', '--hex=true', '--prefix=false'],
    ['get', 'foo', '--hex=true'],
  ],
  [
    ['user', 'add', '--interactive', 'a', '--new-user-password', '-wx'],
    ['user', 'add', '--interactive=true', 'a', '--new-user-password=-wx'],
  ],
  [
    ['ge', 'foo'],
    ['get', 'foo'],
  ],
  [
    ['endp', 'st'],
    ['endpoint', 'status'],
  ],
  [
    ['compact', '5'],
    ['compaction', '5'],
  ],
  [
    ['lease', 'k', '--once', '12'],
    ['lease', 'keep-alive', '--once', '12'],
  ],
  [
    ['put', 'k', '--', '-v'],
    ['put', 'k', '--', '-v'],
  ],
  [
    ['put', '--lease=', 'k', 'v'],
    ['put', '--lease=', 'k', 'v'],
  ],
  [
    ['put', 'a=b', '-'],
    ['put', 'a=b', '-'],
  ],
  [
    ['lease', 'grant', '-1'],
    ['lease', 'grant', '-1'],
  ],
])('translates %j', (words, args) => expect(read(...words).args).toEqual(args))

test('words after -- are not parsed', () => {
  const line = read('watch', 'foo', '--', 'sh', '-c', '--bogus')
  expect(line.afterDashes).toEqual(['sh', '-c', '--bogus'])
  expect(read('watch', 'foo').afterDashes).toBeUndefined()
})

describe('rejects', () => {
  test.each([
    [['get', 'foo', '--bogus'], 'unknown flag: --bogus'],
    [['get', 'foo', '--bogus=1'], 'unknown flag: --bogus'],
    [['get', '-v'], "unknown shorthand flag: 'v' in -v"],
    [['--prefix', 'get', 'foo'], 'unknown flag: --prefix'],
    [['put', '--lease'], 'flag needs an argument: --lease'],
    [['put', 'k', 'v', '-w'], "flag needs an argument: 'w' in -w"],
    [
      ['get', '--hex=x'],
      'invalid argument "x" for "--hex" flag: strconv.ParseBool: parsing "x": invalid syntax',
    ],
  ])('%j', (words, message) => expect(failure(...words)).toEqual({ message, code: 1 }))

  test.each(['-1s'])('a timeout of %s, with an error that names the flag', (text) => {
    const parse = createFlagParser('command-timeout', parseTimeoutMs)
    expect(() => parse(text)).toThrow(
      `invalid argument "${text}" for "--command-timeout" flag: must not be negative`,
    )
  })

  test('watch with -- but no command', () => {
    const { afterDashes } = read('watch', 'a', '--')
    expect(() => parseWatchArguments(['a'], afterDashes, {})).toThrow(
      'bad number of arguments (found separator --, but no commands)',
    )
  })

  test('an unknown or ambiguous command', () => {
    expect(failure('bogus')?.message).toMatch(/^unknown command "bogus" for "conclave"\nRun/)
    expect(failure('l', 'list')?.message).toMatch(/lease, lock/)
    expect(failure('lease', 'x')?.message).toMatch(/^unknown command "x" for "conclave lease"/)
  })
})
