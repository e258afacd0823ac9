/**
 * The commands in `test/` list their flags with `--help`. They report an invalid command line on a
 * single line and exit with code 2.
 */

import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { expect, test } from '@jest/globals'

interface CommandResult {
  readonly code: number | string | null | undefined
  readonly stdout: string
  readonly stderr: string
}

function run(program: string, argv: readonly string[]): Promise<CommandResult> {
  return new Promise((done) => {
    execFile(
      process.execPath,
      [resolve(program === 'bench' ? 'dist' : 'dist/test', program, 'main.js'), ...argv],
      { timeout: 30_000 },
      (error, stdout, stderr) => done({ code: error === null ? 0 : error.code, stdout, stderr }),
    )
  })
}

test.each([
  ['sim -- --help', 'sim/command', '--seeds N'],
  ['chaos -- --help', 'process/chaos', '--minutes N'],
  ['fuzz -- --help', 'fuzz', '--seconds N'],
  ['bench -- --help', 'bench', 'npm run bench -- go|recipes|'],
  ['bench -- go --help', 'bench', '--rounds N'],
  ['bench -- recipes --help', 'bench', '--scenarios LIST'],
])(
  'npm run %s prints the usage',
  async (line, program, text) => {
    const [, ...argv] = line.split(' ').filter((word) => word !== '--')
    const { code, stdout } = await run(program, argv)
    expect(code).toBe(0)
    expect(stdout).toContain(`npm run ${line.replace(' --help', ' ')}`)
    expect(stdout).toContain(text)
    // The text ends with exactly one line break.
    expect(stdout).toMatch(/\S\n$/)
  },
  40_000,
)

test.each([
  ['sim/command', '--what', /^Unknown option '--what'/],
  ['sim/command', '--seeds 1 --json /nope/report.json', /^--json: cannot write the report/],
  ['process/chaos', '--what', /^Unknown option '--what'/],
  ['process/chaos', '--minutes never', /^--minutes must be a number above 0/],
  ['process/chaos', '--seed x', /^--seed must be a whole number/],
  ['fuzz', '--what', /^Unknown option '--what'/],
  ['fuzz', '--seconds -1', /^Option '--seconds' argument is ambiguous/],
  ['fuzz', '--seconds=-1', /^--seconds must be a number above 0/],
  ['fuzz', '--target no', /^--target must be one of .*, not "no"/],
  ['fuzz', '--case /nope', /^--case: cannot read a case from \/nope/],
])(
  '%s %s fails with a usage error',
  async (program, line, sentence) => {
    const { code, stderr } = await run(program, line.split(' '))
    expect(stderr).toMatch(sentence)
    expect(stderr.trimEnd()).not.toContain('\n')
    expect(code).toBe(2)
  },
  40_000,
)
