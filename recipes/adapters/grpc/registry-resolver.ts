/**
 * The resolver that grpc-js creates for each channel.
 *
 * The interface is experimental in grpc-js. Up to version 1.13, the listener that receives the
 * endpoints is an object with two methods; since 1.14, it is a function. Both are supported.
 */

import { invalidArgument, shareWithCopies } from '../../../client/internal.js'
import '../../../client/host/bundled-require.js'

import { domainToASCII } from 'node:url'
import { type ChannelOptions, Metadata, status } from '@grpc/grpc-js'
import type { Timer } from '../../../client/index.js'
import { messageOf } from '../../../client/internal.js'
import type { Registry } from '../../registry/registry.js'
import type { Service } from '../../registry/service.js'
import type { ServiceOptions } from '../../registry/service-options.js'
import { createEndpoints, type GrpcEndpoint } from './grpc-endpoints.js'
import { RegistryPolicyConfig } from './grpc-load-balancer.js'

/** Target of a channel, as grpc-js passes it. */
interface GrpcTarget {
  readonly authority?: string
  readonly path: string
}

/** Listener of grpc-js up to 1.13. */
interface ObjectListener {
  onSuccessfulResolution(
    endpoints: GrpcEndpoint[],
    serviceConfig: object | null,
    serviceConfigError: null,
    configSelector: null,
    attributes: object,
  ): void
  onError(error: GrpcStatus): void
}

/** Listener of grpc-js since 1.14. */
type FunctionListener = (
  endpoints: { ok: true; value: GrpcEndpoint[] } | { ok: false; error: GrpcStatus },
  attributes: Record<string, unknown>,
  serviceConfig: { ok: true; value: object } | null,
  note: string,
) => boolean

/** Listener that receives the endpoints, in the form that the version of grpc-js uses. */
type ResolverListener = FunctionListener | ObjectListener

interface GrpcStatus {
  readonly code: number
  readonly details: string
  readonly metadata: Metadata
}

/** Scheme of the targets. */
export const SCHEME = 'conclave'
/** Events of a view after which the endpoints may differ. */
const EVENTS = ['up', 'change', 'down', 'reconnected'] as const
/** How long calls wait for the view to load before they fail, in milliseconds. */
const READY_TIMEOUT_MS = 10_000
/**
 * Delay of a new list of endpoints for each of its entries, in milliseconds. grpc-js processes the
 * whole list each time, so a long one is sent less often.
 */
const DELAY_PER_ENDPOINT_MS = 1
/** Upper bound on that delay, in milliseconds. Below the time for which an instance drains. */
const DELAY_MS_MAX = 1_000

/** Views of the services in one registry, shared by all channels. */
export class ServicePool {
  readonly registry: Registry
  readonly options: ServiceOptions
  readonly #views = new Map<string, { readonly service: Service; users: number }>()

  constructor(registry: Registry, options: ServiceOptions) {
    this.registry = registry
    this.options = options
  }

  acquire(name: string): Service {
    let entry = this.#views.get(name)
    if (entry === undefined) {
      entry = { service: this.registry.service(name, this.options, ['grpc', 'grpcs']), users: 0 }
      this.#views.set(name, entry)
    }
    entry.users++
    return entry.service
  }

  release(name: string): void {
    const entry = this.#views.get(name)
    if (entry === undefined || --entry.users > 0) return
    this.#views.delete(name)
    entry.service.close()
  }

  close(): void {
    for (const { service } of this.#views.values()) service.close()
    this.#views.clear()
  }
}

/**
 * Services of each registry, keyed by the authority in their targets,
 * `conclave://<authority>/<service>`.
 */
export const servicePools = shareWithCopies('grpc-service-pools', new Map<string, ServicePool>())

/** Resolver of one channel. */
export class RegistryResolver {
  readonly #target: GrpcTarget
  readonly #listener: ResolverListener
  readonly #config: ServiceConfig
  readonly #hasOwnPolicy: boolean
  #servicePool: ServicePool | undefined
  #service: Service | undefined
  /** Where this channel's list of endpoints starts, so that channels start at different ones. */
  #start = 0
  /** The last list of endpoints as JSON. An empty one stands for the registry's policy. */
  #reportedEndpoints: string | undefined
  #reportTimer: Timer | undefined

  constructor(target: GrpcTarget, listener: ResolverListener, channelOptions: ChannelOptions) {
    this.#target = target
    this.#listener = listener
    this.#config = readServiceConfig(channelOptions)
    this.#hasOwnPolicy = hasOwnPolicy(this.#config)
  }

  /** Returns the name that TLS certificates must match, unless the channel sets another. */
  static getDefaultAuthority({ path }: GrpcTarget): string {
    if (path.includes('/'))
      throw invalidArgument(
        `The target must have the form ${SCHEME}://<authority>/<service>, and '${path}' is not a service.`,
      )
    if (/^[\w.~-]+(:\d+)?$/.test(path)) return path
    // Other characters are not valid in HTTP/2's `:authority`.
    return domainToASCII(path).replace(/[^\w.~-]/g, '-') || path.replace(/[^\w.~-]/g, '-')
  }

  /** Starts the resolution. Later changes are reported without another call. */
  updateResolution(): void {
    if (this.#service !== undefined) return
    const authority = this.#target.authority ?? ''
    const servicePool = servicePools.get(authority)
    if (servicePool === undefined) {
      const details = `No registry is registered for '${SCHEME}://${authority}/'. Call registerConclaveResolver first.`
      queueMicrotask(() => this.#reportError(details))
      return
    }
    try {
      this.#service = servicePool.acquire(this.#target.path)
    } catch (error) {
      queueMicrotask(() => this.#reportError(messageOf(error)))
      return
    }
    this.#servicePool = servicePool
    const service = this.#service
    this.#start = service.client.random.next()
    for (const event of EVENTS) service.on(event, this.#scheduleReport)
    service.ready({ timeoutMs: READY_TIMEOUT_MS }).then(
      () => {
        if (this.#service === service) this.#report(service)
      },
      (error) => {
        if (this.#service === service && !service.isReady) this.#reportError(messageOf(error))
      },
    )
  }

  /** Stops the resolution until the next {@link updateResolution}. */
  destroy(): void {
    const service = this.#service
    if (service === undefined) return
    for (const event of EVENTS) service.off(event, this.#scheduleReport)
    this.#reportTimer?.cancel()
    this.#reportTimer = undefined
    this.#service = undefined
    this.#reportedEndpoints = undefined
    this.#servicePool?.release(this.#target.path)
  }

  /** Reports a change later. The registry's policy needs no report: it follows the view. */
  readonly #scheduleReport = (): void => {
    const service = this.#service!
    const isFinal = this.#reportedEndpoints !== undefined && !this.#hasOwnPolicy
    if (isFinal || this.#reportTimer !== undefined) return
    const delayMs = Math.min(service.size * DELAY_PER_ENDPOINT_MS, DELAY_MS_MAX)
    this.#reportTimer = service.client.clock.after(delayMs, () => {
      this.#reportTimer = undefined
      if (service.isReady) this.#report(service)
    })
  }

  #report(service: Service): void {
    const instances = this.#hasOwnPolicy ? service.pickable() : []
    const endpoints = createEndpoints(instances, this.#start)
    const text = JSON.stringify(endpoints)
    if (text === this.#reportedEndpoints) return
    this.#reportedEndpoints = text
    // Given an empty list, the policies of grpc-js make calls wait forever. The registry's policy
    // fails them.
    const policy = new RegistryPolicyConfig(service, this.#servicePool!.options)
    const config = endpoints.length === 0 ? replacePolicy(this.#config, policy) : null
    if (typeof this.#listener === 'function')
      this.#listener({ ok: true, value: endpoints }, {}, config && { ok: true, value: config }, '')
    else this.#listener.onSuccessfulResolution(endpoints, config, null, null, {})
  }

  #reportError(details: string): void {
    const error = { code: status.UNAVAILABLE, details, metadata: new Metadata() }
    if (typeof this.#listener === 'function') this.#listener({ ok: false, error }, {}, null, '')
    else this.#listener.onError(error)
  }
}

/** The fields of a service config that are read here. Others are passed on. */
interface ServiceConfig {
  readonly loadBalancingConfig?: readonly object[]
  readonly loadBalancingPolicy?: string
  readonly methodConfig?: readonly { readonly timeout?: unknown }[]
}

/** Returns the channel's own service config, which grpc-js has already validated. */
function readServiceConfig(options: ChannelOptions): ServiceConfig {
  return JSON.parse(options['grpc.service_config'] || '{}') as ServiceConfig
}

/** Whether a service config chooses a policy other than `round_robin`. */
function hasOwnPolicy({ loadBalancingConfig, loadBalancingPolicy }: ServiceConfig): boolean {
  const [name = loadBalancingPolicy] = Object.keys(loadBalancingConfig?.[0] ?? {})
  return name !== undefined && name.toLowerCase() !== 'round_robin'
}

/** Returns the config with another policy, in the form that grpc-js expects from a resolver. */
function replacePolicy(config: ServiceConfig, policy: object): ServiceConfig {
  const methodConfig = (config.methodConfig ?? []).map((method) =>
    typeof method.timeout === 'string'
      ? { ...method, timeout: parseDuration(method.timeout) }
      : method,
  )
  return { ...config, loadBalancingConfig: [policy], methodConfig }
}

/** Parses a duration such as `1.5s`. */
function parseDuration(text: string): { readonly seconds: number; readonly nanos: number } {
  const seconds = Number.parseFloat(text)
  return { seconds: Math.floor(seconds), nanos: Math.round((seconds % 1) * 1e9) }
}
