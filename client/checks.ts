/**
 * Checks the plain values that callers pass to the client and the recipes. Every function throws a
 * `ConclaveError` with the code `invalid-argument`, whose message starts with `name`.
 */

import { describeValue } from './describe-value.js'
import { invalidArgument } from './errors.js'

function reject(name: string, expected: string, value: unknown, advice = ''): never {
  throw invalidArgument(`${name} must be ${expected}, not ${describeValue(value)}.${advice}`)
}

function rejectNumber(name: string, expected: string, value: unknown): never {
  const advice = typeof value === 'bigint' ? ' Convert the bigint with Number().' : ''
  reject(name, expected, value, advice)
}

/** Requires a function. */
export function checkFunction(value: unknown, name: string): void {
  if (typeof value !== 'function') reject(name, 'a function', value)
}

/** Requires a function or undefined. */
export function checkOptionalFunction(value: unknown, name: string): void {
  if (value !== undefined) checkFunction(value, name)
}

/** Requires true or false. */
export function checkBoolean(value: unknown, name: string): void {
  if (typeof value !== 'boolean') reject(name, 'true or false', value)
}

/** Requires a string. */
export function checkString(value: unknown, name: string): void {
  if (typeof value !== 'string') reject(name, 'a string', value)
}

/** Requires a string or a `Uint8Array`. */
export function checkBytes(value: unknown, name: string): void {
  if (typeof value !== 'string' && !(value instanceof Uint8Array))
    reject(name, 'a string or a Uint8Array', value)
}

/** Whether a value is an object other than an array. */
export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Requires an object other than an array. @param example shown in the error. */
export function checkObject(value: unknown, name: string, example?: string): void {
  if (!isObject(value)) reject(name, example ? `an object, such as ${example}` : 'an object', value)
}

/** Requires an array. @param example shown in the error. */
export function checkList(value: unknown, name: string, example?: string): void {
  if (!Array.isArray(value))
    reject(name, example ? `an array, such as ${example}` : 'an array', value)
}

/** Requires an integer from `min` to `max`. */
export function checkInteger(
  value: number,
  name: string,
  min: number,
  max = Number.MAX_SAFE_INTEGER,
): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`
  rejectNumber(name, `an integer ${range}`, value)
}

/** Requires a number greater than 0, or infinity. */
export function checkPositive(value: number, name: string): void {
  if (!(typeof value === 'number' && value > 0)) rejectNumber(name, 'greater than 0', value)
}

/** Requires a number of at least 0, or infinity. */
export function checkNotNegative(value: number, name: string): void {
  if (!(typeof value === 'number' && value >= 0)) rejectNumber(name, '0 or greater', value)
}

/** Requires a finite, positive number of milliseconds, and returns it. */
export function checkPositiveMs(ms: number, name: string): number {
  return Number.isFinite(ms) && ms > 0
    ? ms
    : rejectNumber(name, 'a positive number of milliseconds', ms)
}

/** Requires a positive number of milliseconds or infinity, and returns it. */
export function checkTimeoutMs(ms: number, name: string): number {
  return ms === Number.POSITIVE_INFINITY ? ms : checkPositiveMs(ms, name)
}

/** Requires a non-negative integer, such as a revision, and returns it; 0 for undefined. */
export function toCount(value: number | undefined, name: string): number {
  if (value === undefined) return 0
  if (Number.isSafeInteger(value) && value >= 0) return value
  return rejectNumber(`The ${name}`, 'a non-negative integer', value)
}

/** Requires an integer of at least 1, and returns it. */
export function toPositiveCount(value: number | undefined, name: string): number {
  return toCount(value, name) > 0 ? value! : reject(`The ${name}`, 'at least 1', value)
}

/** Requires a boolean option, and returns it; `fallback` if it is absent. */
export function toBoolean(value: boolean | undefined, name: string, fallback = false): boolean {
  const chosen = value ?? fallback
  checkBoolean(chosen, name)
  return chosen
}
