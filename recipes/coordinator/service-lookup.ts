/** Finds instances of any protocol, for programs that have their own clients. */

import {
  checkNotNegative,
  checkOptions,
  checkSignal,
  type OptionTable,
} from '../../client/internal.js'
import { getSharedCopy } from '../core/cached-values.js'
import { checkSegment } from '../core/checks/names.js'
import { runWait } from '../core/waiting/wait-context.js'
import { HttpServices } from '../registry/http-services.js'
import { hostPort, type Instance } from '../registry/instance.js'
import { InstancePicker, LOAD_MS, type Target } from '../registry/instance-picker.js'
import { checkPreferences, type Preferences } from '../registry/preferences.js'
import type { Registry } from '../registry/registry.js'
import type { Service } from '../registry/service.js'
import type { DiscoveryOptions } from './options.js'
import { checkShardAddress, OwnerPicker, type Route, type ShardAddress } from './owner-picker.js'
import { ShardViews } from './shard-views.js'

/** How `Coordinator.fetch` and `Coordinator.resolve` choose an instance. */
export interface RouteOptions {
  /** How long to wait for an instance, or for a shard's owner, in milliseconds. Default: 10,000. */
  readonly waitMs?: number | undefined
  /** With the policy `consistent-hash`, calls with one key get the same instance. Default: any instance. */
  readonly key?: string | undefined
  /**
   * Calls go to the usable instances that match the first entry that any of them matches, or else to
   * all. Usable means up, not ejected, and not yet tried in this call. Default: `discovery.prefer`.
   */
  readonly prefer?: Preferences | undefined
  /** Chooses the owner of this shard, whatever its status. `key`, `prefer` and the circuit breaker do not apply. */
  readonly shard?: ShardAddress | undefined
}

/** Options for `Coordinator.resolve`. */
export interface ResolveOptions extends RouteOptions {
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
  waitMs: true,
  key: true,
  prefer: true,
  shard: true,
  signal: checkSignal,
}

/** Default time that a call waits for an instance, in milliseconds. */
const WAIT_MS = 10_000

/** `resolve` and `instances` of one coordinator. */
export class ServiceLookup {
  readonly #registry: Registry
  readonly #options: DiscoveryOptions
  readonly #prefer: Preferences | undefined
  readonly #shards: ShardViews
  /** The views of `resolve`, which close when they are no longer used. */
  readonly #used: HttpServices
  readonly #kept = new Map<string, Service>()

  /** @param shardsPrefix the prefix of all services' sets of shards. */
  constructor(registry: Registry, { prefer, ...options }: DiscoveryOptions, shardsPrefix: string) {
    this.#prefer = prefer
    this.#shards = new ShardViews(registry.client, shardsPrefix)
    this.#registry = registry
    this.#options = options
    this.#used = new HttpServices(registry, options, LOAD_MS)
  }

  /** See `Coordinator.instances`. */
  getView(name: string): Service {
    let service = this.#kept.get(name)
    if (service === undefined) {
      service = this.#registry.service(name, this.#options)
      service.prefer = this.#prefer
      service.onClose(() => this.#kept.delete(name))
      this.#kept.set(name, service)
    }
    return service
  }

  /** @throws {ConclaveError} `invalid-argument`. */
  createRoute({ waitMs = WAIT_MS, key, prefer = this.#prefer, shard }: RouteOptions): Route {
    checkNotNegative(waitMs, 'waitMs')
    if (prefer !== this.#prefer) checkPreferences(prefer)
    if (shard !== undefined) checkShardAddress(shard)
    const getKey = (service: Service) => chooseKey(service, this.#options, key)
    return { waitMs, getKey, prefer, shard, views: this.#shards }
  }

  /** See `Coordinator.resolve`. */
  async resolve(name: string, options: ResolveOptions): Promise<ResolvedInstance> {
    checkSegment(name, 'service')
    checkOptions(options, RESOLVE_OPTIONS)
    const [route, { signal }] = [this.createRoute(options), options]
    const info = { label: `an instance of '${name}'` }
    const instance = await runWait(this.#registry.client, info, { signal }, (waiting) => {
      const picking = { ...route, name, isHost: false, signal: waiting.signal }
      const picker = new (route.shard ? OwnerPicker : InstancePicker)(this.#used, picking)
      return waiting.race(picker.useNext(releaseTarget), 0)
    })
    const address = hostPort(instance)
    return { ...instance, hostPort: address, url: `${instance.protocol || 'http'}://${address}` }
  }

  close(): void {
    this.#used.close()
    this.#shards.close()
  }
}

/** Ends a pick without a result, since the program sends the request itself. */
function releaseTarget({ instance, picked }: Target): Instance {
  picked?.[Symbol.dispose]()
  return picked ? instance : getSharedCopy(instance)
}

/** Returns the key for a pick. One policy applies to all services, so a call need not have a key. */
function chooseKey(
  { client }: Service,
  { policy }: DiscoveryOptions,
  key: string | undefined,
): string | undefined {
  return policy === 'consistent-hash' ? (key ?? String(client.random.next())) : undefined
}
