/** Runs shell commands with the functions of a folder's `platform.sh`. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import type { Terminal } from '../../core/cli-context.js'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { inheritNohup } from '../../core/nohup.js'

/** Enough to copy or restore the largest database. */
const COMMAND_MS_MAX = 3_600_000
const OUTPUT_LENGTH_MAX = 16 * 2 ** 20

/**
 * Shell commands that define the functions of `$folder/platform.sh`. A kuberc would change what the
 * calls of kubectl do, such as asking before a deletion.
 */
export const LOAD_PLATFORM = `export KUBERC=off; eval "$(tr -d '\\r' <"$folder/platform.sh")"`

/** The input and output of a command. By default, it has no input. */
export interface Streams {
  readonly input?: string
  readonly inputFile?: string
  readonly outputFile?: string
  /** Shows the command's standard error only if it fails. */
  readonly isQuiet?: boolean
  /** Default: an hour. */
  readonly timeoutMs?: number
}

/** Returns the error with which a deployment fails. */
export function failure(message: string): CliError {
  return new CliError(ExitCode.ERROR, message)
}

/** Returns the command line from which a shell reads exactly these words. */
export function toCommandLine(...words: readonly string[]): string {
  return words
    .map((word) => (/^[\w./:-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`))
    .join(' ')
}

/** The shell of the machine that has the folder. */
export class Shell {
  readonly #prelude: string
  readonly #terminal: Terminal

  constructor(folder: string, terminal: Terminal) {
    this.#prelude = `folder=${toCommandLine(resolve(folder))}; ${LOAD_PLATFORM}`
    this.#terminal = terminal
  }

  /**
   * Runs a command line, and returns its standard output.
   *
   * @param action what it does, such as `stop a`.
   * @throws {CliError} if it fails.
   */
  async run(action: string, line: string, streams: Streams = {}): Promise<string> {
    const { input, inputFile, outputFile, isQuiet, timeoutMs = COMMAND_MS_MAX } = streams
    const { env, stderr } = this.#terminal
    const from = inputFile === undefined ? '' : ` <${toCommandLine(inputFile)}`
    const to = outputFile === undefined ? '' : ` >${toCommandLine(outputFile)}`
    const signal = AbortSignal.timeout(timeoutMs)
    const argv = ['sh', '-ec', `${this.#prelude}\n${line}${from}${to}`]
    const child = spawn(...inheritNohup(argv), { env, signal })
    let [output, errors] = ['', '']
    child.stdin.on('error', () => {}).end(input)
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      if (output.length < OUTPUT_LENGTH_MAX) output += text
    })
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      if (!isQuiet) stderr.write(text)
      else if (errors.length < OUTPUT_LENGTH_MAX) errors += text
    })
    const [code] = await once(child, 'close').catch(({ message }: Error) => {
      for (const stream of child.stdio) stream?.destroy()
      throw failure(
        `could not ${action}: ${signal.aborted ? `it took over ${timeoutMs / 1000} s` : message}.`,
      )
    })
    if (code === 0) return output
    stderr.write(errors)
    throw failure(`could not ${action}.`)
  }
}
