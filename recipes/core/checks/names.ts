/** Validates names, ids and other strings that callers pass in. */

import { checkString, invalidArgument } from '../../../client/internal.js'

/**
 * Checks the name of a recipe object, whose keys are `<name>/…`.
 *
 * @param label subject of the error message.
 * @throws {ConclaveError} `invalid-argument`: the name is not a string, is empty, or ends in `/`.
 */
export function checkName(name: string, label = 'A name'): void {
  checkNotEmpty(name, label)
  if (name.endsWith('/')) throw invalidArgument(`${label} must not end in '/': '${name}'.`)
}

/**
 * Checks a string that becomes one segment of a key.
 *
 * @param label subject of the error message.
 * @throws {ConclaveError} `invalid-argument`: the segment is not a string, is empty, or contains
 *   `/`.
 */
export function checkSegment(segment: string, label: string): void {
  checkNotEmpty(segment, label)
  if (segment.includes('/')) throw invalidArgument(`${label} must not contain '/': '${segment}'.`)
}

/** Checks that a value is a non-empty string. @throws {ConclaveError} `invalid-argument`. */
export function checkNotEmpty(text: string, label: string): void {
  checkString(text, label)
  if (text === '') throw invalidArgument(`${label} must not be empty.`)
}
