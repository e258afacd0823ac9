/** Finds instances of any protocol, for programs that have their own clients. */

import {
  checkNotNegative,
  checkOptions,
  checkSignal,
  type OptionTable,
} from '../../client/internal.js'
import { checkSegment } from '../core/checks/names.js'
import { runWait } from '../core/waiting/wait-context.js'
import { HttpServices } from '../registry/http-services.js'
import { hostPort, type Instance } from '../registry/instance.js'
import { InstancePicker, LOAD_MS, type Target } from '../registry/instance-picker.js'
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

const RESOLVE_OPTIONS: OptionTable<ResolveOptions> = {
  waitMs: checkNotNegative,
  key: true,
  signal: checkSignal,
}

/** Default time that a call waits for an instance, in milliseconds. */
export const WAIT_MS = 10_000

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
    checkOptions(options, RESOLVE_OPTIONS)
    const { waitMs = WAIT_MS, key, signal } = options
    const info = { label: `an instance of '${name}'` }
    const getKey = (service: Service) => chooseKey(service, this.#options, key)
    const instance = await runWait(this.#registry.client, info, { signal }, (waiting) => {
      const picking = { name, isHost: false, waitMs, signal: waiting.signal, getKey }
      return waiting.race(new InstancePicker(this.#used, picking).useNext(releaseTarget), 0)
    })
    const address = hostPort(instance)
    return { ...instance, hostPort: address, url: `${instance.protocol || 'http'}://${address}` }
  }

  close(): void {
    this.#used.close()
  }
}

/** Ends a pick without a result, since the program sends the request itself. */
function releaseTarget({ instance, picked }: Target): Instance {
  picked?.[Symbol.dispose]()
  return instance
}

/** Returns the key for a pick. One policy applies to all services, so a call need not have a key. */
export function chooseKey(
  { client }: Service,
  { policy }: DiscoveryOptions,
  key: string | undefined,
): string | undefined {
  return policy === 'consistent-hash' ? (key ?? String(client.random.next())) : undefined
}
