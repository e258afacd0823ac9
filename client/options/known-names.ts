/** Checks the names of options and events, and suggests the closest known name for a typo. */

import { describeValue } from '../describe-value.js'
import { type ConclaveError, invalidArgument } from '../errors.js'

/** Known names. A record, so that the compiler reports missing ones. */
export type Known<Name extends string> = Readonly<Record<Name, true>>

/** A name is suggested only if its edit distance from the unknown name is at most this. */
const TYPOS_MAX = 2

/**
 * Rejects unknown options, unless their value is undefined.
 *
 * @param parent the option that contains them, such as `tls`; empty for top-level options.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function rejectUnknownOptions(options: object, known: Known<string>, parent: string): void {
  const path = parent === '' ? '' : `${parent}.`
  for (const [name, value] of Object.entries(options))
    if (value !== undefined && !Object.hasOwn(known, name))
      throw unknownName(`Unknown option '${path}${name}'`, name, known, path)
}

/**
 * Rejects unknown options in a call, even if their value is undefined. Runs on every call, so it
 * allocates nothing if all names are known.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function rejectUnknownNames(options: object, known: object, call?: string): void {
  for (const name in options)
    if (!Object.hasOwn(known, name)) {
      const place = call === undefined ? '' : ` of ${call}`
      throw unknownName(`Unknown option '${name}'${place}`, name, known, '')
    }
}

/** Rejects an unknown event. @throws {ConclaveError} `invalid-argument`. */
export function rejectUnknownEvent(name: unknown, known: Known<string>): void {
  if (typeof name !== 'string')
    throw unknownName(`The event must be a string, not ${describeValue(name)}`, '', known, '')
  if (!Object.hasOwn(known, name)) throw unknownName(`Unknown event '${name}'`, name, known, '')
}

function unknownName(message: string, name: string, known: object, path: string): ConclaveError {
  const names = Object.keys(known)
  const near = findNearest(name, names)
  const advice =
    near === undefined ? `Known: ${names.join(', ')}.` : `Did you mean '${path}${near}'?`
  return invalidArgument(`${message}. ${advice}`)
}

/** Returns the closest known name; undefined if none is close. */
function findNearest(name: string, names: readonly string[]): string | undefined {
  let [nearest, shortest] = [undefined as string | undefined, TYPOS_MAX + 1]
  for (const known of names) {
    const distance = levenshteinDistance(name.toLowerCase(), known.toLowerCase())
    if (distance < shortest && distance < known.length / 2) [nearest, shortest] = [known, distance]
  }
  return nearest
}

/** Returns the edit distance between two names. */
function levenshteinDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, i) => i)
  for (let i = 1; i <= from.length; i++) {
    const next = [i]
    for (let j = 1; j <= to.length; j++) {
      const change = row[j - 1]! + (from[i - 1] === to[j - 1] ? 0 : 1)
      next.push(Math.min(change, row[j]! + 1, next[j - 1]! + 1))
    }
    row = next
  }
  return row[to.length]!
}
