/** A live view of a service's instances, from which an instance is picked for each request. */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import {
  checkBoolean,
  checkFunction,
  checkOptions,
  type Listener,
  toError,
} from '../../client/internal.js'
import { getSharedCopy } from '../core/cached-values.js'
import { checkNotEmpty } from '../core/checks/names.js'
import { checkInternalCall } from '../core/checks/values.js'
import { WAIT_OPTIONS, type WaitOptions, withClientTimeout } from '../core/waiting/limits.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import { PICK_OPTIONS, type PickOptions } from './balancer.js'
import { hasSameAddress, type Instance } from './instance.js'
import { CANCELLATION, isTimeout, type PickedInstance } from './picked.js'
import type { Preferences } from './preferences.js'
import type { ServiceEvents } from './service-options.js'
import { ServiceView } from './service-view.js'

const USING_OPTIONS = { ...PICK_OPTIONS, ...WAIT_OPTIONS } as const

/** Closes a view that the program dropped without `close()`, once nothing can observe it. */
const droppedViews = new FinalizationRegistry<WeakRef<ServiceView>>((reference) => {
  const view = reference.deref()
  if (view?.hasListeners === false) view.close()
})

/**
 * A live view of a service's instances, created by `Registry.service`. A view without listeners
 * closes by itself when it is garbage collected.
 *
 * With a `Coordinator`, call `app.instances()` instead.
 */
export class Service implements AsyncDisposable {
  readonly client: Keyspace
  readonly name: string
  /** @internal The option `discovery.prefer` of the view's coordinator. */
  prefer: Preferences | undefined
  readonly #view: ServiceView

  /** @internal Use `Registry.service`. */
  constructor(view: ServiceView) {
    checkInternalCall(view instanceof ServiceView, 'Service', 'registry.service()')
    this.client = view.client
    this.name = view.name
    this.#view = view
    droppedViews.register(this, new WeakRef(view))
  }

  /** Whether the instances are loaded. Stays true while the store cannot be reached. */
  get isReady(): boolean {
    return this.#view.isReady
  }

  /** Whether the view is loaded and receives changes. */
  get connected(): boolean {
    return this.#view.connected
  }

  /** Whether instances get requests although they are in doubt. See `protectThreshold`. */
  get protecting(): boolean {
    return this.#view.knownInstances.isProtecting
  }

  /**
   * Resolves when the instances are loaded. If the call fails, the view keeps trying to load them.
   *
   * @throws {ConclaveError} `deadline-exceeded`, `cancelled`, `permission-denied`, `closed`, ….
   */
  async ready(options: WaitOptions = {}): Promise<void> {
    checkOptions(options, WAIT_OPTIONS)
    await this.#view.ready(options)
    // This use of `this` also keeps the view from being collected during the wait.
    this.#view.checkOpen()
  }

  /** @internal Number of {@link instances}. */
  get size(): number {
    return this.#view.knownInstances.shown.size
  }

  /** @internal Returns an instance if it is in the store, and not only shown for protection. */
  findStored(id: string): Instance | undefined {
    return this.#view.knownInstances.findStored(id)
  }

  /** @internal Returns an instance whatever its status, unless another process has its address now. */
  findReachable(id: string): Instance | undefined {
    const known = this.#view.knownInstances.find(id)
    return known?.presence === 'taken' ? undefined : known?.instance
  }

  /** @internal The services of the coordinators that have registered the instances. */
  get providers(): readonly string[] {
    return this.#view.knownInstances.providers
  }

  /** @internal Whether an instance may still get requests at this address. */
  mayUse(instance: Instance): boolean {
    const shown = this.#view.knownInstances.shown.get(instance.id)
    return shown !== undefined && shown.status !== 'down' && hasSameAddress(shown, instance)
  }

  /** @internal Set if no instance can be picked, but one with another protocol is up. Part of a message. */
  get protocolMismatch(): string | undefined {
    return this.#view.protocolMismatch
  }

  /** @internal Set while no instance can be picked, but one may return in a moment. Never rejects. */
  get pendingReturn(): Promise<unknown> | undefined {
    return this.#view.balancer.size === 0 ? this.#view.checks.pendingReturn : undefined
  }

  /** @internal Waits for {@link pendingReturn}, within the caller's limits. Never rejects. */
  waitForReturn({ signal, timeoutMs = Number.POSITIVE_INFINITY }: WaitOptions): Promise<unknown> {
    const returned = this.pendingReturn ?? Promise.resolve()
    const ended = signal ? waitAtMost(this.client, returned, 0, signal) : returned
    return Number.isFinite(timeoutMs) ? waitAtMost(this.client, ended, timeoutMs) : ended
  }

  /** @internal The option of that name. */
  get blockedMsMax(): number {
    return this.#view.blockedMsMax
  }

  /**
   * All instances, whatever their status, sorted by id; none before {@link ready}.
   *
   * A registered instance that gets no requests, because it has refused a probe or another process
   * has registered its address, shows as `down` until it renews its lease or writes its key.
   */
  instances(): Instance[] {
    return [...this.#view.knownInstances.shown.values()]
      .map(getSharedCopy)
      .sort((a, b) => (a.id < b.id ? -1 : 1))
  }

  /** Instances that {@link pick} chooses from if none is excluded, ejected or unhealthy. */
  pickable(): Instance[] {
    return this.#view.balancer.pickable.map(getSharedCopy)
  }

  /** Ids of instances that are avoided because of failures or health checks. */
  get ejected(): string[] {
    return this.#view.balancer.ejected
  }

  /**
   * Picks an instance for one request.
   *
   * @throws {ConclaveError} `unavailable`: there is none; `failed-precondition`: the instances are
   *   not loaded yet; `invalid-argument`; `closed`.
   * @example
   * const orders = new Registry(client, 'services').service('orders')
   * await orders.ready()
   * const picked = orders.pick()
   * try {
   *   await fetch(`http://${picked.hostPort}/orders/7`)
   *   picked.done()
   * } catch (error) {
   *   picked.done(error)
   * }
   */
  pick(
    options: PickOptions = {},
    /** @internal */ prefer: Preferences = this.prefer ?? [],
  ): PickedInstance {
    this.#view.checkOpen()
    if (!this.isReady)
      throw new ConclaveError(
        'failed-precondition',
        `The instances of the service '${this.name}' are not loaded yet. Await ready() before the first pick().`,
      )
    const why = this.protocolMismatch
    if (why === undefined) return this.#view.balancer.pick(options, prefer)
    throw new ConclaveError('unavailable', `Could not call the service '${this.name}': ${why}.`)
  }

  /**
   * Picks an instance and calls `work` with it. An error thrown by `work` counts as a failure of
   * the instance, unless the caller cancelled the work; see {@link PickedInstance.done}.
   * `timeoutMs`, by default the client's, limits the wait for the instances to load.
   *
   * While the store cannot be reached, the call fails only if the view has never loaded.
   */
  async using<T>(
    work: (instance: Instance) => T | Promise<T>,
    options: PickOptions & WaitOptions = {},
  ): Promise<T> {
    checkFunction(work, 'work')
    checkOptions(options, USING_OPTIONS)
    const { signal, timeoutMs, ...picking } = options
    const limits = withClientTimeout(this.client, { signal, timeoutMs })
    await this.ready(limits)
    if (this.pendingReturn) await this.waitForReturn(limits)
    const picked = this.pick(picking)
    try {
      const result = await work(picked.instance)
      picked.done()
      return result
    } catch (error) {
      if (signal?.aborted && !isTimeout(signal.reason)) picked.done(CANCELLATION)
      else picked.done(toError(error))
      throw error
    }
  }

  /**
   * Records the result of a health check. An unhealthy instance is avoided if others are available.
   */
  report(id: string, healthy: boolean): void {
    checkNotEmpty(id, 'id')
    checkBoolean(healthy, 'healthy')
    this.#view.balancer.report(id, healthy)
  }

  on<K extends keyof ServiceEvents>(name: K, listener: Listener<ServiceEvents[K]>): this {
    this.#view.events.on(name, listener)
    return this
  }

  off<K extends keyof ServiceEvents>(name: K, listener: Listener<ServiceEvents[K]>): this {
    this.#view.events.off(name, listener)
    return this
  }

  /** @internal Calls the listener when the view closes. Returns a function that removes it. */
  onClose(listener: () => void): () => void {
    const { closeListeners } = this.#view
    closeListeners.add(listener)
    return () => closeListeners.delete(listener)
  }

  /** Closes the view. Idempotent. */
  close(): void {
    this.#view.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }
}
