/**
 * Keeps the instances of a service, and their balancer, up to date.
 *
 * A client cache lists the keys of the service and watches them. If the cache fails, for example
 * because permissions have changed, the view keeps its instances and opens a new cache after a
 * growing delay.
 *
 * A coordinator can have several views of a service. A new one takes over what a sibling knows: the
 * vanished instances, and all others if the store does not respond.
 */

import {
  type Cache,
  type CacheChange,
  ConclaveError,
  type Keyspace,
  type KeyValue,
  type Timer,
} from '../../client/index.js'
import {
  checkInteger,
  checkNotNegative,
  checkOptionalFunction,
  checkOptions,
  TypedEvents,
  toError,
} from '../../client/internal.js'
import { getSharedCopy } from '../core/cached-values.js'
import { createPromiseError, discardPromise } from '../core/checks/promises.js'
import {
  createFailureReporter,
  type FailureReporter,
  logListenerErrors,
} from '../core/failure-reporter.js'
import type { WaitOptions } from '../core/waiting/limits.js'
import { Balancer } from './balancer.js'
import type { Instance } from './instance.js'
import { readInstanceRecord } from './instance-format.js'
import { type InstanceEvent, type KnownInstance, KnownInstances } from './known-instances.js'
import { InstanceChecks } from './presence/instance-checks.js'
import type { SharedChecks } from './presence/shared-checks.js'
import { resolveProtection } from './protection.js'
import {
  SERVICE_EVENTS,
  SERVICE_OPTIONS,
  type ServiceEvents,
  type ServiceOptions,
} from './service-options.js'

/** Upper bound on the delay before the instances are read again after a failure, in milliseconds. */
const REOPEN_DELAY_MAX_MS = 30_000
/** How long a new view waits for the store before it starts from its sibling, in milliseconds. */
const SIBLING_AFTER_MS = 1_000

/** Value of a key: an instance, why the value is invalid, or an instance that the view rejects. */
type ServiceEntry =
  | Pick<KnownInstance, 'instance' | 'lease' | 'provider'>
  | { readonly error: Error }
  | { readonly rejected: Instance }

/** The state behind a `Service`. */
export class ServiceView {
  readonly client: Keyspace
  readonly name: string
  readonly knownInstances: KnownInstances
  readonly balancer: Balancer
  readonly blockedMsMax: number
  readonly events: TypedEvents<ServiceEvents>
  /** Called when the view closes. */
  readonly closeListeners = new Set<() => void>()
  readonly checks: InstanceChecks
  readonly #prefix: string
  readonly #accepts: (instance: Instance) => boolean
  readonly #protocols: readonly string[] | undefined
  /** The instances that are `up` with another protocol, by id. */
  readonly #mismatches = new Map<string, Instance>()
  /** Events to emit when the view is up to date. */
  readonly #pendingEvents: [InstanceEvent, Instance][] = []
  readonly #failureReporter: FailureReporter
  /** Reports keys whose value is not an instance. */
  readonly #invalid: FailureReporter
  readonly #cache: Cache<ServiceEntry>
  /** Set until this view is loaded. */
  #sibling: { readonly view: ServiceView; readonly timer: Timer } | undefined
  /** Resolves when the view has started from its sibling. */
  readonly #siblingStart: Promise<void> | undefined
  #isReady = false
  #isConnected = true
  #disconnectedAtMs = 0
  #isClosed = false
  #expiryTimer: Timer | undefined

  /**
   * @param protocols if set, limits the view to instances that have one of these or none.
   * @param sibling a loaded view of the same service, with the same options.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(
    shared: SharedChecks,
    prefix: string,
    name: string,
    options: ServiceOptions,
    protocols: readonly string[] | undefined,
    sibling?: ServiceView,
  ) {
    checkOptions(options, SERVICE_OPTIONS)
    const { client } = shared
    const { instancesMax = 100_000, blockedMsMax = 60_000 } = options
    const protection = resolveProtection(options)
    checkNotNegative(blockedMsMax, 'blockedMsMax')
    checkOptionalFunction(options.accepts, 'accepts')
    checkInteger(instancesMax, 'instancesMax', 1)
    this.name = name
    this.client = client
    this.events = new TypedEvents(
      SERVICE_EVENTS,
      logListenerErrors(client, `the service '${name}'`),
    )
    this.#prefix = prefix
    this.#protocols = protocols
    const { accepts = () => true } = options
    this.#accepts = (instance) => this.#hasProtocol(instance) && accepts(instance)
    this.blockedMsMax = blockedMsMax
    this.knownInstances = new KnownInstances(protection, (event, instance) =>
      this.#pendingEvents.push([event, instance]),
    )
    const hasListener = () => this.events.has('disconnected') || this.events.has('error')
    this.#failureReporter = createFailureReporter(
      client,
      `The view of the service '${name}'`,
      hasListener,
    )
    const hasInvalidListener = () => this.events.has('invalid')
    this.#invalid = createFailureReporter(client, `An instance of '${name}'`, hasInvalidListener)
    const { clock, random } = client
    const onRefused = (instance: Instance) => this.checks.recordRefusal(instance)
    this.balancer = new Balancer({ clock, random, onRefused }, `the service '${name}'`, options)
    this.#cache = this.#openCache(instancesMax)
    this.checks = new InstanceChecks(shared, this.knownInstances, {
      name,
      onResult: () => this.#emitPendingEvents(),
      isConnected: () => this.#isConnected,
    })
    if (sibling !== undefined)
      this.#siblingStart = new Promise((resolve) => {
        const start = () => this.#startFromSibling(resolve)
        const timer = client.clock.after(sibling.connected ? SIBLING_AFTER_MS : 0, start)
        this.#sibling = { view: sibling, timer }
      })
  }

  /** Whether the instances are loaded. Stays true while the store cannot be reached. */
  get isReady(): boolean {
    return this.#isReady
  }

  /** Whether the view is loaded and receives changes. */
  get connected(): boolean {
    return this.#isReady && this.#isConnected
  }

  /** Whether any event has a listener. */
  get hasListeners(): boolean {
    return Object.keys(SERVICE_EVENTS).some((name) => this.events.has(name as keyof ServiceEvents))
  }

  /** See `Service.protocolMismatch`. */
  get protocolMismatch(): string | undefined {
    const [other] = this.balancer.size === 0 ? this.#mismatches.values() : []
    if (other === undefined) return undefined
    return `the instance '${other.id}' is up, but has the protocol '${other.protocol}'. Register it with '${this.#protocols!.join("' or '")}', or use a client for its protocol`
  }

  /** Resolves when the instances are loaded. */
  async ready({ signal, timeoutMs }: WaitOptions): Promise<void> {
    this.checkOpen()
    if (this.#isReady) return
    const loading = this.#cache.ready({
      ...(signal && { signal }),
      ...(timeoutMs && { timeoutMs }),
    })
    await (this.#sibling ? Promise.race([loading, this.#siblingStart]) : loading)
  }

  /** Closes the view. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#failureReporter.close()
    this.#sibling?.timer.cancel()
    this.#expiryTimer?.cancel()
    this.checks.close()
    this.#cache.close()
    for (const listener of this.closeListeners) listener()
  }

  /** @throws {ConclaveError} `closed`. */
  checkOpen(): void {
    if (this.#isClosed)
      throw new ConclaveError(
        'closed',
        `The view of the service '${this.name}' is closed. Create a new one.`,
      )
  }

  #openCache(keysMax: number): Cache<ServiceEntry> {
    const decode = (kv: KeyValue): ServiceEntry => this.#decodeEntry(kv)
    return this.client
      .cache(this.#prefix, { decode, keysMax })
      .reopenAfterFailures(REOPEN_DELAY_MAX_MS)
      .on('synced', () => this.#handleSync())
      .on('change', (change) => this.#handleChange(change))
      .on('disconnected', (error) => this.#handleDisconnect(error))
      .on('reconnected', () => this.#handleReconnect())
      .on('error', (error) => this.#handleError(error))
  }

  #decodeEntry(kv: KeyValue): ServiceEntry {
    try {
      const { instance, provider } = readInstanceRecord(
        this.name,
        this.#parseId(kv.keyString),
        kv.text(),
      )
      const isAccepted = this.#accepts(instance)
      if (discardPromise(isAccepted)) this.#reportPromise()
      return isAccepted ? { instance, provider, lease: kv.lease } : { rejected: instance }
    } catch (error) {
      return { error: toError(error) }
    }
  }

  /** Reports an async `accepts`. A promise is truthy, so the view accepts every instance. */
  #reportPromise(): void {
    const error = createPromiseError('accepts')
    this.#failureReporter.reportSingleFailure(error)
    this.events.emit('error', error)
  }

  #hasProtocol({ protocol }: Instance): boolean {
    return protocol === '' || (this.#protocols?.includes(protocol.toLowerCase()) ?? true)
  }

  #parseId(key: string): string {
    return key.slice(this.#prefix.length)
  }

  #handleSync(): void {
    this.#isReady = true
    const removedIds = new Set(this.knownInstances.storedIds)
    for (const [key, entry] of this.#cache.entries()) {
      removedIds.delete(this.#parseId(key))
      this.#applyEntry(key, entry)
    }
    for (const id of removedIds) this.knownInstances.remove(id, this.client.clock.now())
    this.#adoptSibling(false)
    this.#handleReconnect()
    this.#emitPendingEvents()
  }

  #adoptSibling(includesStored: boolean): void {
    if (this.#sibling === undefined) return
    const { view, timer } = this.#sibling
    this.#sibling = undefined
    timer.cancel()
    if (!view.#isClosed)
      this.knownInstances.adopt(view.knownInstances, this.#accepts, includesStored)
  }

  #startFromSibling(onReady: () => void): void {
    this.#adoptSibling(true)
    if (this.knownInstances.shown.size === 0) return
    this.#isReady = true
    this.#handleDisconnect(new ConclaveError('unavailable', 'The cluster did not respond.'))
    this.#emitPendingEvents()
    onReady()
  }

  #handleChange(change: CacheChange<ServiceEntry>): void {
    this.#applyEntry(change.keyString, change.after)
    this.#emitPendingEvents()
  }

  /** @param entry undefined if the key was deleted. */
  #applyEntry(key: string, entry: ServiceEntry | undefined): void {
    const id = this.#parseId(key)
    this.#mismatches.delete(id)
    if (entry !== undefined && 'rejected' in entry) {
      const { rejected } = entry
      if (rejected.status === 'up' && !this.#hasProtocol(rejected))
        this.#mismatches.set(id, rejected)
      this.knownInstances.withdraw(id)
    } else if (entry !== undefined && !('error' in entry))
      this.knownInstances.put(entry.instance, entry.lease, entry.provider)
    else {
      if (entry !== undefined) this.#reportInvalid(key, entry.error)
      this.knownInstances.remove(id, this.client.clock.now())
    }
  }

  #reportInvalid(key: string, error: Error): void {
    this.#invalid.reportSingleFailure(error)
    this.events.emit('invalid', { key, error })
  }

  /** Updates the balancer, then emits the events. */
  #emitPendingEvents(): void {
    this.#scheduleExpiry()
    const events = this.#pendingEvents.splice(0)
    for (const [event, instance] of events)
      if (event === 'down') this.balancer.remove(instance.id)
      else this.balancer.put(instance)
    for (const [event, instance] of events) this.events.emit(event, getSharedCopy(instance))
  }

  /** Schedules the next expiry, unless the store cannot be reached: instances are then kept. */
  #scheduleExpiry(): void {
    this.#expiryTimer?.cancel()
    const { nextExpiryMs } = this.knownInstances
    if (nextExpiryMs === undefined || !this.#isConnected || this.#isClosed) return
    const { clock } = this.client
    this.#expiryTimer = clock.after(Math.max(0, nextExpiryMs - clock.now()), () => {
      this.knownInstances.expire(clock.now())
      this.#emitPendingEvents()
    })
  }

  #handleDisconnect(error: ConclaveError): void {
    if (!this.#isConnected) return
    this.#isConnected = false
    this.checks.followConnection()
    this.#disconnectedAtMs = this.client.clock.now()
    this.#expiryTimer?.cancel()
    this.#failureReporter.reportDisconnect(error)
    this.events.emit('disconnected', error)
  }

  #handleReconnect(): void {
    if (this.#isConnected) return
    this.#isConnected = true
    this.checks.followConnection()
    this.#failureReporter.reportRecovery()
    this.#scheduleExpiry()
    this.events.emit('reconnected', { afterMs: this.client.clock.now() - this.#disconnectedAtMs })
  }

  #handleError(error: ConclaveError): void {
    if (this.#isClosed) return
    this.#failureReporter.reportFailure(error)
    this.events.emit('error', error)
    if (error.code !== 'closed') this.#handleDisconnect(error)
  }
}
