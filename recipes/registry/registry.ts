/**
 * Service discovery: registers instances, and finds the instances of other processes.
 *
 *     <prefix>/<service>/<id> -> the instance, on the lease of its process
 *
 * The values are compatible with etcd's naming package for Go (instance-format.ts). Go's resolver
 * finds these instances under `etcd:///<prefix>/<service>`, and this registry finds instances that
 * Go programs have registered.
 */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import { checkObject, checkOptions, type OptionTable, readProperty } from '../../client/internal.js'
import { checkName, checkSegment } from '../core/checks/names.js'
import { checkClient } from '../core/checks/values.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import {
  defaultToExit,
  RELEASE_OPTIONS,
  type ReleaseOptions,
} from '../core/session/release-options.js'
import { SessionSource } from '../core/session/source.js'
import { limitCall, WAIT_OPTIONS, type WaitOptions } from '../core/waiting/limits.js'
import { waitAtMost, waitWithCloseTimeout } from '../core/waiting/time-limit.js'
import { runWait } from '../core/waiting/wait-context.js'
import { findAddressProblem } from './address.js'
import { DRAIN_OPTIONS, type DrainOptions, waitUntilIdle } from './drain.js'
import type { Instance, NewInstance } from './instance.js'
import { RENEWAL_MS_MAX } from './presence/lease-renewal.js'
import { SharedChecks } from './presence/shared-checks.js'
import { Registration } from './registration.js'
import { Service } from './service.js'
import type { ServiceOptions } from './service-options.js'
import { ServiceView } from './service-view.js'

/** The build hides an internal parameter only if its type is one word. */
type Protocols = readonly string[]

/** Options for a {@link Registry}. */
export interface RegistryOptions extends ReleaseOptions {
  /**
   * Time to live of the lease, in seconds, after which the instances of a dead process are removed
   * at the latest. Default: 15.
   */
  readonly ttlSeconds?: number | undefined
}

const OPTIONS: OptionTable<RegistryOptions> = { ttlSeconds: true, ...RELEASE_OPTIONS }

const TTL_SECONDS = 15
/**
 * How long the cleanup after a failed registration may delay the report of the error, in
 * milliseconds.
 */
const WITHDRAW_TIMEOUT_MS = 1_000

/**
 * A registry of services under a prefix.
 *
 * With a `Coordinator`, call `app.register()` and `app.fetch()` instead.
 *
 * While the store is unreachable, clients keep the last known instances. Registrations are restored
 * once the store can be reached again.
 *
 * @example
 * const registry = new Registry(client, 'services')
 * const registration = await registry.register({
 *   name: 'orders',
 *   address: '10.0.0.7',
 *   port: 8080,
 *   protocol: 'http',
 * })
 * const orders = registry.service('orders')
 * orders.on('up', ({ id, address }) => console.log(id, 'is at', address))
 * await orders.ready()
 * await orders.using(({ address, port }) => fetch(`http://${address}:${port}/orders/7`))
 * await registration.drain()
 * await registry.close()
 */
export class Registry implements AsyncDisposable {
  readonly client: Keyspace
  readonly prefix: string
  /** @internal */
  readonly checks: SharedChecks
  readonly #sessions: SessionSource
  readonly #registrations = new Map<string, Registration>()
  readonly #views = new Set<ServiceView>()
  readonly #coordinator: CoordinatorScope | undefined
  /** The address that was checked last. The instances of a process usually share one. */
  #checkedAddress: string | undefined
  #isDraining = false
  /** The result of the option `idle` of {@link drain}. */
  #idling: Promise<unknown> | undefined
  #closing: Promise<void> | undefined

  /**
   * @param prefix must not be empty or end in `/`. The registry owns all keys under `<prefix>/`.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(
    client: Keyspace,
    prefix: string,
    options: RegistryOptions = {},
    /** @internal */ coordinator?: CoordinatorScope,
  ) {
    checkClient(client)
    checkName(prefix, 'prefix')
    checkOptions(options, OPTIONS)
    const { ttlSeconds = TTL_SECONDS } = options
    this.client = client
    this.prefix = prefix
    this.#coordinator = coordinator
    this.checks = new SharedChecks(client, prefix)
    // A registration shows that the process serves, which a blocked one does not.
    this.#sessions = new SessionSource(
      client,
      { ttlSeconds, blockedMsMax: 0, ...defaultToExit(options) },
      { renewalMsMax: RENEWAL_MS_MAX },
    )
  }

  /**
   * Registers an instance and keeps it registered until the registration is closed. Resolves when
   * it is in the store. If the call fails, the key is deleted as soon as the cluster responds.
   *
   * @throws {ConclaveError} `invalid-argument`; `already-exists`: this registry has registered the
   *   same service and id; `failed-precondition`: it is draining; `cancelled`,
   *   `deadline-exceeded`, `permission-denied`, `closed`.
   */
  async register(instance: NewInstance, options: WaitOptions = {}): Promise<Registration> {
    checkObject(instance, 'instance', "{ name: 'orders', address: '10.0.0.7', port: 8080 }")
    checkOptions(options, WAIT_OPTIONS)
    const registration = this.add(instance)
    const { key } = registration
    try {
      const info = { label: `the registration of '${key}'` }
      await runWait(
        this.client,
        info,
        limitCall(this.client, options, Number.POSITIVE_INFINITY),
        ({ signal }) => registration.start({ signal }),
      )
    } catch (error) {
      this.#forget(registration)
      // Report the first error soon, even if the cleanup takes longer.
      const closed = registration.close().catch(() => {})
      if (readProperty(error, 'timeoutReason') !== 'unavailable')
        await waitAtMost(this.client, closed, WITHDRAW_TIMEOUT_MS)
      throw error
    }
    return registration
  }

  /** @internal Creates a registration that has not started. */
  add(instance: NewInstance): Registration {
    this.#checkOpen()
    if (this.#isDraining)
      throw new ConclaveError(
        'failed-precondition',
        `The registry '${this.prefix}' is draining, and closes afterwards. Register the instance in a new one.`,
      )
    const forget = (): void => this.#forget(registration)
    const provider = this.#coordinator?.service
    const registration = new Registration(this.#sessions, this.prefix, instance, forget, provider)
    const { key } = registration
    if (this.#registrations.has(key))
      throw new ConclaveError(
        'already-exists',
        `This registry has already registered '${key}'. Await the close() of that registration first, or choose another ${this.#coordinator ? 'name' : 'id'}.`,
      )
    this.#registrations.set(key, registration)
    this.#warnIfUnreachable(registration.instance)
    return registration
  }

  /**
   * Creates a live view of a service's instances. Keep it and use it for many requests.
   *
   * @throws {ConclaveError} `invalid-argument`, `closed`.
   */
  service(
    name: string,
    options: ServiceOptions = {},
    /** @internal */ protocols?: Protocols,
  ): Service {
    this.#checkOpen()
    checkSegment(name, 'name')
    const isSibling = (one: ServiceView) => one.name === name && one.knownInstances.shown.size > 0
    const sibling = this.#coordinator && [...this.#views].find(isSibling)
    const prefix = `${this.prefix}/${name}/`
    const view = new ServiceView(this.checks, prefix, name, options, protocols, sibling)
    this.#views.add(view)
    view.closeListeners.add(() => this.#views.delete(view))
    return new Service(view)
  }

  /** Registrations that are not closed. */
  get registrations(): readonly Registration[] {
    return [...this.#registrations.values()]
  }

  /**
   * Drains all registrations at the same time, then closes the registry. Calls `idle` once, also
   * if there is no registration.
   *
   * @throws {ConclaveError} `invalid-argument`; otherwise same as {@link close}.
   */
  async drain(options: DrainOptions = {}): Promise<void> {
    checkOptions(options, DRAIN_OPTIONS)
    this.#isDraining = true
    const { idle } = options
    const shared = {
      ...options,
      ...(idle && { idle: () => (this.#idling ??= (async () => idle())()) }),
    }
    await Promise.allSettled(this.registrations.map((one) => one.drain(shared)))
    if (this.#idling === undefined) await waitUntilIdle(this.client, this.prefix, shared)
    await this.close()
  }

  /**
   * Removes all registrations from the store and closes all views. Idempotent. If the cluster does
   * not respond, the call resolves after 6 s, and the keys are deleted when their lease expires.
   *
   * @throws {ConclaveError} if the server rejects the revocation of the lease, for example with
   *   `permission-denied`.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    for (const view of this.#views) view.close()
    this.checks.close()
    const closing = Promise.allSettled(this.registrations.map((one) => one.close()))
    await waitWithCloseTimeout(this.client, closing)
    await this.#sessions.close()
  }

  #warnIfUnreachable({ name, address }: Instance): void {
    if (address === this.#checkedAddress) return
    this.#checkedAddress = address
    const problem = findAddressProblem(address)
    if (problem === undefined) return
    this.client.log?.warn(
      `Clients may be unable to reach the service '${name}': its address '${address}' ${problem}`,
    )
  }

  #forget(registration: Registration): void {
    const { key } = registration
    if (this.#registrations.get(key) === registration) this.#registrations.delete(key)
  }

  #checkOpen(): void {
    if (this.#closing !== undefined)
      throw new ConclaveError('closed', 'The registry is closed. Create a new one.')
  }
}
