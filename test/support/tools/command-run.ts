/**
 * Runs command-line tools for tests. A test can wait until a tool exits, or read its output line by
 * line.
 *
 * {@link normalizeOutput} replaces details that differ from run to run (ids, ports, durations, Raft
 * terms and indexes), so that outputs can be compared as text.
 */

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { getChildEnvironment } from '../processes/environment.js'

/** The result of a tool that has exited. */
export interface CommandResult {
  readonly stdout: string
  readonly stderr: string
  /** Exit code, or null if a signal ended the process. */
  readonly code: number | null
}

/** A command that tests run: the program and its fixed first arguments. */
export interface Tool {
  readonly program: string
  readonly first: readonly string[]
}

/** Options of a run. */
export interface RunOptions {
  /** The whole standard input; default: empty. */
  readonly stdin?: string | Uint8Array
  readonly env?: NodeJS.ProcessEnv
}

/** Maximum run time in milliseconds. A tool that runs longer is killed, and the test fails. */
const RUN_MS_MAX = 60_000

/** Runs a tool until it exits. */
export async function run(
  tool: Tool,
  args: readonly string[],
  options: RunOptions = {},
): Promise<CommandResult> {
  const running = new RunningCommand(tool, args, options.env)
  running.write(options.stdin ?? '')
  running.endInput()
  return running.ended
}

/** A tool that runs until it is stopped. */
export class RunningCommand {
  readonly ended: Promise<CommandResult>
  readonly #child: ChildProcessWithoutNullStreams
  readonly #commandLine: string
  #stdout = ''
  #stderr = ''
  readonly #waiting = new Set<() => void>()
  #hasEnded = false

  constructor(tool: Tool, args: readonly string[], env: NodeJS.ProcessEnv = {}) {
    this.#commandLine = [tool.program, ...args].join(' ')
    this.#child = spawn(tool.program, [...tool.first, ...args], {
      env: { ...getChildEnvironment(), ETCDCTL_API: '3', ...env },
    })
    this.#child.stdin.on('error', () => {})
    this.#child.stdout.setEncoding('latin1').on('data', (text: string) => {
      this.#stdout += text
      this.#wake()
    })
    this.#child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text
      this.#wake()
    })
    const last = setTimeout(() => this.#child.kill('SIGKILL'), RUN_MS_MAX)
    this.ended = new Promise((resolve, reject) => {
      this.#child.once('error', reject)
      this.#child.once('close', (code) => {
        clearTimeout(last)
        this.#hasEnded = true
        this.#wake()
        const stdout = Buffer.from(this.#stdout, 'latin1').toString('utf8')
        resolve({ stdout, stderr: withoutClientLog(this.#stderr), code })
      })
    })
  }

  /** Everything on standard output so far. */
  get stdout(): string {
    return Buffer.from(this.#stdout, 'latin1').toString('utf8')
  }

  write(input: string | Uint8Array): void {
    if (input.length > 0) this.#child.stdin.write(input)
  }

  endInput(): void {
    this.#child.stdin.end()
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  #wake(): void {
    for (const resolve of this.#waiting) resolve()
    this.#waiting.clear()
  }

  /** Waits until standard output has at least `count` lines, and returns it. */
  async waitForLines(count: number): Promise<string> {
    while (this.#stdout.split('\n').length <= count) {
      if (this.#hasEnded) {
        throw new Error(
          `'${this.#commandLine}' exited before it printed line ${count}:\n${this.#stdout}${this.#stderr}`,
        )
      }
      await new Promise<void>((resolve) => this.#waiting.add(resolve))
    }
    return this.stdout
  }
}

/** Removes the log lines that etcd's Go client writes to stderr. */
function withoutClientLog(text: string): string {
  return text
    .split('\n')
    .filter((line) => !line.startsWith('{"level":"warn"') && !/ [WI] \| pkg\/flags:/.test(line))
    .join('\n')
}

/**
 * Replaces all details that may differ even if two clusters have the same history.
 *
 * Tables become lines of cells, because column widths depend on the contents.
 */
export function normalizeOutput(text: string): string {
  return normalizeTables(text)
    .replace(/127\.0\.0\.1:\d+/g, '127.0.0.1:<port>')
    .replace(/\b[0-9a-f]{13,16}\b/g, '<id>')
    .replace(/\b\d{15,20}\b/g, '<id>')
    .replace(/"RaftTerm" : \d+/g, '"RaftTerm" : <n>')
    .replace(/"raft(_term|Term|Index|AppliedIndex)":\d+/g, '"raft$1":<n>')
    .replace(/"(Raft\w*|DBSize\w*|Hash)" : \d+/g, '"$1" : <n>')
    .replace(/"(dbSize|dbSizeInUse|hash)":\d+/g, '"$1":<n>')
    .replace(/\b\d+(\.\d+)?(ms|µs|s)\b(?!\))/g, '<took>')
    .replace(/remaining\(\d+s\)/g, 'remaining(<n>s)')
    .replace(/("TTL" : |"ttl":)[1-5]\d\b/g, '$1<n>')
    .replace(/\b(true|false), (true|false), \d+, \d+, \d+, /g, '$1, $2, <n>, <n>, <n>, ')
    .replace(/ \| (true|false) \| (true|false)( \| \d+){3} \|/g, ' | $1 | $2 | <n> | <n> | <n> |')
    .replace(
      /attached keys\(\[([^\]]*)\]\)/g,
      (_, keys: string) => `attached keys([${sortKeys(keys)}])`,
    )
}

/** etcd returns the keys of a lease in the order of a Go map, which is random. */
function sortKeys(keys: string): string {
  return keys.split(' ').sort().join(' ')
}

function normalizeTables(text: string): string {
  return text
    .split('\n')
    .filter((line) => !/^\+[-+]+\+$/.test(line))
    .map((line) =>
      /^\|.*\|$/.test(line)
        ? line
            .slice(1, -1)
            .split('|')
            .map((cell) => cell.trim())
            .join(' | ')
        : line,
    )
    .join('\n')
}
