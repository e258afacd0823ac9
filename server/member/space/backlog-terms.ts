/** Reads and checks what a transaction says about its backlog. */

import type { Backlog } from '../../../client/wire/backlog.js'
import { BacklogTerms, type TxnRequest } from '../../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../../client/wire/status.js'

const ENCODED_BYTES_MAX = 1_024
const KEYS_MAX = 1_000_000_000
const VERSIONS_MAX = 1_000
const VERSION_BYTES_MAX = 65_536
const PARTS_MAX = 8
const PART_BYTES_MAX = 64

/** Whether a transaction describes a backlog. Any other is an ordinary write. */
export function hasBacklog({ backlogPrefix, backlogTerms }: TxnRequest): boolean {
  return backlogPrefix.length > 0 && backlogTerms.length > 0
}

/**
 * Returns the backlog of a transaction that {@link hasBacklog}.
 *
 * @throws {RpcError} `INVALID_ARGUMENT` if the terms are malformed or out of range.
 */
export function readBacklog({ backlogPrefix: prefix, backlogTerms }: TxnRequest): Backlog {
  const terms = decodeTerms(backlogTerms)
  checkRange('keys_max', terms.keysMax, 1, KEYS_MAX)
  checkRange('versions', terms.versions, 1, VERSIONS_MAX)
  checkRange('later_versions', terms.laterVersions, 0, terms.versions)
  checkRange('version_bytes', terms.versionBytes, 0, VERSION_BYTES_MAX)
  checkRange('live_keys', terms.liveKeys, 1, terms.versions)
  checkRange('the number of parts', terms.parts.length, 0, PARTS_MAX)
  for (const part of terms.parts) checkRange('the length of a part', part.length, 1, PART_BYTES_MAX)
  return { prefix, terms }
}

/**
 * The terms are bytes in the request, which go into the log unread. As a nested message, malformed
 * terms would fail when the log entry is decoded.
 */
function decodeTerms(bytes: Uint8Array): BacklogTerms {
  checkRange('the size in bytes', bytes.length, 1, ENCODED_BYTES_MAX)
  try {
    return BacklogTerms.decode(bytes)
  } catch {
    throw createTermsError('the bytes must be an encoded BacklogTerms')
  }
}

function checkRange(name: string, value: number, min: number, max: number): void {
  if (value < min || value > max)
    throw createTermsError(`${name} must be from ${min} to ${max}, not ${value}`)
}

function createTermsError(reason: string): RpcError {
  return new RpcError(Status.INVALID_ARGUMENT, `conclave: invalid backlog_terms: ${reason}`)
}
