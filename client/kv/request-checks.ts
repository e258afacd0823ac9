/** Checks the options of requests before anything is sent. */

import { setMaxListeners } from 'node:events'
import { checkObject, checkTimeoutMs, isObject, toBoolean } from '../checks.js'
import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import { type Known, rejectUnknownNames } from '../options/known-names.js'
import type { RequestOptions } from '../options/request-options.js'
import { REQUEST_NAMES, WAIT_NAMES } from '../options/request-options.js'

/**
 * Metadata names that gRPC allows, except reserved names (`grpc-…`) and names for binary values
 * (`…-bin`).
 */
const METADATA_NAME = /^(?!grpc-)[0-9a-z_.-]+(?<!-bin)$/i
/** Printable ASCII. */
const METADATA_VALUE = /^[ -~]*$/

/** Checks that the options are an object. @throws {ConclaveError} `invalid-argument`. */
export function checkOptionsObject(options: object, call = ''): void {
  // The name is built only on failure, since this runs on every call.
  if (!isObject(options)) checkObject(options, call ? `The options of ${call}` : 'The options')
}

/**
 * Checks that the options are an object and that all their names are known. The error suggests the
 * closest known name.
 *
 * @example
 * checkOptions({ timeout: 5 }, { timeoutMs: true }) // Did you mean 'timeoutMs'?
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkOptions(options: object, known: Known<string>, call?: string): void {
  checkOptionsObject(options, call)
  rejectUnknownNames(options, known, call)
}

/**
 * Checks the options of a call that accepts only {@link RequestOptions}, and returns them.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkRequestOptions(options: RequestOptions, call: string): RequestOptions {
  checkOptions(options, REQUEST_NAMES, call)
  return options
}

/** Returns only those options that are {@link RequestOptions}. */
export function pickRequestOptions(options: RequestOptions): RequestOptions {
  const { signal, timeoutMs, metadata, requireLeader } = options
  return { signal, timeoutMs, metadata, requireLeader }
}

/**
 * Checks the signal, the metadata and `requireLeader` of a request.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkSignalAndMetadata(options: RequestOptions): void {
  checkOptionsObject(options)
  const { signal, metadata, requireLeader } = options
  checkSignal(signal)
  if (requireLeader !== undefined) toBoolean(requireLeader, 'requireLeader')
  if (metadata !== undefined) checkMetadata(metadata)
}

/**
 * Checks a signal, and removes its listener limit. Otherwise Node would warn of a leak when many
 * calls share the signal.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkSignal(signal: AbortSignal | undefined): void {
  if (signal === undefined) return
  if (typeof signal?.aborted !== 'boolean' || typeof signal.addEventListener !== 'function')
    throw invalidArgument(`The signal must be an AbortSignal, not ${describeValue(signal)}.`)
  if (signal instanceof EventTarget) setMaxListeners(0, signal)
}

/**
 * Checks the options of a call that waits, such as `cache.ready()`. `timeoutMs` may be infinite.
 *
 * @param known names of the options.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkWait(
  options: {
    readonly signal?: AbortSignal | undefined
    readonly timeoutMs?: number | undefined
  },
  call: string,
  known: Known<string> = WAIT_NAMES,
): void {
  checkOptions(options, known, call)
  const { signal, timeoutMs = Number.POSITIVE_INFINITY } = options
  checkSignal(signal)
  checkTimeoutMs(timeoutMs, 'timeoutMs')
}

/** Longest TTL that etcd allows, in seconds. */
export const TTL_SECONDS_MAX = 9_000_000_000

/** Checks the TTL of a lease, in seconds. @throws {ConclaveError} `invalid-argument`. */
export function checkTtlSeconds(ttlSeconds: number, name: string): number {
  const isInRange = Number.isSafeInteger(ttlSeconds) && ttlSeconds >= 1
  if (isInRange && ttlSeconds <= TTL_SECONDS_MAX) return ttlSeconds
  throw invalidArgument(
    `${name} must be an integer from 1 to ${TTL_SECONDS_MAX} seconds, not ${describeValue(ttlSeconds)}.`,
  )
}

function checkMetadata(metadata: unknown): void {
  if (typeof metadata !== 'object' || metadata === null)
    throw invalidArgument(
      `The metadata must be an object of strings, not ${describeValue(metadata)}.`,
    )
  for (const [name, value] of Object.entries(metadata)) {
    if (!METADATA_NAME.test(name))
      throw invalidArgument(
        `'${name}' is not a valid metadata name: use letters, digits, '_', '-' and '.', without the prefix grpc- or the suffix -bin.`,
      )
    if (typeof value !== 'string' || !METADATA_VALUE.test(value))
      throw invalidArgument(
        `The metadata '${name}' must be a string of printable ASCII, not ${describeValue(value)}.`,
      )
  }
}
