/**
 * Compares two messages field by field.
 *
 * An absent field equals the default of its type, as on the wire. In headers, only the revision is
 * compared.
 */

import { describeValue, isDefault } from './describe-value.js'

/**
 * Describes the first difference by its path and both values. Returns undefined if the messages are
 * equal.
 */
export function findDifference(got: unknown, want: unknown, path = ''): string | undefined {
  if (got === want || (isDefault(got) && isDefault(want))) return undefined
  if (got instanceof Uint8Array || want instanceof Uint8Array)
    return sameBytes(got, want) ? undefined : describeDifference(path, got, want)
  if (Array.isArray(got) || Array.isArray(want)) return compareLists(got, want, path)
  if (!isMessage(got) || !isMessage(want)) return describeDifference(path, got, want)
  return compareMessages(got, want, path)
}

type Message = Readonly<Record<string, unknown>>

function compareMessages(got: Message, want: Message, path: string): string | undefined {
  for (const field in want) {
    const found = compareField(got, want, field, path)
    if (found !== undefined) return found
  }
  for (const field in got) {
    if (field in want) continue
    const found = compareField(got, want, field, path)
    if (found !== undefined) return found
  }
  return undefined
}

function compareField(got: Message, want: Message, field: string, path: string) {
  const inside = path === '' ? field : `${path}.${field}`
  if (field !== 'header') return findDifference(got[field], want[field], inside)
  return findDifference(revisionOf(got[field]), revisionOf(want[field]), `${inside}.revision`)
}

function compareLists(got: unknown, want: unknown, path: string): string | undefined {
  const gotList = Array.isArray(got) ? got : []
  const wantList = Array.isArray(want) ? want : []
  for (let i = 0; i < Math.min(gotList.length, wantList.length); i++) {
    const found = findDifference(gotList[i], wantList[i], `${path}.${i}`)
    if (found !== undefined) return found
  }
  if (gotList.length === wantList.length) return undefined
  return describeDifference(`${path}.length`, gotList.length, wantList.length)
}

function isMessage(value: unknown): value is Message {
  return typeof value === 'object' && value !== null
}

/** Whether both are equal byte arrays. */
export function sameBytes(a: unknown, b: unknown): boolean {
  if (!(a instanceof Uint8Array) || !(b instanceof Uint8Array) || a.length !== b.length)
    return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

function revisionOf(header: unknown): unknown {
  return isMessage(header) ? header['revision'] : undefined
}

function describeDifference(path: string, got: unknown, want: unknown): string {
  return `${path || 'it'} is ${describeValue(got)}, should be ${describeValue(want)}`
}
