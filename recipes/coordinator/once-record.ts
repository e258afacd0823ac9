/** The stored result of `once`, as JSON. */

import { createHash } from 'node:crypto'
import { ConclaveError } from '../../client/index.js'
import { encodeJson, messageOf } from '../../client/internal.js'

/** The run that has finished the work. */
export interface Runner {
  readonly owner: string
  readonly fencingToken: number
  /** Of the option `input`, if the call has one. Versions before 0.8 ignore it. */
  readonly inputDigest?: string | undefined
}

interface OnceRecord extends Runner {
  /** Absent if the work returned undefined. */
  readonly value?: unknown
  /** Why the value could not be stored. */
  readonly omitted?: string
}

/** Upper bound on the size of a record, in bytes. etcd accepts requests of up to 1.5 MiB. */
const BYTES_MAX = 1024 * 1024
const REASON_LENGTH_MAX = 300

/**
 * Returns the digest of a JSON value, whatever the order of its fields. Undefined for undefined.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function digestInput(input: unknown): string | undefined {
  if (input === undefined) return undefined
  let text: string
  try {
    text = JSON.stringify(JSON.parse(encodeJson(input, 'input'), sortFields))
  } catch (error) {
    if (error instanceof ConclaveError) throw error
    throw new ConclaveError('invalid-argument', `input must be a JSON value: ${messageOf(error)}`)
  }
  return createHash('sha256').update(text).digest('base64url')
}

function sortFields(_name: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** Encodes a result. Never throws: if the value cannot be stored, the record says why. */
export function encodeResult(runner: Runner, value: unknown): string {
  if (typeof value === 'function' || typeof value === 'symbol')
    return encodeOmission(runner, `it is a ${typeof value}`)
  try {
    const text = JSON.stringify({ ...runner, value } satisfies OnceRecord)
    const bytes = Buffer.byteLength(text)
    if (bytes <= BYTES_MAX) return text
    return encodeOmission(runner, `it has ${bytes} bytes, and the limit is ${BYTES_MAX}`)
  } catch (error) {
    return encodeOmission(runner, messageOf(error))
  }
}

/** Encodes the record of work that has finished with a value that cannot be stored. */
export function encodeOmission(runner: Runner, reason: string): string {
  const omitted = reason.slice(0, REASON_LENGTH_MAX)
  return JSON.stringify({ ...runner, omitted } satisfies OnceRecord)
}

/**
 * Returns the value in a record.
 *
 * @throws {ConclaveError} `failed-precondition`: both have an input, and they differ; `invalid-value`.
 */
export function decodeResult(key: string, text: string, inputDigest?: string): unknown {
  const record = parseRecord(text)
  if (inputDigest && record?.inputDigest && record.inputDigest !== inputDigest)
    throw new ConclaveError(
      'failed-precondition',
      `The work for '${key}' has already run with another input. Pass the same input, or use a new name.`,
    )
  if (record !== undefined && record.omitted === undefined) return record.value
  const problem = record
    ? `The work for '${key}' has finished, but its result could not be stored (${record.omitted}). Return a small JSON value, or nothing.`
    : `The key '${key}' does not contain a result of once().`
  throw new ConclaveError(
    'invalid-value',
    `${problem} Put {} into that key to go on without a result, or delete it to run the work again.`,
  )
}

function parseRecord(text: string): Partial<OnceRecord> | undefined {
  try {
    const parsed: unknown = JSON.parse(text)
    return typeof parsed === 'object' && parsed !== null ? parsed : undefined
  } catch {
    return undefined
  }
}
