/**
 * Reads values that a program's callbacks throw. Such a value can be anything: its getters and its
 * `toString` may throw, and it may be a revoked proxy. No function here throws.
 */

import { inspect, types } from 'node:util'
import { hidePasswords } from './host/text/hide-passwords.js'

/** Returns a property of any value; undefined if it has none or reading it throws. */
export function readProperty(value: unknown, name: PropertyKey): unknown {
  try {
    return (value as Record<PropertyKey, unknown> | undefined)?.[name]
  } catch {
    return undefined
  }
}

/** Whether the value is an error, including one from another realm, such as Jest's. */
export function isError(value: unknown): value is Error {
  try {
    return types.isNativeError(value) || value instanceof Error
  } catch {
    return false
  }
}

/** Returns the message of an error, or the contents of any other value, without secrets. */
export function messageOf(thrown: unknown): string {
  return hidePasswords(readMessage(thrown))
}

/** Like {@link messageOf}, but with the secrets. */
export function readMessage(thrown: unknown): string {
  if (typeof thrown === 'string') return thrown
  const message = readProperty(thrown, 'message')
  if (typeof message === 'string') return message
  try {
    return inspect(thrown, {
      depth: 2,
      compact: true,
      breakLength: Number.POSITIVE_INFINITY,
      maxArrayLength: 10,
      maxStringLength: 200,
    })
  } catch {
    return 'a value that cannot be converted to text'
  }
}

/** Returns an error unchanged, and makes any other value the `cause` of a new error. */
export function toError(thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(readMessage(thrown), { cause: thrown })
}
