/** Leases. When a lease expires, its keys are deleted. */

import type { Calls } from '../calls/calls.js'
import { ObservedCall } from '../calls/observed-calls.js'
import { checkFunction, checkTimeoutMs, toBoolean } from '../checks.js'
import type { Connection } from '../connection/connection.js'
import { describeValue } from '../describe-value.js'
import { ConclaveError, createAbortError, createError, invalidArgument } from '../errors.js'
import { toBytes, toLeaseId } from '../kv/bytes.js'
import { withToJson } from '../kv/json-form.js'
import {
  checkOptions,
  checkOptionsObject,
  checkRequestOptions,
  checkSignalAndMetadata,
  checkTtlSeconds,
} from '../kv/request-checks.js'
import { rejectUnknownNames } from '../options/known-names.js'
import { LISTENER_NAMES, SERVICE_NAMES } from '../options/names.js'
import type { RequestOptions } from '../options/request-options.js'
import { Lease as LeaseMethods } from '../wire/methods.js'
import type { Lease } from './granted-lease.js'
import { type KeepAlive, KeepAliveHub, type KeepAliveListener } from './keep-alive.js'
import { bindLease, type LeaseBinding, type LeaseBindingOptions } from './lease-binder.js'

/** Result of `lease.grant()`. `await using` revokes it at the end of the block. */
export interface GrantedLease extends Lease, AsyncDisposable {
  /** Revokes the lease. Never throws: a lease that cannot be revoked expires after its TTL. */
  [Symbol.asyncDispose](): Promise<void>
}

/** Remaining time of a lease. */
export interface TimeToLive {
  /** Remaining time in seconds. */
  readonly ttlSeconds: number
  readonly grantedTtlSeconds: number
  /** Keys attached to the lease; empty unless requested. */
  readonly keys: Uint8Array[]
}

/**
 * Grants, renews and revokes leases.
 *
 * @example
 * await using lease = await client.lease.grant(10)
 * await client.kv.put('worker/1', 'here', { lease })
 * await using alive = client.lease.keepAlive(lease, { onLost: () => stopWorking() })
 */
export class LeaseClient {
  /** @internal */
  readonly renewals: KeepAliveHub
  readonly #connection: Connection
  readonly #calls: Calls
  readonly #keyPrefix: Uint8Array | undefined

  /** @internal Created by the client. */
  constructor(
    connection: Connection,
    calls: Calls,
    hub = new KeepAliveHub(connection),
    keyPrefix?: Uint8Array,
  ) {
    this.#keyPrefix = keyPrefix
    this.#connection = connection
    this.#calls = calls
    this.renewals = hub
  }

  /**
   * @internal Returns a lease client that sends its calls through a namespace, and shares the
   *   renewal stream of this one.
   */
  withCalls(calls: Calls, keyPrefix?: Uint8Array): LeaseClient {
    return new LeaseClient(this.#connection, calls, this.renewals, keyPrefix)
  }

  /**
   * Grants a lease. It is not renewed automatically; see {@link keepAlive}.
   *
   * @param ttlSeconds integer from 1 to 9,000,000,000.
   * @param options.id lease id. Default: the server chooses one.
   * @throws {ConclaveError} `lease-exists`, `lease-ttl-too-large`, `outcome-unknown`.
   */
  async grant(
    ttlSeconds: number,
    options: RequestOptions & { readonly id?: bigint | undefined } = {},
  ): Promise<GrantedLease> {
    checkOptions(options, SERVICE_NAMES.grant, 'lease.grant()')
    checkTtlSeconds(ttlSeconds, 'The TTL')
    const request = { TTL: ttlSeconds, ID: toLeaseId(options.id ?? 0n) }
    const grantedAtMs = this.#connection.clock.now()
    const { leaseGrant } = LeaseMethods
    const response = await this.#calls.call(leaseGrant, request, 'write', options)
    if (response.error !== '') throw new ConclaveError('internal', response.error)
    const lease: Lease = withToJson({
      id: response.ID,
      ttlSeconds: response.TTL,
      grantedAtMs,
    })
    const revoke = () => this.revoke(lease).catch(() => {})
    // Not enumerable, so that a copied or printed lease has only three fields.
    return Object.defineProperty(lease, Symbol.asyncDispose, { value: revoke }) as GrantedLease
  }

  /**
   * Revokes a lease, which deletes its keys.
   *
   * @throws {ConclaveError} `lease-not-found`, `outcome-unknown`.
   */
  async revoke(lease: Lease | bigint, options: RequestOptions = {}): Promise<void> {
    const request = { ID: toLeaseId(lease) }
    await this.#calls.call(
      LeaseMethods.leaseRevoke,
      request,
      'write',
      checkRequestOptions(options, 'lease.revoke()'),
    )
  }

  /**
   * Renews a lease once, and returns its TTL in seconds.
   *
   * @throws {ConclaveError} `lease-not-found`, `deadline-exceeded` (no member has responded in
   *   time; the message and `cause` contain the reason).
   */
  async keepAliveOnce(lease: Lease | bigint, options: RequestOptions = {}): Promise<number> {
    const leaseId = toLeaseId(lease)
    checkSignalAndMetadata(checkRequestOptions(options, 'lease.keepAliveOnce()'))
    const timeoutMs = checkTimeoutMs(options.timeoutMs ?? this.#connection.timeoutMs, 'timeoutMs')
    this.#connection.assertOpen()
    const call = new ObservedCall(this.#connection.telemetry, LeaseMethods.leaseKeepAlive, 'read')
    return new Promise<number>((resolve, reject) => {
      const settle = () => {
        renewal.close()
        timer.cancel()
        options.signal?.removeEventListener('abort', onAbort)
      }
      const fail = (error: ConclaveError) => {
        settle()
        call.end(error)
        reject(error)
      }
      const onAbort = () => fail(createAbortError(options.signal?.reason))
      const timer = this.#connection.runningClock.after(timeoutMs, () =>
        fail(this.#connection.createTimeoutError()),
      )
      const renewal = this.renewals.add(leaseId, undefined, {
        onSent: (endpoint) => call.recordAttempt(endpoint),
        onRenewed: (_sentAtMs, ttlSeconds) => {
          settle()
          call.end(undefined)
          resolve(ttlSeconds)
        },
        onLost: fail,
      })
      if (options.signal?.aborted) onAbort()
      else options.signal?.addEventListener('abort', onAbort, { once: true })
    })
  }

  /**
   * Renews a lease every third of its TTL, until the returned object is closed or the lease is
   * lost. All of a client's renewals share one stream.
   *
   * If a member does not respond within a sixth of the TTL (two seconds at most), the client sends
   * the renewal to another member. The lease therefore survives two silent members, as long as a
   * third one responds. The loss of a lease does not affect the client's other leases.
   *
   * @param lease if only an id is given, the TTL is unknown until the first response. Until then,
   *   the client does not notice that the lease has expired.
   * @param listener `onLost` is called at most once, and is the last callback.
   * @throws {ConclaveError} `invalid-argument`, `closed`.
   */
  keepAlive(lease: Lease | bigint, listener: KeepAliveListener = {}): KeepAlive {
    this.#connection.assertOpen()
    checkListener(listener)
    if (typeof lease !== 'object' || lease === null)
      return this.renewals.add(toLeaseId(lease), undefined, listener)
    const id = toLeaseId(lease)
    for (const name of ['ttlSeconds', 'grantedAtMs'] as const)
      if (!Number.isFinite(lease[name]))
        throw invalidArgument(
          `The lease must be one returned by lease.grant(), or its id, not ${describeValue(lease)} whose ${name} is ${describeValue(lease[name])}.`,
        )
    return this.renewals.add(id, lease, listener, this.#keyPrefix)
  }

  /** @internal Asks the members to revoke a lease when this process ends. */
  bind(id: bigint, options: LeaseBindingOptions): LeaseBinding {
    return bindLease(this.#connection, id, options)
  }

  /**
   * Returns the remaining time of a lease.
   *
   * @param options.keys whether to return the lease's keys as well. Default false.
   * @throws {ConclaveError} `lease-not-found`.
   */
  async timeToLive(
    lease: Lease | bigint,
    options: RequestOptions & { readonly keys?: boolean | undefined } = {},
  ): Promise<TimeToLive> {
    checkOptions(options, SERVICE_NAMES.timeToLive, 'lease.timeToLive()')
    const request = { ID: toLeaseId(lease), keys: toBoolean(options.keys, 'keys') }
    const { leaseTimeToLive } = LeaseMethods
    const response = await this.#calls.call(leaseTimeToLive, request, 'read', options)
    if (response.TTL < 0) throw createError('lease-not-found')
    return withToJson({
      ttlSeconds: response.TTL,
      grantedTtlSeconds: response.grantedTTL,
      keys: response.keys.map((key) => toBytes(key, 'key')),
    })
  }

  /** Returns the ids of all leases that the responding member knows of. */
  async list(options: RequestOptions = {}): Promise<bigint[]> {
    const response = await this.#calls.call(
      LeaseMethods.leaseLeases,
      {},
      'read',
      checkRequestOptions(options, 'lease.list()'),
    )
    return withToJson(response.leases.map((lease) => lease.ID))
  }
}

/**
 * Checks that the callbacks are functions and that there are no unknown properties. An instance of
 * a class may have other properties.
 * @throws {ConclaveError} `invalid-argument`.
 */
function checkListener(listener: KeepAliveListener): void {
  checkOptionsObject(listener, 'lease.keepAlive()')
  const prototype: unknown = Object.getPrototypeOf(listener)
  const isClassInstance = prototype !== Object.prototype && prototype !== null
  // Error messages must not suggest the internal options.
  const { blockedMsMax: _limit, ignoresExpiry: _expiry, isPipeline: _pipeline, ...named } = listener
  if (!isClassInstance) rejectUnknownNames(named, LISTENER_NAMES, 'lease.keepAlive()')
  for (const name of ['onRenewed', 'onLost'] as const)
    if (listener[name] !== undefined) checkFunction(listener[name], name)
}
