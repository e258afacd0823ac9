/** Base class of configurations. Keeps the last valid value of a cache. */

import {
  type Cache,
  type CacheWait,
  ConclaveError,
  type Keyspace,
  type Range,
  type Reconnected,
  type RequestOptions,
} from '../../client/index.js'
import {
  checkOptions,
  type Known,
  type Listener,
  messageOf,
  TypedEvents,
} from '../../client/internal.js'
import { getSharedCopy } from '../core/cached-values.js'
import { isPromise } from '../core/checks/promises.js'
import { guardedPut } from '../core/commits/guarded-put.js'
import {
  createFailureReporter,
  type FailureReporter,
  logListenerErrors,
} from '../core/failure-reporter.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { Scope } from '../core/scope/scope.js'
import { REQUEST_OPTIONS } from '../core/session/options.js'
import { limitCall } from '../core/waiting/limits.js'
import { noteResponse } from '../core/waiting/responses.js'
import { runWait } from '../core/waiting/wait-context.js'

/** Events that a configuration emits. */
export interface ConfigEvents<T> {
  /** The value changed at `revision`. */
  readonly change: {
    readonly value: T
    readonly previous: T | undefined
    readonly revision: number
  }
  /**
   * The stored value is invalid, or was deleted and there is no default. The last valid value stays
   * in use.
   *
   * A value is also invalid if the codec or the schema throws, or the schema returns no result.
   */
  readonly invalid: { readonly error: ConclaveError; readonly revision: number }
  /** The connection was lost. The value remains available, but may be outdated. */
  readonly stale: { readonly error: ConclaveError }
  /**
   * The connection has been restored after `stale`. If the value has changed in the meantime, a
   * `change` event follows.
   */
  readonly reconnected: Reconnected
  /**
   * The cluster has refused to read the keys, for example with `permission-denied`. The last valid
   * value stays in use, and the read is retried.
   */
  readonly error: ConclaveError
}

/** A valid value, which is either stored or the default. */
export interface ValidValue<T> {
  readonly value: T
  /** Whether it is the default, because no key exists. */
  readonly isDefault: boolean
}

/** Upper bound on the delay before the keys are read again after a failure, in milliseconds. */
const REOPEN_DELAY_MAX_MS = 5_000

const EVENTS: Known<keyof ConfigEvents<unknown>> = {
  change: true,
  invalid: true,
  stale: true,
  reconnected: true,
  error: true,
}

/**
 * Decodes a cache after each change and keeps the last valid result.
 *
 * While the connection is lost, the value remains available; {@link staleForMs} is how long it may
 * have been outdated.
 */
export abstract class LastValidValue<T> implements AsyncDisposable {
  readonly client: Keyspace
  readonly #events: TypedEvents<ConfigEvents<T>>
  readonly #cache: Cache
  readonly #failureReporter: FailureReporter
  readonly #invalidValueReporter: FailureReporter
  readonly #read: (cache: Cache) => ValidValue<T>
  #lastValid: ValidValue<T> | undefined
  /** Why the stored value is invalid. */
  #validationError: ConclaveError | undefined
  /** Revision of the last change, valid or not. */
  #revision = 0
  #isLoaded = false
  /** Whether the keys have been read again since they were last decoded. */
  #isRelisted = false
  #isClosed = false
  #staleSinceMs: number | undefined
  /** @internal */
  protected readonly scope: Scope

  /**
   * @internal
   * @param name the key or the prefix.
   * @param read decodes the cache. Throws a `ConclaveError` if the value is invalid.
   * @param fallback value to use until the cache has been read.
   */
  constructor(
    client: Keyspace,
    name: string,
    range: Range,
    read: (cache: Cache) => ValidValue<T>,
    fallback: ValidValue<T> | undefined,
    parent?: CoordinatorScope,
  ) {
    const label = `Reading the configuration ${name}`
    this.client = client
    this.scope = new Scope(client, name, parent)
    this.#events = new TypedEvents(
      EVENTS,
      logListenerErrors(client, 'a configuration'),
      this.scope.work,
    )
    this.#read = read
    this.#lastValid = fallback
    const hasListener = () => this.#events.has('stale') || this.#events.has('error')
    const isClosed = () => this.#isClosed
    this.#failureReporter = this.scope.createReporter('config', label, isClosed, {
      onFailure: hasListener,
    })
    this.#invalidValueReporter = createFailureReporter(client, label, () =>
      this.#events.has('invalid'),
    )
    this.#cache = this.#openCache(range)
  }

  /** @internal */
  protected get storedKeys(): Cache {
    this.#assertOpen()
    return this.#cache
  }

  /**
   * Returns the last valid value. Callers share the object, so do not modify it.
   *
   * If a caller modifies plain data with fewer than 1,000 properties and elements, the next call
   * returns the stored value again. Larger values and instances of classes stay modified.
   *
   * @throws {ConclaveError} if there is none: `failed-precondition` (the key does not exist, or the
   *   configuration is not {@link ready}) or `invalid-value`; `closed`.
   */
  get(): T {
    return getSharedCopy(this.getOriginal())
  }

  /** @internal Like {@link get}, for a value that no caller may see. */
  protected getOriginal(): T {
    this.#assertOpen()
    if (this.#lastValid !== undefined) return this.#lastValid.value
    throw (
      this.#validationError ??
      new ConclaveError(
        'failed-precondition',
        'The configuration has not been read yet. Await ready() first.',
      )
    )
  }

  /** Whether the value is the default, because no key exists or none has been read yet. */
  get isDefault(): boolean {
    return this.#lastValid?.isDefault ?? false
  }

  /** Why the stored value is invalid. Undefined if it is valid. */
  get invalid(): ConclaveError | undefined {
    return this.#validationError
  }

  /** @internal Why the cluster keeps refusing to read the keys. */
  describeReadRefusal(): string | undefined {
    return this.#failureReporter.problem
  }

  /** Time since the connection was lost, in milliseconds; 0 while connected. */
  get staleForMs(): number {
    return this.#staleSinceMs === undefined ? 0 : this.client.clock.now() - this.#staleSinceMs
  }

  /**
   * Waits until the configuration has been read for the first time.
   *
   * @throws {ConclaveError} the same as {@link get} if there is no valid value;
   *   `permission-denied`, ….
   */
  async ready(options: CacheWait = {}): Promise<void> {
    this.#assertOpen()
    await this.#cache.ready(options)
    if (this.#lastValid === undefined) throw this.#validationError
  }

  /** Adds a listener. */
  on<K extends keyof ConfigEvents<T>>(name: K, listener: Listener<ConfigEvents<T>[K]>): this {
    this.#events.on(name, listener)
    return this
  }

  /** Removes a listener. */
  off<K extends keyof ConfigEvents<T>>(name: K, listener: Listener<ConfigEvents<T>[K]>): this {
    this.#events.off(name, listener)
    return this
  }

  /** @internal Writes a key, unless it has changed since this process read it. Waits for the first read. */
  protected write(key: string, bytes: Uint8Array, options: RequestOptions): Promise<number> {
    checkOptions(options, REQUEST_OPTIONS)
    const [keys, { signal, timeoutMs }] = [this.storedKeys, options]
    const info = { label: `the write of the configuration ${key}` }
    return runWait(
      this.client,
      info,
      limitCall(this.client, { signal, timeoutMs }),
      async ({ signal }) => {
        // A cache that is being opened again may bring a value which this process has not seen.
        const isStale = this.#isLoaded && this.#staleSinceMs !== undefined
        const seen = isStale ? this.#revision : Number.POSITIVE_INFINITY
        if (isStale || !this.#isLoaded) await keys.ready({ signal })
        const modRevision = Math.min(keys.get(key)?.modRevision ?? 0, seen)
        return this.replace(key, bytes, modRevision, { ...options, signal })
      },
    )
  }

  /** @internal Writes a key that has this revision, and waits for the read until the signal aborts. */
  protected async replace(
    key: string,
    bytes: Uint8Array,
    modRevision: number,
    options: RequestOptions & { readonly signal: AbortSignal },
  ): Promise<number> {
    const revision = await guardedPut(this.client, key, bytes, modRevision, options)
    noteResponse(this.client)
    await this.reached(revision, options.signal)
    return revision
  }

  /** Waits until this revision has been read. Never rejects, since the write has succeeded. */
  protected async reached(revision: number, signal?: AbortSignal): Promise<void> {
    await this.#cache.waitFor(revision, { signal }).catch(() => {})
  }

  /** Stops watching the store. Idempotent. */
  close(): void {
    this.#isClosed = true
    this.#failureReporter.close()
    this.#cache.close()
  }

  /** Waits up to 3 s for pending writes and async listeners, and then closes. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.scope.work.finish()
    this.close()
  }

  #openCache(range: Range): Cache {
    const cache = this.client.cache(range).reopenAfterFailures(REOPEN_DELAY_MAX_MS)
    cache.on('synced', (revision) => this.#reload(revision))
    // The keys may come from a different store that is at the same revision.
    cache.on('relisted', () => {
      this.#isRelisted = true
    })
    cache.on('change', ({ revision }) => this.#reload(revision))
    cache.on('disconnected', (error) => this.#markStale(error))
    cache.on('reconnected', () => this.#markFresh())
    cache.on('error', (error) => {
      this.#markStale(error)
      this.#failureReporter.reportFailure(error)
      this.#events.emit('error', error)
    })
    return cache
  }

  #assertOpen(): void {
    if (this.#isClosed)
      throw new ConclaveError('closed', 'The configuration is closed. Create a new one.')
  }

  /** Decodes the cache once per revision, even if that revision changed several keys. */
  #reload(revision: number): void {
    if (this.#isLoaded && revision === this.#revision && !this.#isRelisted) return
    this.#isRelisted = false
    this.#revision = revision
    const isFirst = !this.#isLoaded
    this.#isLoaded = true
    const previous = this.#lastValid
    try {
      this.#lastValid = this.#read(this.#cache)
      this.#validationError = undefined
    } catch (error) {
      this.#validationError = ConclaveError.from(error)
      this.#invalidValueReporter.reportSingleFailure(this.#validationError)
      const lasts = () => !this.#isClosed && this.#validationError !== undefined
      this.scope.report('config', this.#validationError, lasts)
      this.#events.emit('invalid', { error: this.#validationError, revision })
      return
    }
    const { value } = this.#lastValid
    if (isPromise(value)) value.then(undefined, (error) => this.client.log?.warn(messageOf(error)))
    if (isFirst && previous === undefined) return
    if (isFirst && this.#lastValid.isDefault) return
    this.#events.emit('change', {
      value: getSharedCopy(value),
      previous: getSharedCopy(previous?.value),
      revision,
    })
  }

  #markStale(error: ConclaveError): void {
    if (this.#staleSinceMs !== undefined) return
    this.#staleSinceMs = this.client.clock.now()
    this.#failureReporter.reportDisconnect(error)
    this.#events.emit('stale', { error })
  }

  #markFresh(): void {
    const afterMs = this.staleForMs
    this.#staleSinceMs = undefined
    this.#failureReporter.reportRecovery()
    this.#events.emit('reconnected', { afterMs })
  }
}
