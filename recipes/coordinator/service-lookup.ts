/** Finds instances of any protocol, for programs that have their own clients. */

import { ConclaveError } from '../../client/index.js'
import {
  checkNotNegative,
  checkOptionNames,
  checkSignal,
  getRunningClock,
  type Known,
  sleep,
} from '../../client/internal.js'
import { checkSegment } from '../core/checks/names.js'
import { hasCode, isTransient } from '../core/errors.js'
import { runOperation } from '../core/waiting/operation.js'
import { HttpServices } from '../registry/http-services.js'
import { hostPort, type Instance } from '../registry/instance.js'
import type { Registry } from '../registry/registry.js'
import type { Service } from '../registry/service.js'
import type { DiscoveryOptions } from './options.js'

/** Options for `Coordinator.resolve`. */
export interface ResolveOptions {
  /** How long to wait for an instance that is `up`, in milliseconds. Default: 10,000. */
  readonly waitMs?: number | undefined
  /** With the policy `consistent-hash`, calls with one key get the same instance. Default: any instance. */
  readonly key?: string | undefined
  readonly signal?: AbortSignal | undefined
}

/** An instance, with its address in the forms that clients take. */
export interface ResolvedInstance extends Instance {
  /** `host:port`, with brackets around an IPv6 address. */
  readonly hostPort: string
  /** `<protocol>://host:port`, with `http` if the instance has no protocol. */
  readonly url: string
}

const RESOLVE_NAMES: Known<keyof ResolveOptions> = { waitMs: true, key: true, signal: true }

/** Default time that a call waits for an instance, in milliseconds. */
export const WAIT_MS = 10_000
/** Time limit for one attempt to load the instances, in milliseconds. */
export const LOAD_MS = 2_000
/** Delay before the instances are tried again, in milliseconds. */
export const RETRY_MS = 100

/** Why a service cannot be reached if there is no instance to try. */
export const NONE_IS_UP = "no instance is up. Check the name, and the instances' health checks"

/** `resolve` and `instances` of one coordinator. */
export class ServiceLookup {
  readonly #registry: Registry
  readonly #options: DiscoveryOptions
  /** The views of `resolve`, which close when they are no longer used. */
  readonly #used: HttpServices
  readonly #kept = new Map<string, Service>()

  constructor(registry: Registry, options: DiscoveryOptions) {
    this.#registry = registry
    this.#options = options
    this.#used = new HttpServices(registry, options, LOAD_MS)
  }

  /** See `Coordinator.instances`. */
  getView(name: string): Service {
    let service = this.#kept.get(name)
    if (service === undefined) {
      service = this.#registry.service(name, this.#options)
      service.onClose(() => this.#kept.delete(name))
      this.#kept.set(name, service)
    }
    return service
  }

  /** See `Coordinator.resolve`. */
  async resolve(name: string, options: ResolveOptions): Promise<ResolvedInstance> {
    checkSegment(name, 'service')
    checkOptionNames(options, RESOLVE_NAMES)
    const { waitMs = WAIT_MS, signal } = options
    checkNotNegative(waitMs, 'waitMs')
    checkSignal(signal)
    const info = { label: `an instance of '${name}'` }
    const instance = await runOperation(this.#registry.client, info, { signal }, (waiting) =>
      waiting.race(this.#waitForInstance(name, options.key, waitMs, waiting.signal), 0),
    )
    const address = hostPort(instance)
    return { ...instance, hostPort: address, url: `${instance.protocol || 'http'}://${address}` }
  }

  close(): void {
    this.#used.close()
  }

  async #waitForInstance(
    name: string,
    key: string | undefined,
    waitMs: number,
    signal: AbortSignal,
  ): Promise<Instance> {
    const clock = getRunningClock(this.#registry.client.clock)
    const [requested, endMs] = [{ name, isHost: false }, clock.now() + waitMs]
    const pick = (service: Service) => {
      const picked = service.pick({ key: chooseKey(service, this.#options, key) })
      picked[Symbol.dispose]()
      return picked.instance
    }
    for (; ; await sleep(clock, RETRY_MS, signal)) {
      signal.throwIfAborted()
      try {
        const service = this.#used.find(requested)
        if (service !== undefined) return pick(service)
        return await this.#used.load(requested, pick, limitLoad(waitMs, endMs - clock.now()))
      } catch (cause) {
        if (!isTransient(cause)) throw cause
        if (clock.now() >= endMs) throw createUnreachableError(name, waitMs, NONE_IS_UP, cause)
      }
    }
  }
}

/** Returns the time limit for an attempt to load, when `leftMs` of the call's `waitMs` are left. */
export function limitLoad(waitMs: number, leftMs: number): number {
  const extraMs = Math.max(0, LOAD_MS - waitMs)
  return Math.min(LOAD_MS, Math.max(RETRY_MS, Math.ceil(leftMs + extraMs)))
}

/** Returns the key for a pick. One policy applies to all services, so a call need not have a key. */
export function chooseKey(
  { client }: Service,
  { policy }: DiscoveryOptions,
  key: string | undefined,
): string | undefined {
  return policy === 'consistent-hash' ? (key ?? String(client.random.next())) : undefined
}

/** @param lack what is wrong with the instances, if the cluster has responded. */
export function createUnreachableError(
  name: string,
  waitMs: number,
  lack: string,
  cause: unknown,
  outcomeUnknown = false,
): ConclaveError {
  const isTimeout =
    hasCode(cause, 'deadline-exceeded') || (hasCode(cause, 'unavailable') && cause.timeoutReason)
  const reason = isTimeout
    ? 'the cluster did not respond. Check the endpoints and the cluster.'
    : `${lack}. List the instances with \`conclave services\`.`
  const message = `Could not reach the service '${name}' within ${waitMs} ms: ${reason}`
  return new ConclaveError('unavailable', message, { cause, outcomeUnknown })
}
