/**
 * Fuzzes all parsers of user input: flags, command lines, transactions, values.
 *
 * A parser must return a result or throw its own error type; other errors would reach the user as a
 * stack trace.
 */

import { Command, CommanderError } from 'commander'
import { CliError } from '../../cli/core/cli-error.js'
import { createClient } from '../../cli/core/connection/create-client.js'
import { readCommandLine } from '../../cli/core/flags/command-line.js'
import { createFlagParser, parseEndpoints } from '../../cli/core/flags/flag-values.js'
import { addGlobalOptions, type GlobalOptions } from '../../cli/core/flags/global-options.js'
import { splitWords } from '../../cli/core/input/split-words.js'
import { addClientCommands } from '../../cli/etcd/commands/client-commands.js'
import { parseKeyRange } from '../../cli/etcd/commands/key-range.js'
import { parseWatchArguments, toWatchRange } from '../../cli/etcd/commands/parse-watch-arguments.js'
import { parseCompare } from '../../cli/etcd/commands/txn-compare.js'
import { SERVER_FLAGS } from '../../cli/members/server/server-flags.js'
import { parseServerCommand } from '../../cli/members/server/server-options.js'
import { encodeBytes } from '../../client/wire/codec.js'
import { Compare } from '../../client/wire/generated/rpc.js'
import { ConfigError, resolveConfig } from '../../server/config/config.js'
import {
  formatDuration,
  GoSyntaxError,
  parseBool,
  parseCount,
  parseDurationMs,
  parseInt64,
  quote,
  unquote,
} from '../../server/config/go-values.js'
import { parseInitialCluster } from '../../server/config/initial-cluster.js'
import type { SeededRandom } from '../support/random.js'
import { defineTarget } from './target.js'

type CliCase = {
  readonly reader: string
  readonly words: readonly string[]
}

/** A parser, and the types of errors with which it may reject its input. */
interface Reader {
  readonly read: (words: readonly string[]) => unknown
  readonly rejections: readonly (new (...parts: never[]) => Error)[]
}

const READERS: Readonly<Record<string, Reader>> = {
  server: {
    read: (words) => {
      const { options } = parseServerCommand(words, parseEnvironment(words, 'ETCD_'))
      resolveConfig(options)
    },
    rejections: [ConfigError],
  },
  initialCluster: {
    read: ([text = '']) => parseInitialCluster(text),
    rejections: [ConfigError],
  },
  commandLine: { read: readLine, rejections: [CliError, CommanderError] },
  compare: {
    read: ([line = '']) => encodeBytes(Compare, parseCompare(line)),
    rejections: [CliError],
  },
  words: { read: ([line = '']) => splitWords(line), rejections: [CliError] },
  range: {
    read: ([prefix, fromKey, ...words]) =>
      parseKeyRange(words, { prefix: prefix === 'true', fromKey: fromKey === 'true' }),
    rejections: [CliError],
  },
  watch: {
    read: (words) =>
      toWatchRange(
        parseWatchArguments(words, undefined, parseEnvironment(words, 'ETCDCTL_')),
        false,
      ),
    rejections: [CliError],
  },
  values: { read: readValues, rejections: [GoSyntaxError] },
  endpoints: { read: connectTo, rejections: [CliError] },
}

/** Fuzzes the parsers of user input. */
export const cliTarget = defineTarget<CliCase>({
  name: 'cli',
  about:
    'command lines, flags, transactions and values: parsed, or rejected with the right type of error',

  draw(random, known) {
    const reader = random.pick(Object.keys(READERS))
    const related = known.filter((each) => each.reader === reader)
    const old = related.length > 0 && random.chance(0.2) ? random.pick(related).words : undefined
    const words =
      old ?? Array.from({ length: random.between(1, 6) }, () => drawWord(random, reader))
    return {
      reader,
      words: words.map((word) => (random.chance(0.15) ? mutateWord(random, word) : word)),
    }
  },

  run({ reader: name, words }) {
    const reader = READERS[name]
    if (reader === undefined) throw new Error(`No parser is named ${name}`)
    try {
      reader.read(words)
    } catch (error) {
      if (reader.rejections.some((kind) => error instanceof kind)) return
      const thrown = error instanceof Error ? `${error.name}: ${error.message}` : String(error)
      throw new Error(`${name} ${JSON.stringify(words)} threw ${thrown}`, { cause: error })
    }
  },
})

function readLine(words: readonly string[]): unknown {
  const program = new Command('conclave')
    .exitOverride()
    .configureOutput({ writeOut: () => {}, writeErr: () => {} })
  addClientCommands(program, () => async () => {})
  addGlobalOptions(program)
  const { args } = readCommandLine(program, words)
  return program.parse(args, { from: 'user' })
}

function readValues([text = '']: readonly string[]): void {
  for (const parse of [parseInt64, parseCount, parseBool, parseDurationMs])
    try {
      createFlagParser('f', parse as (text: string) => unknown)(text)
    } catch (error) {
      if (!(error instanceof CliError)) throw error
    }
  const bytes = unquote(quote(text))
  if (bytes === undefined || Buffer.from(bytes).toString() !== Buffer.from(text).toString())
    throw new Error('unquote does not reverse quote')
  unquote(text)
  formatDuration(text.length * 1.5)
  parseInt64(text, 16)
}

function connectTo([list = '']: readonly string[]): void {
  const options = { endpoints: parseEndpoints(list), commandTimeout: 1, dialTimeout: 1 }
  createClient(options as unknown as GlobalOptions).close()
}

/** Converts words such as `NAME=value` to an environment. */
function parseEnvironment(words: readonly string[], prefix: string): Record<string, string> {
  const pairs = words.filter((word) => word.startsWith(prefix)).map((word) => word.split('='))
  return Object.fromEntries(pairs.map(([name = '', ...value]) => [name, value.join('=')]))
}

const NUMBERS = ['0', '1', '-1', '+7', '9007199254740993', '99999999999999999999', '1e3', '0x10']
const URLS = [
  ...['http://127.0.0.1:1', 'http://[::1]:2', 'http://:3', 'https://a:1', 'unix:///x', 'a:b:c'],
  ...['http://a:99999', 'http://a:1/x', 'http://a', '://', 'http://%zz:1', '127.0.0.1:2379'],
]
/** Names of members that every JavaScript object has. */
const OBJECT_MEMBER_NAMES = ['constructor', '__proto__', 'toString', 'hasOwnProperty']
const ODD_TEXTS = [
  '',
  ' ',
  '\0',
  '\n',
  '"',
  "'",
  '`',
  '\\',
  '=',
  ',',
  '--',
  '-',
  '😀',
  '\ud800',
  'µs',
]
const COMMANDS = [
  ...['put', 'get', 'del', 'txn', 'watch', 'lease', 'grant', 'keep-alive', 'endpoint', 'status'],
  ...['member', 'list', 'lock', 'elect', 'compaction', 'alarm', 'help', 'e', 'l', 'version'],
]
const FLAGS = [
  ...['--prefix', '--rev', '--lease', '-w', '-w=json', '--hex', '--hex=no', '--endpoints', '-h'],
  ...['--limit', '--order', '--sort-by', '--from-key', '--ttl', '--keys', '--cluster', '--bad'],
]
const LITERALS = [
  ...['"k"', '"\\x41"', '"\\u00e9"', '"\\U0001F600"', '"\\Uffffffff"', '"\\ud800"', '"\\777"'],
  ...['`k`', '"a\\"b"', '"\\q"', '""', '"', '"\\U00110000"'],
]
const TARGETS = ['mod', 'm', 'c', 'create', 'ver', 'val', 'value', 'lease', ...OBJECT_MEMBER_NAMES]

/** Generates a word that the parser may accept. */
function drawWord(random: SeededRandom, reader: string): string {
  const url = () => random.pick(URLS)
  const value = () =>
    random.pick([...NUMBERS, ...URLS, ...OBJECT_MEMBER_NAMES, ...ODD_TEXTS, 'true', '10m', 'new'])
  switch (reader) {
    case 'server': {
      const flag = random.pick([
        ...Object.keys(SERVER_FLAGS),
        'client-cert-auth',
        ...OBJECT_MEMBER_NAMES,
      ])
      if (random.chance(0.1)) return `ETCD_${flag.toUpperCase().replaceAll('-', '_')}=${value()}`
      if (flag === 'initial-cluster')
        return `--${flag}=${random.pick(['a', '', ...OBJECT_MEMBER_NAMES])}=${url()}`
      return random.chance(0.7) ? `--${flag}=${value()}` : `--${flag}`
    }
    case 'initialCluster':
      return Array.from(
        { length: 3 },
        () => `${random.pick(['a', ...OBJECT_MEMBER_NAMES])}=${url()}`,
      ).join()
    case 'compare': {
      const operator = random.pick(['=', '!=', '<', '>', '==', ...OBJECT_MEMBER_NAMES])
      const [key, literal] = [random.pick(LITERALS), random.pick([...LITERALS, '"12"', '"1f"'])]
      return `${random.pick(TARGETS)}(${key}) ${operator} ${literal}`
    }
    case 'commandLine':
      return random.pick([...COMMANDS, ...COMMANDS, ...FLAGS, value()])
    case 'words':
      return Array.from({ length: 4 }, () => random.pick([...LITERALS, ...ODD_TEXTS, 'a'])).join(
        ' ',
      )
    case 'values':
      return random.pick([
        ...LITERALS,
        value(),
        `${random.pick(NUMBERS)}${random.pick(['s', 'ms', 'µs', ''])}`,
      ])
    case 'endpoints':
      return Array.from({ length: random.between(1, 3) }, url).join()
    default:
      return value()
  }
}

function mutateWord(random: SeededRandom, word: string): string {
  const at = random.between(0, word.length)
  const odd = random.pick([...ODD_TEXTS, String.fromCharCode(random.between(0, 0xffff))])
  return random.chance(0.5) ? word.slice(0, at) + odd + word.slice(at) : word.slice(at)
}
