/** Finds the owner of a shard for one call, and waits while the shard moves. */

import { type Clock, ConclaveError } from '../../client/index.js'
import {
  checkObject,
  checkOptions,
  computeBackoffMs,
  getRunningClock,
  messageOf,
} from '../../client/internal.js'
import { hasCode, isTransient } from '../core/errors.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import type { HttpServices } from '../registry/http-services.js'
import type { Instance } from '../registry/instance.js'
import {
  isSilence,
  limitLoad,
  NO_RESPONSE,
  type PickerOptions,
  type Target,
} from '../registry/instance-picker.js'
import type { Service } from '../registry/service.js'
import { checkShardName } from '../shards/keys.js'
import { decodeName, encodeName, type Name } from './keys.js'
import type { OpenView, ShardViews } from './shard-views.js'

/** A shard of the service that is called. */
export interface ShardAddress {
  /** The name of the set, as given to `Coordinator.shards`. */
  readonly of: Name
  readonly name: string
}

/** How a call chooses its instance, from its checked options. */
export interface Route extends Pick<PickerOptions, 'getKey' | 'prefer'> {
  readonly waitMs: number
  readonly shard: ShardAddress | undefined
  readonly views: ShardViews
}

/** Bounds of the delay before the same owner is tried again, in milliseconds. */
const BACKOFF = { minMs: 5, maxMs: 250 }
/** Interval at which a waiting call uses its views, so that they stay open, in milliseconds. */
const REFRESH_MS = 1_000

/** What the views say about the shard. */
interface Finding {
  readonly service?: Service
  readonly instance?: Instance | undefined
  readonly fencingToken?: number
  /** Why the call fails if it gets no further. */
  readonly reason: string
  readonly cause?: unknown
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkShardAddress(shard: ShardAddress): void {
  checkObject(shard, 'shard', "{ of: 'tenants', name: 'acme' }")
  checkOptions(shard, { of: true, name: true })
  encodeName(shard.of)
  checkShardName(shard.name)
}

/** Takes the place of an `InstancePicker` in a call with the option `shard`. */
export class OwnerPicker {
  tried: Instance[] = []
  /** Whether the last attempt has failed, or got a 421. */
  hasFailed = false
  readonly #services: HttpServices
  readonly #clock: Clock
  readonly #startMs: number
  #options: PickerOptions & Route
  #triedToken: number | undefined
  #repeats = 0
  #cause: Error | undefined

  constructor(services: HttpServices, options: PickerOptions & Route) {
    this.#services = services
    this.#options = options
    this.#clock = getRunningClock(services.clock)
    this.#startMs = this.#clock.now()
  }

  /** Prepares for the call's next request. Returns undefined if a redirect has left the service. */
  startRequest(options: PickerOptions & Route): this | undefined {
    if (options.name !== this.#options.name) return undefined
    this.#options = options
    return this
  }

  /**
   * Calls `work` with the owner. After a failure, it first waits for a new owner, or for a backoff.
   *
   * @throws {ConclaveError} `unavailable`, `permission-denied`, `closed`; the reason of the signal.
   */
  async useNext<T>(work: (target: Target) => T | Promise<T>): Promise<T> {
    const { first, waitMs, signal } = this.#options
    if (first !== undefined && !this.hasFailed) return work(first)
    for (let hasWaited = false; ; hasWaited = true) {
      const found = await this.#find().catch((error) => this.#explain(error))
      const { service, instance, fencingToken } = found
      signal?.throwIfAborted()
      if (service && instance && (hasWaited || fencingToken !== this.#triedToken)) {
        this.tried = [instance]
        this.#triedToken = fencingToken
        this.hasFailed = false
        return work({ service, instance })
      }
      const leftMs = this.#startMs + waitMs - this.#clock.now()
      if (leftMs <= 0) throw this.#createError(found)
      const idleMs = service ? REFRESH_MS : BACKOFF.maxMs
      const delayMs = instance ? computeBackoffMs(BACKOFF, this.#repeats++) : idleMs
      await this.#waitForChange(service, Math.min(leftMs, delayMs))
    }
  }

  /** Records that the owner has failed with this error, or else has responded with 421. */
  recordFailure(error?: Error): void {
    this.hasFailed = true
    this.#cause = error
  }

  async #find(): Promise<Finding> {
    const { views, shard, waitMs } = this.#options
    const getLimit = () => limitLoad(waitMs, this.#clock.now() - this.#startMs)
    const service =
      this.#services.find(this.#options) ??
      (await this.#services.load(this.#options, (one) => one, getLimit()))
    let entry: OpenView | undefined
    for (const provider of service.providers.length > 0 ? service.providers : [service.name]) {
      entry = await views.load(provider, shard!.of, getLimit())
      if (entry.view.shards.has(shard!.name)) break
    }
    return { service, ...this.#readOwner(service, entry!) }
  }

  #readOwner(service: Service, { view, failure }: OpenView): Finding {
    const { name } = this.#options.shard!
    const owner = view.shards.has(name) ? view.owners.get(name) : undefined
    const instance = owner && service.findReachable(owner.instance)
    const found = {
      instance,
      fencingToken: owner?.fencingToken ?? 0,
      cause: failure ?? this.#cause,
    }
    const because = (reason: string) => ({ ...found, reason: failure ? NO_RESPONSE : reason })
    const isMoving = (why: string) =>
      because(`the shard is moving, and ${why}. See \`conclave shards\`.`)
    if (!view.shards.has(name) && service.size === 0)
      return because('no instance is registered, so no owner has an address. Check the name.')
    if (!view.shards.has(name))
      return because('the shard is unknown. Check the names, or add() it.')
    if (owner === undefined) return isMoving('has no owner')
    const who = `its owner '${owner.instance}'`
    if (!view.members.has(owner.lease)) return isMoving(`${who} is closing`)
    if (instance === undefined)
      return because(
        `${who} has no address for this call. Call register() in each instance that calls run().`,
      )
    return isMoving(`${who} ${this.#cause ? 'accepts no connection' : 'responds with 421'}`)
  }

  /** Turns a failure to load a view into a reason to wait, or throws it. */
  #explain(cause: unknown): Finding {
    const found = { cause, reason: isSilence(cause) ? NO_RESPONSE : messageOf(cause) }
    if (isTransient(cause)) return found
    throw hasCode(cause, 'permission-denied') ? this.#createError(found) : cause
  }

  async #waitForChange(service: Service | undefined, ms: number): Promise<void> {
    const { views, shard, signal } = this.#options
    const { promise, resolve } = Promise.withResolvers<void>()
    const wake = () => resolve()
    const onShard = (name = shard!.name) => name === shard!.name && wake()
    views.listeners.add(onShard)
    service?.on('up', wake).on('change', wake)
    signal?.addEventListener('abort', wake)
    await waitAtMost(this.#services, promise, ms)
    views.listeners.delete(onShard)
    service?.off('up', wake).off('change', wake)
    signal?.removeEventListener('abort', wake)
  }

  #createError({ reason, cause }: Finding): ConclaveError {
    const { name, shard, waitMs, outcomeUnknown = false } = this.#options
    const call = `Could not reach the shard '${shard!.name}' of '${decodeName(encodeName(shard!.of))}' in the service '${name}'`
    const [code, message] = hasCode(cause, 'permission-denied')
      ? [
          cause.code,
          `${call}: this user may not read its owner. Run \`conclave credentials\` again.`,
        ]
      : ['unavailable' as const, `${call} within ${waitMs} ms: ${reason}`]
    return new ConclaveError(code, message, { cause, outcomeUnknown })
  }
}
