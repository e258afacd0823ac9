/** Parsers for the values of client flags, with etcdctl's error messages. */

import { Option } from 'commander'
import { GoSyntaxError, parseBool, parseDurationMs } from '../go-values.js'
import { CliError, ExitCode } from './cli-error.js'

/** Wraps a parser so that its errors name the flag and the value. */
export function createFlagParser<T>(name: string, parse: (text: string) => T): (text: string) => T {
  return (text) => {
    try {
      return parse(text)
    } catch (error) {
      if (!(error instanceof GoSyntaxError)) throw error
      const message = `invalid argument "${text}" for "--${name}" flag: ${error.message}`
      throw new CliError(ExitCode.ERROR, message)
    }
  }
}

/** Returns the environment variable of a flag, such as `ETCDCTL_DIAL_TIMEOUT`. */
export function toVariableName(option: Option): string {
  return `ETCDCTL_${option.name().replaceAll('-', '_').toUpperCase()}`
}

/**
 * Creates a switch that keeps its value, so that `--flag=false` overrides a default or a variable.
 * Commander's own switches can only be turned on, and it takes `--no-x` for the opposite of `--x`.
 */
export function createSwitch(flag: string, description: string): Option {
  const option = new Option(flag, description)
  option.optional = true
  option.negate = false
  return option.argParser((text) => {
    try {
      return parseBool(text)
    } catch (error) {
      if (!(error instanceof GoSyntaxError)) throw error
      // Values from the command line have already been checked.
      const message = `invalid value "${text}" for ${toVariableName(option)}: ${error.message}`
      throw new CliError(ExitCode.ERROR, message)
    }
  })
}

/** Parses a timeout or interval, in milliseconds. @throws {GoSyntaxError} */
export function parsePositiveDurationMs(text: string): number {
  const ms = parseDurationMs(text)
  if (ms <= 0) throw new GoSyntaxError('must be longer than 0s')
  return ms
}

/** Parses comma-separated endpoints. */
export function parseEndpoints(text: string): string[] {
  return text
    .split(',')
    .map((endpoint) => endpoint.trim())
    .filter((endpoint) => endpoint !== '')
}
