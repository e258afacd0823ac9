/**
 * Dispatcher for undici that sends requests to service instances from a registry.
 *
 *     http://orders.conclave/orders/7     with fetch and request
 *     svc://orders                        as the origin of `dispatcher.request`
 *
 * Requests to other origins are passed on unchanged. Refused and broken connections, timeouts and
 * the statuses 502, 503 and 504 count as failures of the instance.
 */

import { Agent, Dispatcher } from 'undici'
import {
  checkFunction,
  checkOptions,
  checkPositive,
  checkString,
  describeValue,
  integerFrom,
  invalidArgument,
  type OptionTable,
} from '../../../client/internal.js'
import { checkSynchronous } from '../../core/checks/promises.js'
import { FailureReporter } from '../../core/failure-reporter.js'
import { isGatewayFailure } from '../../registry/host/http-attempt.js'
import { HTTP_PROTOCOLS, HttpServices, type RequestedName } from '../../registry/http-services.js'
import type { Registry } from '../../registry/registry.js'
import { SERVICE_OPTIONS, type ServiceOptions } from '../../registry/service-options.js'
import { InstanceAgents } from './undici-agents.js'
import { LegacyHandlerAdapter } from './undici-legacy-handler.js'
import { dispatchToService, type RequestRules } from './undici-request.js'

/** Options for {@link registryDispatcher}. */
export interface RegistryDispatcherOptions extends ServiceOptions {
  /**
   * Dispatcher that sends the requests. It is closed with this one. Default: an `Agent` for each
   * instance, which is closed when the instance leaves.
   */
  readonly agent?: Dispatcher | undefined
  /** Suffix of host names that stand for services. Default: `.conclave`. */
  readonly suffix?: string | undefined
  /** How many instances to try, including the first, if a request can be repeated. Default: 3. */
  readonly attemptsMax?: number | undefined
  /** Returns a request's key for the policy `consistent-hash`. */
  readonly key?: ((options: Dispatcher.DispatchOptions) => string | undefined) | undefined
  /** Whether a status counts as a failure of the instance. Default: 502, 503 and 504. */
  readonly isFailure?: ((status: number) => boolean) | undefined
  /** Time limit for loading the instances, in milliseconds. Default: 10,000. */
  readonly readyTimeoutMs?: number | undefined
}

const OPTIONS: OptionTable<RegistryDispatcherOptions> = {
  agent: true,
  suffix: true,
  attemptsMax: integerFrom(1),
  key: checkFunction,
  isFailure: checkFunction,
  readyTimeoutMs: checkPositive,
  ...SERVICE_OPTIONS,
}

const SCHEME = 'svc://'

/**
 * Creates a dispatcher for `fetch`, `request` and other undici functions. Close it before the
 * registry.
 *
 * A URL changes its host to lower case and Punycode. If no service has exactly that name, the
 * dispatcher looks for it in another case, so `http://userService.conclave` finds `userService`. If
 * two services match, the request fails. For `dispatcher.request({ origin, path, method })`, the
 * origin may also be `svc://orders`, which takes the exact name, even with spaces.
 *
 * The view of a service opens at the first request to it. It closes 5 to 10 s after the last one if
 * it has no instances, and after an hour otherwise. There is no limit on the number of services.
 * The connections to an instance close when it drains or leaves; with the option `agent`, that
 * agent decides.
 *
 * `AbortSignal.timeout()` counts as a timeout of the instance, and so does an abort whose reason
 * mentions one. Any other abort counts only if the instance seems to hang; see
 * `PickedInstance.done`.
 *
 * With TLS, an early agent of undici, as in 7.0, tries the registered address as the name first,
 * and can no longer close once a certificate has not matched. Update undici if your certificates
 * name only the service. After a failed handshake, only idempotent requests are retried.
 *
 * @throws {ConclaveError} `invalid-argument`.
 * @example
 * import { request } from 'undici'
 * const dispatcher = registryDispatcher(new Registry(client, 'services'))
 * const { statusCode } = await request('http://orders.conclave/orders/7', { dispatcher })
 */
export function registryDispatcher(
  registry: Registry,
  options: RegistryDispatcherOptions = {},
): Dispatcher {
  return new RegistryDispatcher(registry, options)
}

class RegistryDispatcher extends Dispatcher {
  /** Sends the requests to other hosts, and all requests if the caller passed it. */
  readonly #agent: Dispatcher
  readonly #instanceAgents = new InstanceAgents((origin) => this.emit('drain', origin))
  readonly #suffix: string
  readonly #rules: RequestRules
  #isClosed = false

  constructor(registry: Registry, options: RegistryDispatcherOptions) {
    super()
    if (typeof registry?.service !== 'function')
      throw invalidArgument(`registry must be a Registry, not ${describeValue(registry)}.`)
    checkDispatcherOptions(options)
    const {
      agent,
      suffix = '.conclave',
      attemptsMax = 3,
      key = () => undefined,
      isFailure = isGatewayFailure,
      readyTimeoutMs = 10_000,
      ...viewOptions
    } = options
    this.#agent = agent ?? new Agent()
    this.#suffix = suffix.toLowerCase()
    this.#rules = {
      services: new HttpServices(registry, viewOptions, readyTimeoutMs, HTTP_PROTOCOLS),
      getAgent: (service, instance) => agent ?? this.#instanceAgents.get(service, instance),
      retries: attemptsMax - 1,
      key: (request) => checkSynchronous(key(request), 'key'),
      isFailure: guardIsFailure(registry, isFailure),
    }
    this.#agent.on('drain', (origin: URL) => this.emit('drain', origin))
    // `compose` calls these methods on a proxy, which cannot access private fields.
    this.dispatch = this.dispatch.bind(this)
    this.close = this.close.bind(this)
    this.destroy = this.destroy.bind(this)
  }

  override dispatch(
    options: Dispatcher.DispatchOptions,
    handler: Dispatcher.DispatchHandler,
  ): boolean {
    if (handler.onRequestStart === undefined) {
      // undici 8 would use HTTP/2, which callers with the older interface do not support.
      const http1 = { ...options, allowH2: false }
      return this.dispatch(http1, new LegacyHandlerAdapter(handler))
    }
    const name = this.#isClosed ? undefined : this.#parseServiceName(options.origin)
    if (name === undefined) return this.#agent.dispatch(options, handler)
    const host = name.isHost ? String(options.origin).split('/')[2]! : name.name + this.#suffix
    const validHost = /^[\w.:~-]+$/.test(host) ? host.toLowerCase() : undefined
    return dispatchToService(this.#rules, name, validHost, options, handler)
  }

  override close(...args: unknown[]): Promise<void> {
    return this.#end(args, (agent) => agent.close())
  }

  override destroy(...args: unknown[]): Promise<void> {
    const error = typeof args[0] === 'function' ? null : ((args[0] as Error | undefined) ?? null)
    return this.#end(args, (agent) => agent.destroy(error))
  }

  /** Ends all agents. Like undici, it calls the last argument instead if that is a function. */
  #end(args: readonly unknown[], end: (agent: Dispatcher) => Promise<void>): Promise<void> {
    this.#isClosed = true
    this.#rules.services.close()
    // An instance's agent may have finished closing already.
    const others = Promise.allSettled(this.#instanceAgents.all.map(end))
    const ended = Promise.all([end(this.#agent), others]).then(() => {})
    const callback = args.at(-1)
    if (typeof callback !== 'function') return ended
    return ended.then(
      () => void callback(null, null),
      (error) => void callback(error, null),
    )
  }

  #parseServiceName(origin: string | URL | undefined): RequestedName | undefined {
    const text = String(origin ?? '')
    if (text.startsWith(SCHEME))
      return { name: text.slice(SCHEME.length).replace(/\/$/, ''), isHost: false }
    const host = /^https?:\/\/([^/:]+?)\.?(:\d+)?\/?$/.exec(text)?.[1]
    if (!host?.toLowerCase().endsWith(this.#suffix)) return undefined
    return { name: host.slice(0, host.length - this.#suffix.length), isHost: true }
  }
}

/** Wraps `isFailure`, so that its own failure is logged and does not fail the request. */
function guardIsFailure(
  { client }: Registry,
  isFailure: (status: number) => boolean,
): (status: number) => boolean {
  const reporter = new FailureReporter(client, "The dispatcher's isFailure()")
  return (status) => {
    try {
      return checkSynchronous(isFailure(status), 'isFailure')
    } catch (error) {
      reporter.reportSingleFailure(error)
      return isGatewayFailure(status)
    }
  }
}

/** @throws {ConclaveError} `invalid-argument`. */
function checkDispatcherOptions(options: RegistryDispatcherOptions): void {
  checkOptions(options, OPTIONS)
  const { agent, suffix = '.conclave' } = options
  if (agent !== undefined && typeof agent?.dispatch !== 'function')
    throw invalidArgument(`agent must be an undici dispatcher, not ${describeValue(agent)}.`)
  checkString(suffix, 'suffix')
}
