/** Picks the instances for one call to a service, and waits while there is none. */

import { type Clock, ConclaveError } from '../../client/index.js'
import { getRunningClock, sleep } from '../../client/internal.js'
import { hasCode, isTransient } from '../core/errors.js'
import type { HttpServices, RequestedName } from './http-services.js'
import { hasSameAddress, type Instance } from './instance.js'
import type { PickedInstance } from './picked.js'
import type { Preferences } from './preferences.js'
import type { Service } from './service.js'

/** Time limit for one attempt to load the instances, in milliseconds. */
export const LOAD_MS = 2_000
/** Delay before the instances are tried again, in milliseconds. */
const RETRY_MS = 100

/** Ends the message of a call that has waited for the cluster in vain. */
export const NO_RESPONSE = 'the cluster did not respond. Check the endpoints and the cluster.'
const NONE_IS_UP = "no instance is up. Check the name, and the instances' health checks"

/** An instance that a call goes to. */
export interface Target {
  readonly service: Service
  readonly instance: Instance
  /** Undefined if the balancer did not choose the instance. */
  readonly picked?: PickedInstance
}

/** Options for an {@link InstancePicker}. */
export interface PickerOptions extends RequestedName {
  /**
   * How long to wait for an instance, in milliseconds. Without it, the call waits only for the view
   * to load, and for instances that are hidden for a moment.
   */
  readonly waitMs?: number
  readonly signal: AbortSignal | undefined
  /** Returns the key for the policy `consistent-hash`. */
  readonly getKey: (service: Service) => string | undefined
  readonly prefer?: Preferences | undefined
  /** The instance to try first, whatever its status. */
  readonly first?: Target | undefined
  /** Whether the call may have had an effect already. */
  readonly outcomeUnknown?: boolean
}

/** Picks each instance once. When all have failed, a call with `waitMs` starts over. */
export class InstancePicker {
  /** The instances that the call has tried, including the current one. */
  readonly tried: Instance[] = []
  readonly #services: HttpServices
  readonly #options: PickerOptions
  readonly #clock: Clock
  readonly #startMs: number
  #first: Target | undefined
  /** The last failure of an instance, or why there was none to try. */
  #cause: unknown
  #finalError: Error | undefined
  #protocolMismatch: string | undefined

  constructor(services: HttpServices, options: PickerOptions) {
    this.#services = services
    this.#options = options
    this.#clock = getRunningClock(services.clock)
    this.#startMs = this.#clock.now()
    this.#first = options.first
  }

  /**
   * Calls `work` with the next instance, while its view is certain to be open. If the view is
   * loaded and has an instance, it does so before it returns.
   *
   * @param work must not fail.
   * @throws {ConclaveError} `unavailable`, the errors of `HttpServices.load`; the reason of the
   *   signal; an error from {@link recordFailure}.
   */
  async useNext<T>(work: (target: Target) => T | Promise<T>): Promise<T> {
    const use = (service: Service) => this.#useService(service, work)
    for (;;) {
      this.#options.signal?.throwIfAborted()
      try {
        const service = this.#first?.service ?? this.#services.find(this.#options)
        if (service !== undefined) return await use(service)
        return await this.#services.load(this.#options, use, this.#limitLoad())
      } catch (error) {
        await this.#waitToStartOver(error)
      }
    }
  }

  /**
   * Records why the current instance has failed.
   *
   * @param isFinal whether to fail with this error, and not to wait, once no instance is left.
   */
  recordFailure(error: Error, isFinal: boolean): void {
    this.#cause = error
    if (isFinal) this.#finalError = error
  }

  #useService<T>(service: Service, work: (target: Target) => T | Promise<T>): T | Promise<T> {
    const { waitMs, signal } = this.#options
    if (waitMs !== undefined || service.pendingReturn === undefined)
      return work(this.#pick(service))
    // The last attempt may have failed only because its instance was hidden.
    this.tried.pop()
    return service.waitForReturn({ signal }).then(() => work(this.#pick(service)))
  }

  #pick(service: Service): Target {
    let target = this.#first
    this.#first = undefined
    if (target === undefined) {
      this.#protocolMismatch = service.protocolMismatch
      const key = this.#options.getKey(service)
      const picked = service.pick(
        { key, exclude: listExcluded(service, this.tried) },
        this.#options.prefer,
      )
      target = { service, instance: picked.instance, picked }
    }
    this.tried.push(target.instance)
    return target
  }

  #limitLoad(): number | undefined {
    const { waitMs } = this.#options
    return waitMs === undefined ? undefined : limitLoad(waitMs, this.#clock.now() - this.#startMs)
  }

  /** @param error why there is no instance to try. */
  async #waitToStartOver(error: unknown): Promise<void> {
    const { waitMs, signal } = this.#options
    if (waitMs === undefined) throw this.#cause ?? error
    if (!isTransient(error)) throw error
    if (this.#finalError !== undefined) throw this.#finalError
    if (this.tried.length === 0) this.#cause = error
    if (this.#clock.now() >= this.#startMs + waitMs) throw this.#createUnreachableError()
    await sleep(this.#clock, RETRY_MS, signal)
    this.tried.length = 0
  }

  #createUnreachableError(): ConclaveError {
    const { name, waitMs, outcomeUnknown = false } = this.#options
    const cause = this.#cause
    const lack =
      this.tried.length > 0
        ? 'no instance accepted a connection'
        : (this.#protocolMismatch ?? NONE_IS_UP)
    const reason = isSilence(cause)
      ? NO_RESPONSE
      : `${lack}. List the instances with \`conclave services\`.`
    const message = `Could not reach the service '${name}' within ${waitMs} ms: ${reason}`
    return new ConclaveError('unavailable', message, { cause, outcomeUnknown })
  }
}

/** Returns the time limit for a call's next attempt to load a view, in milliseconds. */
export function limitLoad(waitMs: number, spentMs: number): number {
  return Math.min(LOAD_MS, Math.max(RETRY_MS, Math.ceil(Math.max(waitMs, LOAD_MS) - spentMs)))
}

/** Whether a view has failed to load because the cluster did not respond. */
export function isSilence(error: unknown): boolean {
  return (
    hasCode(error, 'deadline-exceeded') || (hasCode(error, 'unavailable') && !!error.timeoutReason)
  )
}

/** Returns the ids of the tried instances, except those that have a new address by now. */
export function listExcluded(service: Service, tried: readonly Instance[]): string[] {
  return tried
    .filter((one) => hasSameAddress(one, service.findStored(one.id) ?? one))
    .map(({ id }) => id)
}
