/** Creates the kinds of flags that several commands have. */

import { Option } from 'commander'
import { GoSyntaxError, parseCount, parseDurationMs } from '../../../server/config/go-values.js'
import { createFlagParser, parseEndpoints } from './flag-values.js'

/** Upper bound on the requests or events of a run. The latency of each is kept in memory. */
export const SAMPLES_MAX = 50_000_000

/** Creates a flag for a whole number from `min` to `max`. */
export function countFlag(
  name: string,
  text: string,
  initial: number,
  min = 0,
  max = SAMPLES_MAX,
): Option {
  return valueFlag(name, 'n', text, `${initial}`, (value) => {
    const count = parseCount(value)
    if (count < min || count > max) throw new GoSyntaxError(`must be from ${min} to ${max}`)
    return count
  })
}

/** Creates a flag for a duration such as `5s`. Its value is in milliseconds. */
export function durationFlag(name: string, text: string, initial = '0s'): Option {
  return valueFlag(name, 'time', text, initial, parseLengthMs)
}

/** Parses a duration that must not be negative. */
export function parseLengthMs(text: string): number {
  const ms = parseDurationMs(text)
  if (ms < 0) throw new GoSyntaxError('must not be negative')
  return ms
}

/** Creates a flag for one of several words. The first is the default. */
export function choiceFlag(name: string, text: string, choices: readonly string[]): Option {
  return valueFlag(name, choices.join('|'), text, choices[0]!, (value) => {
    if (!choices.includes(value)) throw new GoSyntaxError(`must be one of ${choices.join(', ')}`)
    return value
  })
}

/** Creates a flag whose default appears in the help text. */
export function valueFlag(
  name: string,
  placeholder: string,
  text: string,
  initial: string,
  parse: (text: string) => unknown = String,
): Option {
  return new Option(`--${name} <${placeholder}>`, text)
    .argParser(createFlagParser(name, parse))
    .default(parse(initial), initial)
}

/** Creates a flag for a comma-separated list, which may be repeated. */
export function listFlag(name: string, placeholder: string, text: string): Option {
  const parse = createFlagParser(name, (text) => {
    const items = parseEndpoints(text)
    if (items.length === 0) throw new GoSyntaxError('must not be empty')
    return items
  })
  return new Option(`--${name} <${placeholder}>`, text).argParser(
    (text, earlier: string[] | undefined) => [...(earlier ?? []), ...parse(text)],
  )
}

/** Creates `--prefix` for the Coordinators' keys. Its value has no final slash. */
export function prefixFlag(): Option {
  return valueFlag('prefix', 'prefix', "Prefix of the Coordinators' keys", 'conclave', (text) =>
    text.replace(/(?<=.)\/+$/, ''),
  )
}

/** Creates `--timeout`. As in etcdutl, offline commands that take no lock also accept it. */
export function createLockTimeout(): Option {
  return new Option(
    '--timeout <time>',
    'Wait this long for a data directory that is in use; 0 waits forever',
  ).argParser(createFlagParser('timeout', parseDurationMs))
}
