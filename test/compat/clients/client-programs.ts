/**
 * Client programs in several languages. Each calls a server and prints what it returns.
 *
 * They are built in a temporary directory, with packages from the registries that the tools are
 * configured for.
 */

import { execFile } from 'node:child_process'
import { cp, readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

/** Time limit for one command, in milliseconds. */
const COMMAND_MS_MAX = 240_000
const OUTPUT_BYTES_MAX = 2 ** 26

/** A program and its arguments. */
export type Command = readonly [program: string, ...args: string[]]

/** A client program. */
export interface ClientProgram {
  /** Name of its directory. */
  readonly language: string
  /** Programs that must be on the PATH. */
  readonly tools: readonly string[]
  /** Whether it reads the variables LOGIN_USER, LOGIN_PASSWORD and ROOT_PASSWORD. */
  readonly canLogIn?: boolean
  /**
   * Builds the program.
   *
   * @param directory a temporary copy of the program's directory.
   * @returns the command that runs the program. The endpoint is its last argument.
   */
  build(directory: string): Promise<Command>
}

/** Runs a command to its end, and returns its standard output. @throws if it fails. */
export async function runCommand(
  [program, ...args]: Command,
  directory?: string,
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, {
    ...(directory === undefined ? {} : { cwd: directory }),
    env: { ...process.env, ...env },
    timeout: COMMAND_MS_MAX,
    maxBuffer: OUTPUT_BYTES_MAX,
  })
  return stdout
}

/** Copies a client program to `directory` and builds it there. */
export async function buildClient(program: ClientProgram, directory: string): Promise<Command> {
  await cp(join('test/compat/clients', program.language), directory, { recursive: true })
  return program.build(directory)
}

/** All client programs. */
export const clientPrograms: readonly ClientProgram[] = [
  {
    language: 'go',
    canLogIn: true,
    tools: ['go'],
    async build(directory) {
      await runCommand(['go', 'build', '-o', 'client', '.'], directory)
      return [join(directory, 'client')]
    },
  },
  {
    language: 'java',
    canLogIn: true,
    tools: ['java', 'mvn'],
    async build(directory) {
      const listClassPath = 'dependency:build-classpath'
      const output = '-Dmdep.outputFile=classpath'
      await runCommand(['mvn', '-q', '-B', 'compile', listClassPath, output], directory)
      const packages = await readFile(join(directory, 'classpath'), 'utf8')
      return ['java', '-cp', `${join(directory, 'target/classes')}:${packages}`, 'Main']
    },
  },
  {
    language: 'rust',
    tools: ['cargo', 'protoc'],
    async build(directory) {
      // Cargo has no cache of compiled packages, as Go has. `.ci/run` fills this one.
      const target = join(homedir(), '.cache/conclave/cargo')
      const env = { CARGO_TARGET_DIR: target }
      await runCommand(['cargo', 'build', '--quiet'], directory, env)
      return [join(target, 'debug/client')]
    },
  },
  {
    language: 'python',
    tools: ['python3'],
    async build(directory) {
      await runCommand(['python3', '-m', 'venv', 'packages'], directory)
      const python = join(directory, 'packages/bin/python')
      await runCommand([python, '-m', 'pip', 'install', '-q', '-r', 'requirements.txt'], directory)
      return [python, join(directory, 'main.py')]
    },
  },
  {
    language: 'node',
    canLogIn: true,
    tools: [],
    // Runs in the repository, because its package is a development dependency.
    build: async () => [process.execPath, 'test/compat/clients/node/main.mjs'],
  },
]
