/** Parsers for the values of client flags, with etcdctl's error messages. */

import { Option } from 'commander'
import { NO_LIMIT_MS } from '../../../client/options/go-values.js'
import { GoSyntaxError, parseBool, parseDurationMs } from '../../../server/config/go-values.js'
import { CliError, ExitCode } from '../cli-error.js'

/** Calls a parser of Go's values. If the text is invalid, throws the result of `toError`. */
export function parseOrThrow<T>(
  parse: () => T,
  toError: (problem: string, cause: Error) => Error,
): T {
  try {
    return parse()
  } catch (error) {
    throw error instanceof GoSyntaxError ? toError(error.message, error) : error
  }
}

/** Wraps a parser so that its errors name the flag and the value. */
export function createFlagParser<T>(name: string, parse: (text: string) => T): (text: string) => T {
  return (text) =>
    parseOrThrow(
      () => parse(text),
      (problem, cause) => {
        const message = `invalid argument "${text}" for "--${name}" flag: ${problem}`
        return new CliError(ExitCode.ERROR, message, { cause })
      },
    )
}

/**
 * Creates a switch that keeps its value, so that `--flag=false` overrides a default or a variable.
 * Commander's own switches can only be turned on, and it takes `--no-x` for the opposite of `--x`.
 */
export function createSwitch(flag: string, description: string): Option {
  const option = new Option(flag, description)
  option.optional = true
  option.negate = false
  // Values from the command line have already been checked.
  return option.argParser(parseBool)
}

/** Parses a timeout or interval, in milliseconds. 0 means none. @throws {GoSyntaxError} */
export function parseTimeoutMs(text: string): number {
  const ms = parseDurationMs(text)
  if (ms < 0) throw new GoSyntaxError('must not be negative')
  return ms || NO_LIMIT_MS
}

/** Parses comma-separated endpoints. */
export function parseEndpoints(text: string): string[] {
  return text
    .split(',')
    .map((endpoint) => endpoint.trim())
    .filter((endpoint) => endpoint !== '')
}
