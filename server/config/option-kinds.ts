/** The rows of the table in `options.ts`: what a row can declare, and one function for each type. */

import { formatDuration, quoteForMessage } from './go-values.js'

/** Type of a flag's value, or a list of the accepted values. */
export type FlagKind =
  'text' | 'bool' | 'int' | 'uint' | 'duration' | 'list' | 'urls' | readonly string[]

/** Type of the value that a program passes. */
export type OptionType =
  | 'boolean'
  | 'number'
  | 'string'
  | 'stringOrNumber'
  | 'strings'
  | 'urls'
  | 'initialCluster'
  | 'function'
  | 'logger'
  | 'network'

/** A server option with values of type `Value`. */
export interface Option<Value = unknown> {
  readonly type: OptionType
  readonly default: Value
  /** Lowest value of a whole number. A number without it is a duration. */
  readonly min?: number
  /** Highest value of a whole number. */
  readonly max?: number
  /** The default is also a limit, which bounds pauses and memory. Larger values are lowered. */
  readonly isCapped?: true
  /** Replaces a value before it is checked. Undefined means the default. */
  normalize?(value: Value): Value | undefined
  /** Returns what is wrong with a value, as a text that follows the name: `must be …, not …`. */
  check?(value: Value): string | undefined

  /** How the flag is parsed. Absent if the option has no flag. */
  readonly kind?: FlagKind
  /** Feature gate that sets the option, in place of a flag. */
  readonly gate?: string
  /** Key in a section of the configuration file, besides the key that is named like the flag. */
  readonly fileKey?: string
  /** For the flag, 0, an empty text or an empty list means the default, as in etcd. */
  readonly emptyIsDefault?: true
  /** An invalid value of the flag causes a warning and means the default, as in etcd. */
  readonly invalidIsDefault?: true
  /** Converts the parsed value of the flag. Undefined means the default. */
  fromFlag?(value: never): Value | undefined

  /** Text for `--help`, without the default. */
  readonly help?: string
  /** Stands for the value in `--help`. */
  readonly placeholder?: string
  /** The default as `--help` shows it. Empty: not shown. */
  readonly defaultText?: string
  /** The value is never logged, and quotation marks around it are part of it. */
  readonly isSecret?: true
  /** Returns what the start log shows in place of the value. */
  toLog?(value: Value): unknown
}

type Details<Value> = Partial<Option<NoInfer<Value>>>

/** The values of a table's options, with their doc comments. */
export type OptionValues<Table> = {
  readonly [Name in keyof Table]: Table[Name] extends { default: infer Value } ? Value : never
}

/** Declares a switch. */
export function bool(value: boolean, help: string, details?: Details<boolean>): Option<boolean> {
  const shown = { help, placeholder: 'bool', defaultText: `${value}` }
  return { type: 'boolean', kind: 'bool', default: value, ...shown, ...details }
}

/** Declares a whole number, by default of 0 or more. */
export function integer(value: number, help: string, details?: Details<number>): Option<number> {
  const shown = { help, placeholder: 'n', defaultText: `${value}` }
  return { type: 'number', kind: 'uint', default: value, min: 0, ...shown, ...details }
}

/** Declares 0 or more milliseconds. The flag takes one of Go's durations. */
export function duration(ms: number, help: string, details?: Details<number>): Option<number> {
  const shown = {
    help,
    placeholder: 'duration',
    defaultText: formatDuration(ms).replace('m0s', 'm'),
  }
  return { type: 'number', kind: 'duration', default: ms, ...shown, ...details }
}

/** Declares a text. */
export function text<Value extends string | number = string>(
  value: NoInfer<Value>,
  help: string,
  details?: Details<Value>,
): Option<Value> {
  const shown = { help, placeholder: 'name', defaultText: value === '' ? '' : `'${value}'` }
  return { type: 'string', kind: 'text', default: value, ...shown, ...details }
}

/** Declares the path of a file or directory, which is empty by default. */
export function path(help: string, details?: Details<string>): Option<string> {
  return text('', help, { placeholder: 'path', ...details })
}

/** Declares one of several words. The first one is the default. */
export function choice<const Value extends string>(
  values: readonly [Value, ...Value[]],
  help: string,
  details?: Details<Value>,
): Option<Value> {
  const check = (value: Value) =>
    values.includes(value)
      ? undefined
      : `must be ${values.join(' or ')}, not ${quoteForMessage(value)}`
  return text<Value>(values[0], help, {
    kind: values,
    placeholder: values.join('|'),
    check,
    ...details,
  })
}

/** Declares a list of texts. The flag separates them with commas. */
export function list(
  value: readonly string[],
  help: string,
  details?: Details<readonly string[]>,
): Option<readonly string[]> {
  const shown = { help, placeholder: 'names', defaultText: value.length > 0 ? `'${value}'` : '' }
  return { type: 'strings', kind: 'list', default: value, ...shown, ...details }
}

/** Declares a list of URLs. If the name begins with `listen`, their hosts must be IP addresses. */
export function urls(
  value: readonly string[],
  help: string,
  details?: Details<readonly string[]>,
): Option<readonly string[]> {
  const shown = { help, placeholder: 'urls', defaultText: value.join() }
  return { type: 'urls', kind: 'urls', default: value, ...shown, ...details }
}

/** Declares an option that a feature gate turns on. */
export function gate(name: string, help: string): Option<boolean> {
  return { type: 'boolean', default: false, gate: name, help }
}

/** Returns what is wrong with a value, as a text that follows the option's name. */
export function findProblem({ type, min, max, check }: Option, value: unknown): string | undefined {
  if (type !== 'number' || typeof value !== 'number') return check?.(value)
  if (min === undefined) {
    const isDuration = Number.isFinite(value) && value >= 0
    return (
      check?.(value) ?? (isDuration ? undefined : `must be 0 or more milliseconds, not ${value}`)
    )
  }
  if (max !== undefined && (value < min || value > max))
    return `must be between ${min} and ${max}, not ${value}`
  if (Number.isSafeInteger(value) && value >= min) return check?.(value)
  const bound = min === 1 ? ' above 0' : Number.isFinite(min) ? ` of ${min} or more` : ''
  return `must be a whole number${bound}, not ${value}`
}
