/** The v3 calls on which the v2 operations are built. A member and a client both provide them. */

import { ConclaveError } from '../../client/errors.js'
import type { Clock } from '../../client/host/clock.js'
import type { Init } from '../../client/wire/codec.js'
import { findEtcdErrorName } from '../../client/wire/etcd-errors.js'
import type { Method } from '../../client/wire/method.js'
import { RpcError } from '../../client/wire/status.js'

/** The keys from `key` up to, but not including, `rangeEnd`. */
export interface KeyInterval {
  readonly key: Uint8Array
  readonly rangeEnd: Uint8Array
}

/** A put or a deletion of a key. */
export interface KeyChange {
  readonly key: Uint8Array
  readonly modRevision: number
}

/** A v3 store, with the permissions of one caller. */
export interface V3Store {
  readonly clock: Clock
  /** Calls a method of the KV or Lease service. */
  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
  ): Promise<Response>
  /** Yields the changes from a revision on, in order. @throws if they have been compacted. */
  watch(keys: KeyInterval, startRevision: number): AsyncIterable<KeyChange>
}

/** Returns the name of the etcd error with which a call has failed, if there is one. */
export function findFailureName(error: unknown): ReturnType<typeof findEtcdErrorName> {
  if (error instanceof RpcError) return findEtcdErrorName(error.details)
  return error instanceof ConclaveError ? findEtcdErrorName(error.etcd?.text ?? '') : undefined
}
