/**
 * Keeps one instance registered.
 *
 * The instance is a persistent node: a key with a lease. The key is put back whenever it or its
 * lease is lost. All registrations of a registry share a lease. If two processes register the same
 * service and id, the later registration replaces the earlier one, which waits until the key is
 * free.
 *
 * To drain, the registration writes `draining` with weight 0, and waits until clients have seen
 * this status and pending requests have completed. It then writes `down`, so that clients do not
 * mistake the removal for a failure, and deletes the key. `pause` and `close` write `down`, too.
 */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import {
  checkOptions,
  type Listener,
  omitUndefined,
  randomId,
  sleep,
} from '../../client/internal.js'
import { getSharedCopy } from '../core/cached-values.js'
import { checkInternalCall } from '../core/checks/values.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { Scope } from '../core/scope/scope.js'
import { SessionSource } from '../core/session/source.js'
import { WAIT_OPTIONS, type WaitOptions } from '../core/waiting/limits.js'
import { CLOSE_TIMEOUT_MS } from '../core/waiting/time-limit.js'
import { PersistentNode } from '../membership/persistent-node.js'
import type { PersistentNodeEvents } from '../membership/persistent-node-options.js'
import { DRAIN_OPTIONS, type DrainOptions, waitUntilIdle } from './drain.js'
import {
  checkChange,
  createInstance,
  type Instance,
  type InstanceChange,
  type NewInstance,
} from './instance.js'
import { writeInstance } from './instance-format.js'

/** Time limit for writing the status `down` before the key is deleted, in milliseconds. */
const FINAL_UPDATE_TIMEOUT_MS = 1_000

/** `starting`: the check has never passed, but has not failed for long. */
export type HealthStatus = 'up' | 'starting' | 'down'

/**
 * A registered instance, created by `Registry.register`.
 *
 * Overlapping calls take effect in the order in which they were made. No call deletes a key that
 * another process has registered. While the key is lost, `update`, `resume` and `ready` wait until
 * the instance is registered again. `ready` fails with `failed-precondition` while it is paused.
 */
export class Registration implements AsyncDisposable {
  readonly client: Keyspace
  /** @internal Called when {@link close} has finished. */
  readonly closeListeners = new Set<() => void>()
  readonly #node: PersistentNode<Instance>
  #instance: Instance
  /** Set from `pause()` to `resume()`. The stored status is then `down`. */
  #pausing: Promise<void> | undefined
  /** The health checks that have not passed, with the status that each asks for. */
  readonly #failingChecks = new Map<object, HealthStatus>()
  /** Whether `update` has set the status `down`, which a recovery must not undo. */
  #isSetDown = false
  #leavingStatus: 'draining' | 'closed' | undefined
  #draining: Promise<void> | undefined
  #closing: Promise<void> | undefined

  /** @internal Use `Registry.register`. */
  constructor(
    sessions: SessionSource,
    prefix: string,
    newInstance: NewInstance,
    onClose: () => void,
    provider?: string,
  ) {
    checkInternalCall(sessions instanceof SessionSource, 'Registration', 'registry.register()')
    const { client } = sessions
    const instance = createInstance(newInstance, () => randomId(client.random).toString(16))
    this.client = client
    this.closeListeners.add(onClose)
    this.#instance = instance
    this.#node = new PersistentNode(client, `${prefix}/${instance.name}/${instance.id}`, instance, {
      sessions,
      codec: { encode: (one) => writeInstance(one, provider) },
      takeOver: () => true,
    })
  }

  /** The instance as registered, or to be registered. */
  get instance(): Instance {
    return getSharedCopy(this.#instance)
  }

  /** Key of the instance in the store. */
  get key(): string {
    return this.#node.key
  }

  /** Whether the instance is in the store. Also checks the lease deadline. */
  get registered(): boolean {
    return this.#node.present
  }

  /** Returns the fields for `JSON.stringify`. */
  toJSON(): Record<string, unknown> {
    const { key, registered, leaving, instance } = this
    return { key, registered, leaving, instance }
  }

  /** @internal Why the instance cannot be written to the registry. */
  get problem(): string | undefined {
    return this.#node.problem
  }

  /** Whether the registration is draining or closed. */
  get leaving(): boolean {
    return this.#leavingStatus !== undefined
  }

  /** @internal Registers the instance and keeps it registered. */
  start(options: WaitOptions): Promise<void> {
    this.#node.begin()
    return this.#node.ready(options)
  }

  /** Resolves when the latest state is in the store. Throws the errors of `Registry.register`. */
  async ready(options: WaitOptions = {}): Promise<void> {
    this.#checkCall('ready', options)
    return this.#node.ready(options)
  }

  /**
   * Changes fields of the instance. Resolves when they are written, or at once while paused. An
   * instance that fails `checkOwn` gets the status `up` only when it recovers.
   *
   * @throws {ConclaveError} `invalid-argument`; `failed-precondition`: the registration is
   *   draining; `closed`; `deadline-exceeded`, `cancelled`: the change is written later.
   */
  async update(change: InstanceChange, options: WaitOptions = {}): Promise<void> {
    checkChange(change)
    this.#checkCall('update', options)
    if (change.status !== undefined) this.#isSetDown = change.status === 'down'
    await this.#change(change, options)
  }

  /** @internal Reports refusals and failing health checks to a coordinator. */
  shareProblems(parent: CoordinatorScope): void {
    this.#node.scope = new Scope(parent.client, this.#node.key, parent)
  }

  /**
   * @internal Keeps the status from being `up` while any health check has not passed, and sets it afterwards.
   * @param status what the check asks for.
   */
  reportHealth(check: object, status: HealthStatus): void {
    const failing = this.#failingChecks
    if (this.leaving || (failing.get(check) ?? 'up') === status) return
    const isRecovery = failing.get(check) === 'starting' || this.#instance.status === 'down'
    if (status === 'up') failing.delete(check)
    else failing.set(check, status)
    const change = status === 'up' && isRecovery && !this.#isSetDown ? { status } : {}
    // The write is retried in the background.
    this.#change(change, {}).catch(() => {})
  }

  /** @internal Tells a coordinator why a health check keeps the instance from being `up`. */
  reportProblem(check: object, kind: 'starting' | 'health', problem: string): void {
    const lasts = () => !this.leaving && this.#failingChecks.has(check)
    this.#node.scope.report(kind, problem, lasts, this.key.slice(0, this.key.lastIndexOf('/')))
  }

  /** @internal Forgets a health check that has stopped. The status stays as it is. */
  removeCheck(check: object): void {
    this.#failingChecks.delete(check)
  }

  /**
   * Removes the instance from the store, so that clients stop picking it. Call {@link resume} to
   * register it again.
   *
   * @throws {ConclaveError} `unavailable`: the cluster did not respond. The key is deleted once it
   *   does, or expires with its lease; `failed-precondition`: it is draining; `closed`.
   */
  async pause(): Promise<void> {
    this.#checkCall('pause')
    this.#pausing ??= this.#writeDown()
    const pausing = this.#pausing
    await pausing
    if (this.#pausing === pausing && this.#leavingStatus !== 'closed') await this.#node.pause()
  }

  /** Registers the instance again after {@link pause}. */
  async resume(options: WaitOptions = {}): Promise<void> {
    this.#checkCall('resume', options)
    this.#pausing = undefined
    await Promise.all([this.#node.update(this.#instance, options), this.#node.resume(options)])
  }

  /**
   * Leaves without losing requests: writes `draining`, waits for `waitMs` and for `idle`, and
   * deletes the key. Idempotent. Finishes even if the cluster does not respond or `idle` fails.
   *
   * If the cluster does not respond, resolves within 10 s, not counting the time for `idle`.
   *
   * An instance that is `down` or `starting` keeps that status. `waitMs` is skipped if the status
   * cannot be written. If `idle` fails or exceeds `timeoutMs`, a warning is logged.
   *
   * @throws {ConclaveError} `invalid-argument`; otherwise same as {@link close}.
   */
  async drain(options: DrainOptions = {}): Promise<void> {
    checkOptions(options, DRAIN_OPTIONS)
    this.#draining ??= this.#drain(options)
    return this.#draining
  }

  /**
   * Adds a listener: `present` and `absent` report whether the instance is in the store, `error` a
   * failed attempt to register it, and `reconnected` the first success after that.
   */
  on<K extends keyof PersistentNodeEvents>(
    name: K,
    listener: Listener<PersistentNodeEvents[K]>,
  ): this {
    this.#node.on(name, listener)
    return this
  }

  off<K extends keyof PersistentNodeEvents>(
    name: K,
    listener: Listener<PersistentNodeEvents[K]>,
  ): this {
    this.#node.off(name, listener)
    return this
  }

  /**
   * Removes the instance from the store, without waiting for requests. Idempotent. If the cluster
   * does not respond, the call resolves after 4 s, and the key is deleted when its lease expires.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #drain(options: DrainOptions): Promise<void> {
    const { waitMs = 2_000, timeoutMs = CLOSE_TIMEOUT_MS, signal } = options
    if (!this.leaving) {
      this.#leavingStatus = 'draining'
      // Clients with `pickDraining` would start to pick an instance that is `down` or `starting`.
      const { status } = this.#instance
      const draining: InstanceChange = { status: status === 'up' ? 'draining' : status, weight: 0 }
      const writeTimeoutMs = Math.min(timeoutMs, CLOSE_TIMEOUT_MS)
      const isWritten = await this.#change(draining, { timeoutMs: writeTimeoutMs, signal }).then(
        () => true,
        () => false,
      )
      // If the write failed, waiting is pointless: clients notice when requests fail.
      if (isWritten) await sleep(this.client.clock, waitMs, signal)
      await waitUntilIdle(this.client, this.key, options)
    }
    await this.close()
  }

  async #close(): Promise<void> {
    this.#leavingStatus = 'closed'
    try {
      if (this.registered) {
        this.#instance = { ...this.#instance, status: 'down' }
        await this.#writeDown()
      }
      await this.#node.close()
    } finally {
      for (const listener of this.closeListeners) listener()
    }
  }

  /** Tries to write the status `down`, which tells clients that the deletion is deliberate. */
  #writeDown(): Promise<void> {
    const down: Instance = { ...this.#instance, status: 'down' }
    return this.#node.update(down, { timeoutMs: FINAL_UPDATE_TIMEOUT_MS }).catch(() => {})
  }

  async #change(change: InstanceChange, options: WaitOptions): Promise<void> {
    const changed = { ...this.#instance, ...omitUndefined(change) }
    if (this.#failingChecks.size > 0 && changed.status !== 'draining')
      changed.status = this.#isSetDown || this.#isUnhealthy ? 'down' : 'starting'
    this.#instance = { ...changed, metadata: { ...changed.metadata } }
    if (this.#pausing === undefined) await this.#node.update(this.#instance, options)
  }

  /** Checks a call before it changes anything. */
  #checkCall(call: 'update' | 'pause' | 'resume' | 'ready', options: WaitOptions = {}): void {
    checkOptions(options, WAIT_OPTIONS)
    const state = this.#leavingStatus ?? (this.#pausing && 'paused')
    if (state !== 'closed' && state !== (call === 'ready' ? 'paused' : 'draining')) return
    const when = state === 'draining' ? ' when drain() has finished' : ''
    const remedy = state === 'paused' ? 'Call resume() first' : `Register the instance again${when}`
    throw new ConclaveError(
      state === 'closed' ? 'closed' : 'failed-precondition',
      `The registration '${this.key}' is ${state}, so ${call}() is not possible. ${remedy}.`,
    )
  }

  get #isUnhealthy(): boolean {
    return [...this.#failingChecks.values()].includes('down')
  }
}
