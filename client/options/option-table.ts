/** Checks the options of a recipe's call against one table of their names and checks. */

import { checkInteger } from '../checks.js'
import { checkOptionsObject } from '../kv/request-checks.js'
import { rejectUnknownNames } from './known-names.js'

/**
 * The check for each option, which gets its value and its name. `true` stands for an option that is
 * checked where it is used, for example against another one. The compiler reports missing names.
 */
export type OptionTable<Options> = {
  readonly [Name in keyof Options & string]: true | OptionCheck<Exclude<Options[Name], undefined>>
}

/** Throws a `ConclaveError` with the code `invalid-argument`, whose message starts with `name`. */
export type OptionCheck<Value> = (value: Value, name: string) => unknown

/** A table for any type of options. */
export type AnyOptionTable = Readonly<Record<string, true | OptionCheck<never>>>

/**
 * Rejects unknown names, and checks each value that is not undefined.
 *
 * @param call names the call in the error.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkOptions(options: object, table: AnyOptionTable, call?: string): void {
  checkOptionsObject(options, call)
  rejectUnknownNames(options, table, call)
  for (const name in table) {
    const check = table[name]!
    if (check === true) continue
    const value = (options as Record<string, unknown>)[name]
    if (value !== undefined) check(value as never, name)
  }
}

/** Returns the check for an integer from `min` to `max`. */
export function integerFrom(min: number, max?: number): OptionCheck<number> {
  return (value, name) => checkInteger(value, name, min, max)
}
