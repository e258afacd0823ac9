/** Reads the options of `conclave proc` from flags in Go's style, `.goreman` and the environment. */

import { existsSync } from 'node:fs'
import { readGoBoolean } from '../../../client/options/go-values.js'
import { readGoFlags } from '../../core/flags/go-flags.js'
import { DEFAULT_CONTROL_PORT } from './control.js'
import { procError, withPath } from './proc-error.js'
import { EXIT_POLICIES, STOP_TIMEOUT_MS } from './process-manager.js'

/** The default and the description of each flag. */
export const FLAGS = {
  f: ['Procfile', 'Procfile to read'],
  env: ['.env', 'Files with variables, separated by commas'],
  basedir: ['.', 'Directory for these files and for the processes'],
  b: [5000, 'PORT of the first process; each further one gets 100 more'],
  'set-ports': [true, 'Set PORT'],
  p: [DEFAULT_CONTROL_PORT, 'Control port on 127.0.0.1; also GOREMAN_RPC_PORT'],
  'rpc-server': [true, 'Listen on the control port'],
  'any-exit': ['keep', 'When a process ends: keep the others, stop them, or restart it'],
  'exit-on-error': [false, 'Stop all processes when one fails'],
  'exit-on-stop': [true, 'Exit when no process runs'],
  t: [STOP_TIMEOUT_MS / 1000, 'Seconds until a process that does not stop is killed'],
  'wait-timeout': [30, 'Seconds until run wait fails'],
  logtime: [true, 'Print the time on each line'],
  json: [false, 'Print the log and run status as JSON'],
  long: [false, 'Print details in run status'],
} satisfies Record<string, [string | number | boolean, string]>

type Flag = keyof typeof FLAGS

/** The value of each flag, and the other arguments. */
export type ProcOptions = {
  readonly [F in Flag]: (typeof FLAGS)[F][0] extends boolean ? boolean : (typeof FLAGS)[F][0]
} & {
  readonly words: readonly string[]
  /** The flags on the command line. */
  readonly given: ReadonlySet<Flag>
}

const CONFIG_FILE = '.goreman'
const CONFIG_KEYS: Readonly<Record<string, Flag>> = {
  procfile: 'f',
  port: 'p',
  basedir: 'basedir',
  baseport: 'b',
  exit_on_error: 'exit-on-error',
}

/**
 * Reads the options. Flags override `.goreman`, which overrides the environment.
 *
 * @throws {CliError} if a flag is unknown or a value is invalid.
 */
export async function readProcOptions(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<ProcOptions> {
  const values: Record<string, unknown> = {
    ...Object.fromEntries(Object.entries(FLAGS).map(([flag, [value]]) => [flag, value])),
    p: readControlPort(env) ?? DEFAULT_CONTROL_PORT,
    ...(existsSync(CONFIG_FILE) ? await withPath(CONFIG_FILE, readConfigFile) : {}),
  }
  const words: string[] = []
  const given = new Set<Flag>()
  const isSwitch = (name: string) => typeof values[name] === 'boolean'
  for (const argument of readGoFlags(args, isSwitch)) {
    if ('name' in argument) {
      const flag = argument.name as Flag
      if (!Object.hasOwn(FLAGS, flag))
        throw procError(`flag provided but not defined: -${flag}. See 'conclave proc help'.`)
      if (argument.value === undefined) throw procError(`flag needs an argument: -${flag}`)
      values[flag] = parseValue(flag, argument.value, `-${flag}`)
      given.add(flag)
    } else if (argument.type === 'word') words.push(argument.word)
    else if (argument.type === 'help') words.unshift('help')
    else throw procError(`bad flag syntax: ${argument.word}`)
  }
  return { ...values, words, given } as unknown as ProcOptions
}

/**
 * Reads the control port from goreman's variables. Returns undefined if they are not set.
 *
 * @throws {CliError} if the port is invalid, or the address is not on loopback.
 */
export function readControlPort(env: NodeJS.ProcessEnv): number | undefined {
  const { GOREMAN_RPC_SERVER: server, GOREMAN_RPC_PORT: port } = env
  if (!server) return port ? Number(parseValue('p', port, 'GOREMAN_RPC_PORT')) : undefined
  const [, serverPort] = /^(?:127\.0\.0\.1|localhost):(\d+)$/.exec(server) ?? []
  if (serverPort === undefined)
    throw procError(`GOREMAN_RPC_SERVER must be 127.0.0.1:<port>, not '${server}'`)
  return Number(parseValue('p', serverPort, 'the port in GOREMAN_RPC_SERVER'))
}

async function readConfigFile(): Promise<Record<string, unknown>> {
  const { readYamlFile } = await import('../../core/input/yaml-file.js')
  const config = (await readYamlFile(CONFIG_FILE)) ?? new Map()
  if (!(config instanceof Map)) throw new Error("each line must be 'key: value'")
  const entries = Object.entries(CONFIG_KEYS).filter(([key]) => config.get(key))
  return Object.fromEntries(
    entries.map(([key, flag]) => [flag, parseValue(flag, String(config.get(key)), key)]),
  )
}

function parseValue(flag: Flag, text: string, source: string): string | number | boolean {
  const invalid = (expected: string) => procError(`${source} must be ${expected}, not '${text}'`)
  switch (typeof FLAGS[flag][0]) {
    case 'boolean': {
      const isOn = readGoBoolean(text.toLowerCase())
      if (isOn === undefined) throw invalid('true or false')
      return isOn
    }
    case 'number':
      if (!/^\d+$/.test(text) || Number(text) > 65_535) throw invalid('a number from 0 to 65535')
      return Number(text)
    default:
      if (flag === 'any-exit' && !EXIT_POLICIES.includes(text as never))
        throw invalid('keep, stop or restart')
      return text
  }
}
