/** Semaphores, rate limiters, configurations and topics that end with their coordinator. */

import { checkObject, checkSignal, leavable } from '../../client/internal.js'
import { Config, type ConfigOptions } from '../config/config.js'
import { checkHandler } from '../core/checks/values.js'
import { hasCode } from '../core/errors.js'
import { lendBuffer } from '../core/outage/outage-buffer.js'
import { onAbort } from '../core/retry/abort.js'
import type { SessionSource } from '../core/session/source.js'
import type { WaitOptions } from '../core/waiting/wait-context.js'
import { useHandle } from '../locks/lock-handle.js'
import type { Permit } from '../locks/permit.js'
import { type PermitOptions, Semaphore, type SemaphoreOptions } from '../locks/semaphore.js'
import { type SubscribeOptions, Topic, type TopicOptions } from '../pubsub/pubsub.js'
import {
  type AcquireOptions,
  RateLimiter,
  type RateLimiterOptions,
} from '../rate-limiter/rate-limiter.js'
import type { Owner } from './owner.js'

/** A semaphore for whose callbacks the coordinator waits, as for those of locks. */
export class OwnedSemaphore extends Semaphore {
  readonly #owner: Owner

  constructor(owner: Owner, sessions: SessionSource, name: string, options: SemaphoreOptions) {
    super(sessions, name, options)
    this.#owner = owner
  }

  override acquire(options?: PermitOptions): Promise<Permit> {
    return this.#unlessClosing(() => super.acquire(options))
  }

  override tryAcquire(options?: PermitOptions): Promise<Permit | undefined> {
    return this.#unlessClosing(() => super.tryAcquire(options))
  }

  override async using<T>(
    work: (permit: Permit) => T | Promise<T>,
    options?: PermitOptions,
  ): Promise<T> {
    checkHandler(work, 'work')
    const permit = await this.acquire(options)
    return this.#owner.handlers.run(`the semaphore '${this.name}'`, () => useHandle(permit, work))
  }

  /** Closing the session releases permits that are granted too late. */
  async #unlessClosing<T>(acquire: () => Promise<T>): Promise<T> {
    this.#owner.checkMayHold()
    return acquire().finally(() => this.#owner.checkMayHold())
  }
}

/** A rate limiter whose waiting calls fail when the coordinator has closed. */
export class OwnedLimiter extends RateLimiter {
  readonly #owner: Owner

  constructor(owner: Owner, name: string, options: RateLimiterOptions) {
    super(owner.client, name, options)
    this.#owner = owner
  }

  override async acquire(options: AcquireOptions = {}): Promise<void> {
    checkObject(options, 'The options')
    const { signal } = options
    checkSignal(signal)
    this.#owner.checkOpen()
    const stop = new AbortController()
    const removeListeners = [
      this.#owner.onClosed(() => stop.abort()),
      signal && onAbort(signal, () => stop.abort(signal.reason)),
    ]
    try {
      await super.acquire({ ...options, signal: stop.signal })
    } catch (error) {
      if (hasCode(error, 'cancelled')) this.#owner.checkOpen()
      throw error
    } finally {
      for (const remove of removeListeners) remove?.()
    }
  }

  override async take(options?: AcquireOptions) {
    this.#owner.checkOpen()
    return super.take(options)
  }
}

/** A configuration that the coordinator closes. */
export class OwnedConfig<T> extends Config<T> {
  readonly options: ConfigOptions<T>
  readonly #closers: (() => void)[]

  constructor(owner: Owner, key: string, options: ConfigOptions<T>, onClose: () => void) {
    super(owner.client, key, options)
    this.options = options
    this.#closers = [onClose, owner.onClosed(() => this.close())]
  }

  get problem(): string | undefined {
    return this.describeReadRefusal()
  }

  /** Like `ready`, but also resolves if the program closes the configuration. */
  async waitUntilRead(signal: AbortSignal): Promise<void> {
    await this.ready({ signal }).catch((error) => {
      if (this.#closers.length > 0) throw error
    })
  }

  override close(): void {
    super.close()
    for (const close of this.#closers.splice(0)) close()
  }
}

/** A topic whose subscriptions end when the coordinator closes. */
export class OwnedTopic<Out, In = Out> extends Topic<Out, In> {
  readonly options: TopicOptions<Out, In>
  readonly #owner: Owner

  constructor(owner: Owner, name: string, options: TopicOptions<Out, In>) {
    super(owner.client, name, lendBuffer(options, owner.buffer))
    this.options = options
    this.#owner = owner
  }

  override async publish(value: In, options?: WaitOptions): Promise<number> {
    this.#owner.checkOpen()
    return super.publish(value, options)
  }

  override subscribe(options?: SubscribeOptions) {
    const owner = this.#owner
    const messages = super.subscribe(options)
    const end = () => void messages.return()
    return leavable(undefined, async function* (leaving) {
      owner.checkOpen()
      const removeListener = owner.onClosed(end)
      onAbort(leaving, end)
      try {
        yield* messages
      } finally {
        removeListener()
      }
    })
  }
}
