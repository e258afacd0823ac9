/** Reads transcripts, which list commands with the output of etcd 3.4.23, and compares outputs. */

import { readFileSync } from 'node:fs'

/** A command and its expected output. */
export interface Step {
  command: string
  readonly isBackground: boolean
  isUnordered: boolean
  stdin: string
  expected: string
}

/** Placeholders for values that differ between runs. */
const PATTERNS: Readonly<Record<string, string>> = {
  n: '\\d+',
  id: '[0-9a-f]{1,16}',
  sequence: '\\d{20}',
  size: '[\\d.]+ [kM]?B',
  time: '\\d{4}-\\d\\d-\\d\\dT[\\d:.]+(Z|[-+][\\d:]+)',
  version: '\\d+(\\.\\d+)+',
  any: '.+',
  lines: '[^]*',
}

/**
 * Reads a transcript in this folder.
 *
 * - `$ words` is a command, `< text` a line of its input, and `# Sentence.` a comment.
 * - `$ words &` runs until `$ wait`. `$ await-watchers N` waits until the server has N watchers.
 * - Other lines are standard output, standard error and, after a failure, `[exit N]`.
 * - `conclave$ words` replaces the command for `conclave`.
 * - `[any order]` sorts the output before it is compared.
 * - `[conclave server]` and `[conclave command]` start an output that replaces the one before it.
 *
 * @param variants which of the last two labels apply.
 */
export function readTranscript(name: string, variants: readonly string[]): Step[] {
  const text = readFileSync(`test/compat/tutorials/${name}`, 'utf8').replace(/^# .*\.\n/gm, '')
  return text
    .split(/^\$ /m)
    .slice(1)
    .map((block) => parseStep(block, variants))
}

function parseStep(block: string, variants: readonly string[]): Step {
  const [first = '', ...lines] = block.split('\n').slice(0, -1)
  const command = first.replace(/ &$/, '')
  const step = {
    command,
    isBackground: command !== first,
    isUnordered: false,
    stdin: '',
    expected: '',
  }
  let applies = true
  for (const line of lines) {
    if (/^<( |$)/.test(line)) step.stdin += `${line.slice(2)}\n`
    else if (line.startsWith('conclave$ ')) {
      if (variants.includes('conclave command')) step.command = line.replace('conclave$ ', '')
    } else if (line === '[any order]') step.isUnordered = true
    else if (line.startsWith('[conclave ')) {
      applies = variants.includes(line.slice(1, -1))
      if (applies) step.expected = ''
    } else if (applies) step.expected += `${line}\n`
  }
  return step
}

/** Splits a command at spaces outside quotes. */
export function splitCommand(command: string): string[] {
  return [...command.matchAll(/"([^"]*)"|'([^']*)'|\S+/g)].map(
    (word) => word[1] ?? word[2] ?? word[0],
  )
}

/** Whether a whole output equals the expected one, apart from placeholders. */
export function matchesOutput(output: string, expected: string): boolean {
  const source = expected
    .replace(/[$()*+.?[\\\]^{|}]/g, '\\$&')
    .replace(/<(\w+)>/g, (text, name) => PATTERNS[name] ?? text)
  return new RegExp(`^${source}$`).test(output)
}

/** Removes log lines, HTTP headers, and the borders and padding of tables. Ends the last line. */
export function cleanOutput(output: string): string {
  return output
    .replace(/^(HTTP\/1\.1 .*)\r\n(.+\r\n)*\r\n/, '$1\n')
    .replace(/^(\{"level":.*|[\d-]+ [\d:.]+ I \| .*|\+[-+]+)\n/gm, '')
    .replace(/^\|.*/gm, (row) => row.replace(/ +/g, ' '))
    .replace(/[^\n]$/, '$&\n')
}
