/** Codecs that convert values to and from bytes. */

import { types } from 'node:util'
import { recognizeCopies } from '../copies.js'
import { describeValue } from '../describe-value.js'
import { ConclaveError, createError, invalidArgument } from '../errors.js'
import { messageOf } from '../thrown-value.js'
import { type Bytes, describeKey } from './bytes.js'
import { encodeJson } from './encode-json.js'

/**
 * Converts values of one type to and from bytes. The package includes the codecs {@link bytes},
 * {@link text} and {@link json}.
 *
 * @typeParam Out type of decoded values.
 * @typeParam In type of values to encode. Differs from `Out` if a schema converts values.
 */
export interface ValueCodec<Out, In = Out> {
  /** @throws any error if the value cannot be encoded. In that case, nothing is sent. */
  encode(value: In): Bytes
  /**
   * If it is async, the decoded value is a promise, which the program must await.
   *
   * @throws any error if the bytes are not a valid value. In that case, the read fails with
   *   `invalid-value`.
   */
  decode(value: Uint8Array): Out
}

/** The part of the Standard Schema interface, version 1, that codecs use (standardschema.dev). */
export interface StandardSchema<In = unknown, Out = In> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    readonly validate: (value: unknown) => StandardResult<Out> | Promise<StandardResult<Out>>
    /** Only for type inference. */
    readonly types?: { readonly input: In; readonly output: Out } | undefined
  }
}

/** Result of a validation. */
export type StandardResult<Out> =
  | { readonly value: Out; readonly issues?: undefined }
  | { readonly issues: readonly StandardIssue[] }

/** Problem that a schema has found. */
export interface StandardIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/**
 * Error for a value that a schema has rejected. It is the `cause` of an `invalid-value` error.
 *
 * @example
 * try {
 *   await client.kv.withCodec(json<number>()).get('counter')
 * } catch (error) {
 *   if (!(error instanceof ConclaveError)) throw error
 *   if (error.cause instanceof SchemaError) console.error(error.cause.issues)
 * }
 */
export class SchemaError extends ConclaveError {
  override readonly name = 'SchemaError'
  readonly issues: readonly StandardIssue[]

  constructor(issues: readonly StandardIssue[]) {
    super('invalid-value', issues.map(describeIssue).join('; '))
    this.issues = issues
  }
}
recognizeCopies({ SchemaError })

/** Codec for raw bytes. */
export const bytes: ValueCodec<Uint8Array, Bytes> = {
  encode: (value) => value,
  decode: (value) => value,
}

const UTF_8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Codec for UTF-8 text. Reads fail if a value is not valid UTF-8. */
export const text: ValueCodec<string> = {
  encode: (value) => value,
  decode: (value) => UTF_8.decode(value),
}

/** Leads from the `decode` of a {@link json} codec to its `encode`, in all copies of the package. */
const JSON_ENCODE = Symbol.for('conclave.jsonEncode')

const encodeJsonValue = (value: unknown) => encodeJson(value)

/**
 * Codec for JSON. Does not check whether the values that it reads are of type `T`.
 *
 * A write fails with `invalid-argument` if JSON would lose a part of the value, such as a `Set`, a
 * `Map`, a promise, `NaN`, an invalid `Date`, or an instance of a class that would be stored as `{}`.
 * A valid `Date` becomes a string.
 *
 * @example
 * const limits = client.kv.withCodec(json<{ perSecond: number }>())
 * await limits.put('limits/api', { perSecond: 100 })
 */
export function json<T>(): ValueCodec<T>
/**
 * Codec for JSON that validates values when they are read, but not when they are written.
 *
 * @param schema a schema from any library that implements Standard Schema, such as zod, valibot or
 *   arktype. It must validate synchronously.
 */
export function json<In, Out>(schema: StandardSchema<In, Out>): ValueCodec<Out, In>
export function json(schema?: StandardSchema): ValueCodec<unknown> {
  const check = schema === undefined ? undefined : schemaCheck(schema)
  const decode = (value: Uint8Array) => {
    const parsed: unknown = JSON.parse(UTF_8.decode(value))
    return check === undefined ? parsed : check(parsed)
  }
  return {
    encode: encodeJsonValue,
    decode: Object.assign(decode, { [JSON_ENCODE]: encodeJsonValue }),
  }
}

/** Whether both functions of a codec are those of {@link json}. */
export function isJsonCodec(codec: ValueCodec<unknown, never>): boolean {
  return Reflect.get(codec.decode, JSON_ENCODE) === codec.encode
}

/**
 * Decodes the value of a key. If the codec returns a promise, that rejects with the same errors.
 *
 * @throws {ConclaveError} `invalid-value`.
 */
export function decodeValue<T>(
  codec: Pick<ValueCodec<T, never>, 'decode'>,
  value: Uint8Array,
  key: Uint8Array,
): T {
  if (typeof codec?.decode !== 'function')
    throw invalidArgument(`The codec must have the function decode, not ${describeValue(codec)}.`)
  try {
    const decoded = codec.decode(value)
    if (!types.isPromise(decoded)) return decoded
    const promise = decoded.catch((cause) => Promise.reject(createDecodeError(cause, key)))
    // Lists and caches also decode values that the program never awaits.
    promise.catch(() => {})
    return promise as T
  } catch (cause) {
    throw createDecodeError(cause, key)
  }
}

function createDecodeError(cause: unknown, key: Uint8Array): unknown {
  if (needsNoWrapping(cause)) return cause
  const { message } = createError('invalid-value')
  const text = `${message} (key ${describeKey(key)}: ${messageOf(cause)})`
  return new ConclaveError('invalid-value', text, { cause })
}

/**
 * Encodes a value.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function encodeValue<T>(codec: Pick<ValueCodec<unknown, T>, 'encode'>, value: T): Bytes {
  try {
    const encoded = codec.encode(value)
    if (typeof encoded === 'string' || encoded instanceof Uint8Array) return encoded
    Promise.resolve(encoded).catch(() => {})
    throw invalidArgument(
      `Could not encode the value: the codec must return a string or a Uint8Array, not ${describeValue(encoded)}.`,
    )
  } catch (cause) {
    if (needsNoWrapping(cause)) throw cause
    const reason = messageOf(cause)
    throw new ConclaveError('invalid-argument', `Could not encode the value: ${reason}`, { cause })
  }
}

/**
 * Returns a function that validates values with a schema.
 *
 * @throws {ConclaveError} `invalid-argument`: not a schema.
 */
export function schemaCheck<Out>(schema: StandardSchema<unknown, Out>): (value: unknown) => Out {
  const standard: unknown = schema?.['~standard']
  if (typeof (standard as { validate?: unknown } | undefined)?.validate !== 'function')
    throw invalidArgument(
      `The schema must implement Standard Schema ('~standard'.validate), not ${describeValue(schema)}.`,
    )
  return (value) => {
    const result = schema['~standard'].validate(value)
    if (result instanceof Promise) {
      result.catch(() => {})
      throw invalidArgument('The schema returned a promise. Use one that validates synchronously.')
    }
    if (result?.issues !== undefined) throw new SchemaError(result.issues)
    if ('value' in Object(result)) return result.value
    const message = `validate() must return { value } or { issues }, not ${describeValue(result)}.`
    throw new SchemaError([{ message }])
  }
}

/**
 * Whether to rethrow an error unchanged. A `SchemaError` is wrapped, since it does not name the
 * key.
 */
function needsNoWrapping(error: unknown): boolean {
  return error instanceof ConclaveError && !(error instanceof SchemaError)
}

function describeIssue({ message, path = [] }: StandardIssue): string {
  const keys = path.map((step) => String(typeof step === 'object' ? step.key : step))
  return keys.length === 0 ? message : `${keys.join('.')}: ${message}`
}
