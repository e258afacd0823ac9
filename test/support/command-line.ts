/** Parses the command lines of test programs. */

import { type ParseArgsConfig, parseArgs } from 'node:util'

/** An invalid command line. The message says how to correct it. */
export class UsageError extends Error {}

/** Flags of a program, as `parseArgs` expects them. */
export type Flags = NonNullable<ParseArgsConfig['options']>

/** Parsed values by flag. */
export type Values<F extends Flags> = ReturnType<
  typeof parseArgs<{ args: string[]; options: F; allowPositionals: false }>
>['values']

/**
 * Parses flags; positional arguments are not allowed. @throws UsageError if a flag is unknown or
 * has no value.
 */
export function parseFlags<const F extends Flags>(argv: readonly string[], flags: F): Values<F> {
  try {
    return parseArgs({ args: [...argv], options: flags, allowPositionals: false }).values
  } catch (error) {
    const sentence = (error as Error).message.split('\n')[0]!.replace(/\.$/, '')
    throw new UsageError(`${sentence}; see --help`)
  }
}

/** Parses an integer of at least `min`. @throws UsageError */
export function wholeNumber(
  flag: string,
  text: string | undefined,
  defaultValue: number,
  min = 0,
): number {
  if (text === undefined) return defaultValue
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN
  if (Number.isSafeInteger(value) && value >= min) return value
  throw new UsageError(`--${flag} must be a whole number of at least ${min}, not "${text}"`)
}

/** Parses comma-separated integers greater than 0. @throws UsageError */
export function wholeNumbers(flag: string, text: string): number[] {
  return text.split(',').map((one) => wholeNumber(flag, one, 0, 1))
}

/** Parses comma-separated names; default: all. @throws UsageError */
export function someOf<Name extends string>(
  flag: string,
  text: string | undefined,
  names: readonly Name[],
): Name[] {
  if (text === undefined) return [...names]
  return text.split(',').map((one) => {
    const name = names.find((each) => each === one)
    if (name === undefined)
      throw new UsageError(`--${flag}: "${one}" is not one of ${names.join(', ')}`)
    return name
  })
}

/** Parses a number greater than 0. @throws UsageError */
export function positiveNumber(flag: string, text: string): number {
  const value = Number(text)
  if (text !== '' && Number.isFinite(value) && value > 0) return value
  throw new UsageError(`--${flag} must be a number above 0, such as 0.5 or 10, not "${text}"`)
}

/** Prints the help text. */
export function printUsage(usage: string): void {
  process.stdout.write(usage.endsWith('\n') ? usage : `${usage}\n`)
}

/**
 * Runs a command with the flags of this process, or prints the usage for `--help`.
 *
 * @returns the exit code.
 */
export function command<const F extends Flags>(
  usage: string,
  flags: F,
  run: (values: Values<F>) => number | Promise<number>,
): Promise<number> {
  return orUsage(() => {
    const values = parseFlags(process.argv.slice(2), flags)
    if ('help' in values && values.help === true) {
      printUsage(usage)
      return 0
    }
    return run(values)
  })
}

/**
 * Runs a command and prints usage errors to stderr. @returns the exit code, 2 for a usage error.
 */
export async function orUsage(run: () => number | Promise<number>): Promise<number> {
  try {
    return await run()
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    process.stderr.write(`${error.message}\n`)
    return 2
  }
}
