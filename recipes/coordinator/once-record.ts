/** The stored result of `once`, as JSON. */

import { ConclaveError } from '../../client/index.js'
import { messageOf } from '../../client/internal.js'

/** The run that has finished the work. */
interface Runner {
  readonly owner: string
  readonly fencingToken: number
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

/** Encodes a result. Never throws: if the value cannot be stored, the record says why. */
export function encodeResult(runner: Runner, value: unknown): string {
  const { owner, fencingToken } = runner
  if (typeof value === 'function' || typeof value === 'symbol')
    return encodeOmission(runner, `it is a ${typeof value}`)
  try {
    const text = JSON.stringify({ owner, fencingToken, value } satisfies OnceRecord)
    const bytes = Buffer.byteLength(text)
    if (bytes <= BYTES_MAX) return text
    return encodeOmission(runner, `it has ${bytes} bytes, and the limit is ${BYTES_MAX}`)
  } catch (error) {
    return encodeOmission(runner, messageOf(error))
  }
}

/** Encodes the record of work that has finished with a value that cannot be stored. */
export function encodeOmission({ owner, fencingToken }: Runner, reason: string): string {
  const omitted = reason.slice(0, REASON_LENGTH_MAX)
  return JSON.stringify({ owner, fencingToken, omitted } satisfies OnceRecord)
}

/** Returns the value in a record. @throws {ConclaveError} `invalid-value`. */
export function decodeResult(key: string, text: string): unknown {
  const record = parseRecord(text)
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
