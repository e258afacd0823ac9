/**
 * Reads a snapshot of a member's database and verifies it.
 *
 * A member sends its database file, followed by the file's SHA-256 digest (32 bytes). Another
 * endpoint is tried only if the first one fails before sending any data, since database files
 * differ between members.
 */

import { createHash } from 'node:crypto'
import { ObservedCall } from '../calls/observed-calls.js'
import { checkPositiveMs, checkTimeoutMs } from '../checks.js'
import type { Connection } from '../connection/connection.js'
import type { Endpoint } from '../connection/endpoint.js'
import { isEndpointFailure } from '../connection/retry.js'
import { ConclaveError, createAbortError, createError } from '../errors.js'
import { checkSignal } from '../kv/request-checks.js'
import { readResponses } from '../kv/response-stream.js'
import { leavable } from '../watch/iteration.js'
import type { SnapshotResponse } from '../wire/generated/rpc.js'
import { Maintenance } from '../wire/methods.js'
import { RpcError } from '../wire/status.js'

/** Options for reading a snapshot. */
export interface SnapshotOptions {
  /** Which of the client's endpoints to read from. Default: the endpoint in use. */
  readonly endpoint?: string | undefined
  /** Aborts the snapshot, which then fails with `cancelled`. */
  readonly signal?: AbortSignal | undefined
  /** Time limit for the whole snapshot in milliseconds. Default: none. */
  readonly timeoutMs?: number | undefined
  /** Longest time without data from the member, in milliseconds. Default 30000. */
  readonly silenceMs?: number | undefined
}

/** Part of a snapshot. */
export interface SnapshotChunk {
  /**
   * The next bytes of the snapshot. The last 32 bytes of the whole snapshot are its digest.
   */
  readonly bytes: Uint8Array
  /** Bytes received so far, including this chunk. */
  readonly receivedBytes: number
  /** Remaining bytes of the database, as reported by the member. */
  readonly remainingBytes: number
  /** Version of the storage format. Empty if the member is older than etcd 3.6. */
  readonly version: string
}

const SILENCE_MS = 30_000
const DIGEST_BYTES = 32

/**
 * Reads a snapshot chunk by chunk.
 * @throws {ConclaveError} the same codes as `MaintenanceClient.snapshot`.
 */
export function takeSnapshot(
  connection: Connection,
  options: SnapshotOptions,
): AsyncGenerator<SnapshotChunk, void, undefined> {
  return leavable(options.signal, (signal) => readCheckedChunks(connection, { ...options, signal }))
}

async function* readCheckedChunks(
  connection: Connection,
  options: SnapshotOptions,
): AsyncGenerator<SnapshotChunk, void, undefined> {
  const call = new ObservedCall(connection.telemetry, Maintenance.snapshot, 'read')
  const digest = new SnapshotDigest()
  let failed: ConclaveError | undefined
  try {
    for await (const { blob, remainingBytes, version } of readChunks(connection, options, call)) {
      digest.update(blob)
      const { bytes: receivedBytes } = digest
      yield { bytes: blob, receivedBytes, remainingBytes, version }
    }
    if (!digest.isValid()) throw createError('snapshot-damaged')
  } catch (error) {
    failed = toSnapshotError(connection, error, options.signal)
    throw failed
  } finally {
    call.end(failed)
  }
}

/**
 * Reads the snapshot from one member. If that member fails before sending any data, tries the next.
 */
async function* readChunks(
  connection: Connection,
  options: SnapshotOptions,
  call: ObservedCall,
): AsyncGenerator<SnapshotResponse, void, undefined> {
  const { silenceMs = SILENCE_MS, signal, timeoutMs } = options
  checkSignal(signal)
  checkPositiveMs(silenceMs, 'silenceMs')
  if (timeoutMs !== undefined) checkTimeoutMs(timeoutMs, 'timeoutMs')
  const endsAtMs = connection.runningClock.now() + (timeoutMs ?? Number.POSITIVE_INFINITY)
  for (let triesLeft = connection.endpoints.all.length; ; triesLeft--) {
    connection.assertOpen()
    const endpoint = chooseEndpoint(connection, options)
    const leftMs = Math.max(1, endsAtMs - connection.runningClock.now())
    call.recordAttempt(endpoint.address)
    const stream = endpoint.channel.stream(Maintenance.snapshot, {
      signal,
      ...(Number.isFinite(leftMs) && { timeoutMs: leftMs }),
    })
    let hasData = false
    try {
      for await (const piece of readResponses(
        stream,
        {},
        { clock: connection.runningClock, silenceMs },
      )) {
        if (!hasData) endpoint.recordSuccess()
        hasData = true
        yield piece
      }
      return
    } catch (error) {
      if (hasData || options.endpoint !== undefined || triesLeft <= 1) throw error
      if (!(error instanceof RpcError) || !(isEndpointFailure(error) || error.neverSent))
        throw error
      if (signal?.aborted || connection.runningClock.now() >= endsAtMs) throw error
      endpoint.recordFailure(error)
    }
  }
}

function chooseEndpoint(connection: Connection, { endpoint }: SnapshotOptions): Endpoint {
  return endpoint === undefined
    ? connection.endpoints.choose()
    : connection.endpoints.findByAddress(endpoint)
}

function toSnapshotError(
  connection: Connection,
  error: unknown,
  signal?: AbortSignal,
): ConclaveError {
  if (connection.closed) return createError('closed', { cause: error })
  if (signal?.aborted) return createAbortError(signal.reason)
  return ConclaveError.from(error)
}

/** Checks that the last 32 bytes of a snapshot are the SHA-256 digest of the bytes before them. */
class SnapshotDigest {
  readonly #hash = createHash('sha256')
  /**
   * The last bytes received, at most 32. They are hashed only when more bytes arrive; if none do,
   * they are the digest.
   */
  #tail: Uint8Array = new Uint8Array(0)
  /** Number of bytes received. */
  bytes = 0

  update(chunk: Uint8Array): void {
    this.bytes += chunk.length
    if (chunk.length >= DIGEST_BYTES) {
      this.#hash.update(this.#tail)
      this.#hash.update(chunk.subarray(0, -DIGEST_BYTES))
      this.#tail = chunk.slice(-DIGEST_BYTES)
      return
    }
    const last = Buffer.concat([this.#tail, chunk])
    const surplus = Math.max(0, last.length - DIGEST_BYTES)
    this.#hash.update(last.subarray(0, surplus))
    this.#tail = last.subarray(surplus)
  }

  /** Whether the last 32 bytes are the digest of the bytes before them. Can be called only once. */
  isValid(): boolean {
    return this.bytes > DIGEST_BYTES && this.#hash.digest().equals(this.#tail)
  }
}
