/**
 * Writes that check for concurrent changes: create, replace and update. Each is a transaction that
 * returns the current key-value pair if the check fails.
 */

import type { Calls } from '../calls/calls.js'
import { toCount } from '../checks.js'
import { ConclaveError, createError, invalidArgument } from '../errors.js'
import type { RequestOptions } from '../options/request-options.js'
import { type Bytes, describeKey, toKey } from './bytes.js'
import { compare } from './compare.js'
import type { KeyValue } from './key-value.js'
import { op } from './operations.js'
import { pickRequestOptions } from './request-checks.js'
import type { GuardedOptions, Header, UpdateOptions } from './requests.js'
import { Txn } from './txn.js'
import type { UpdateTurn } from './update-turn.js'

/** Result of `kv.create` and `kv.replace`. */
export type GuardedResult<Existing> =
  | {
      readonly succeeded: true
      /** Revision of the put. */
      readonly revision: number
      readonly header: Header
    }
  | {
      readonly succeeded: false
      /** Current key-value pair. */
      readonly existing: Existing
      /** Revision of the store. */
      readonly revision: number
      readonly header: Header
    }

/** Result of `kv.update`. */
export interface UpdateResult<Prev = KeyValue> {
  /** False if the function returned undefined. */
  readonly changed: boolean
  /** Revision of the key's last put; 0 if the key does not exist. */
  readonly revision: number
  /** Previous key-value pair; null if the key did not exist. */
  readonly prev: Prev | null
}

const ATTEMPTS_MAX = 64

/** Puts a key if it does not exist. */
export async function createKey(
  calls: Calls,
  key: Bytes,
  value: Bytes,
  options: RequestOptions & GuardedOptions,
): Promise<GuardedResult<KeyValue>> {
  const { lease = 0n } = options
  const { succeeded, responses, revision, header } = await new Txn<[], []>(calls)
    .if(compare(key).missing())
    .then(op.put(key, value, { lease }))
    .else(op.get(key))
    .commit(pickRequestOptions(options))
  const [response] = responses
  if (succeeded) return { succeeded, revision, header }
  const existing = response.type === 'get' ? response.kvs[0] : undefined
  if (existing === undefined)
    throw new ConclaveError(
      'internal',
      `The server returned contradictory results for key ${describeKey(toKey(key))}.`,
    )
  return { succeeded, existing, revision, header }
}

/** Puts a key if its mod revision is still `modRevision`. */
export async function replaceKey(
  calls: Calls,
  key: Bytes,
  value: Bytes,
  modRevision: number,
  options: RequestOptions & GuardedOptions,
): Promise<GuardedResult<KeyValue | null>> {
  if (toCount(modRevision, 'modRevision') === 0)
    throw invalidArgument(
      'The modRevision must be at least 1, not 0. To put a key that must not exist, use create().',
    )
  const { lease } = options
  const result = await new Txn<[], []>(calls)
    .if(compare(key).modRevision('=', modRevision))
    .then(op.put(key, value, lease === undefined ? { ignoreLease: true } : { lease }))
    .else(op.get(key))
    .commit(pickRequestOptions(options))
  const { succeeded, revision, header } = result
  if (succeeded) return { succeeded, revision, header }
  return { succeeded, existing: result.responses[0].kvs[0] ?? null, revision, header }
}

/**
 * Calls `change` with the current key-value pair, and puts the result. Starts over if the key has
 * changed in the meantime.
 */
export async function updateKey(
  calls: Calls,
  turn: UpdateTurn,
  read: (options: RequestOptions) => Promise<KeyValue | null>,
  key: Bytes,
  change: (current: KeyValue | null) => Bytes | undefined | Promise<Bytes | undefined>,
  options: RequestOptions & UpdateOptions,
): Promise<UpdateResult> {
  const { attemptsMax = ATTEMPTS_MAX } = options
  let prev: KeyValue | null | undefined
  for (let conflicts = 0; ;) {
    if ((await turn.begin()) || prev === undefined)
      prev = await turn.send((timeoutMs) => read({ ...pickRequestOptions(options), timeoutMs }))
    const value = await turn.awaitCallback(change(prev))
    if (value === undefined) return { changed: false, revision: prev?.modRevision ?? 0, prev }
    const modRevision: number | undefined = prev?.modRevision
    const result = await turn.send<GuardedResult<KeyValue | null>>((timeoutMs) =>
      modRevision === undefined
        ? createKey(calls, key, value, { ...options, timeoutMs })
        : replaceKey(calls, key, value, modRevision, { ...options, timeoutMs }),
    )
    if (result.succeeded) {
      turn.recordWrite(result.revision)
      return { changed: true, revision: result.revision, prev }
    }
    prev = result.existing
    if (!turn.isFromLine(prev?.modRevision) && ++conflicts === attemptsMax)
      throw createError('conflict')
  }
}
