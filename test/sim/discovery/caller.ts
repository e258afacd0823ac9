/** A process that keeps calling all services, and compares its views with the facts. */

import { sleep } from '../../../client/internal.js'
import { Registry, type Service } from '../../../recipes/index.js'
import type { ClientProcess } from '../../support/simulator/simulation.js'
import type { DiscoveryPlan } from '../plans/plan.js'
import type { ServiceEnvironment } from '../runs/services.js'
import { type Facts, findBrokenRule } from './discovery-rules.js'
import { GATEWAY_SERVICE } from './operator.js'
import { KEEP_ALIVE_MS, type Listener, type ServiceNetwork } from './service-network.js'

/** Time without a change after which a view must be right: two probes, or one renewal. */
const STABLE_MS = 5_000
/** The same after the link to the store has been restored. */
const RECONNECT_MS = 10_000
/** A caller forgets a vanished instance that it has not needed for a minute. */
const UNNEEDED_MS = 55_000

/** What the store has, by instance. */
export type Listings = ReadonlyMap<Listener, Facts['listing']>

/** One caller. */
export class Caller {
  readonly process: ClientProcess
  /** Number of faults that cut it off from the store. */
  storeCuts = 0
  readonly #network: ServiceNetwork
  readonly #seesResponses: boolean
  readonly #views: readonly Service[]
  readonly #responded = new Set<string>()
  readonly #refused = new Set<string>()
  readonly #lost = new Set<Listener>()
  /** When the caller could last pick each instance that it has had no reason to drop. */
  readonly #followed = new Map<Listener, number>()
  /** The instances whose last call has failed. */
  readonly #failed = new Set<string>()
  readonly #proxyErrors = new Map<string, number>()
  readonly #returned = new Set<string>()
  /** The views that broke a rule at the last check. */
  readonly #suspected = new Set<Service>()
  readonly #linkCutMs = new Map<string, number>()
  #storeCutMs = Number.NEGATIVE_INFINITY
  /** For each service, its last facts and since when they hold. */
  readonly #stable = new Map<string, { readonly text: string; readonly sinceMs: number }>()

  /** @param seesResponses false for a program that takes the errors of a proxy for responses. */
  constructor(
    name: string,
    seesResponses: boolean,
    { createProcess, endpoints, plan }: ServiceEnvironment<DiscoveryPlan>,
    network: ServiceNetwork,
  ) {
    this.process = createProcess(name)
    this.#network = network
    this.#seesResponses = seesResponses
    const registry = new Registry(this.process.connect(endpoints), 'conclave/services')
    registry.checks.dial = network.createDial(name, this.process.clock)
    const names = [...plan.instances.map((_, i) => `service${i}`), GATEWAY_SERVICE]
    this.#views = names.map((service) => registry.service(service, {}, seesResponses))
    this.#views.at(-1)!.on('change', ({ id, status }) => {
      if (status === 'up') this.#returned.add(id)
    })
    for (const view of this.#views) void this.#keepCalling(view, plan.callEveryMs)
  }

  /** Call it often. Returns a broken rule, and counts the cases that the rules were given. */
  check(listings: Listings, nowMs: number, count: (name: string) => void): string | undefined {
    if (this.storeCuts > 0) this.#storeCutMs = nowMs
    for (const view of this.#views) {
      const pickable = new Set(view.pickable().map(({ id }) => id))
      const all = [...listings.keys()]
        .filter(({ service }) => service === view.name)
        .map((listener) => this.#collectFacts(listener, listings, pickable, nowMs))
      const text = JSON.stringify(all)
      if (this.#stable.get(view.name)?.text !== text)
        this.#stable.set(view.name, { text, sinceMs: nowMs })
      const isStable =
        nowMs - this.#stable.get(view.name)!.sinceMs > STABLE_MS &&
        nowMs - this.#storeCutMs > RECONNECT_MS
      if (isStable) count(view.protecting ? 'checks of a protecting view' : 'checks of a view')
      else for (const { listener } of all) this.#proxyErrors.delete(listener.id)
      const broken = findBrokenRule(all, {
        ...{ isStable, pickable, seesResponses: this.#seesResponses },
        ...{ proxyErrors: this.#proxyErrors, returned: this.#returned },
      })
      // The caller can hear of a deletion a moment before the observer, whose facts then change.
      const isEarly = broken?.startsWith('D1 ') && !this.#suspected.has(view)
      this.#suspected[broken === undefined ? 'delete' : 'add'](view)
      if (broken !== undefined && !isEarly)
        return `${this.process.name} picks from [${[...pickable]}]: ${broken}`
    }
    return undefined
  }

  #collectFacts(
    listener: Listener,
    listings: Listings,
    pickable: Set<string>,
    nowMs: number,
  ): Facts {
    const { id, address } = listener
    const listing = listings.get(listener)!
    const host = this.#network.hosts.get(address)
    const isCut = this.#network.isCut(this.process.name, address)
    if (isCut) this.#linkCutMs.set(address, nowMs)
    // A probe that is open when the host dies ends like one over a link that is cut.
    if (host === 'lost' && !this.#lost.has(listener)) {
      this.#lost.add(listener)
      if (listing === 'vanished') this.#linkCutMs.set(address, nowMs)
    }
    const isDisturbed = isCut || this.storeCuts > 0 || this.#failed.has(id)
    const isUnneeded = nowMs - this.#followed.get(listener)! > UNNEEDED_MS
    const mayStart = listing === 'up' && nowMs - this.#storeCutMs > RECONNECT_MS
    if (isDisturbed || isUnneeded || listener.state !== 'serving') this.#followed.delete(listener)
    else if (pickable.has(id) && (mayStart || this.#followed.has(listener)))
      this.#followed.set(listener, nowMs)
    const next = typeof host === 'object' && host !== listener ? host : undefined
    return {
      ...{ listener, listing, isFollowed: this.#followed.has(listener) },
      isReachable: nowMs - (this.#linkCutMs.get(address) ?? -KEEP_ALIVE_MS) >= KEEP_ALIVE_MS,
      hasRefused: this.#refused.has(id),
      successor: next ? (listings.get(next) === 'up' ? 'registered' : 'unregistered') : 'none',
    }
  }

  async #keepCalling(view: Service, everyMs: number): Promise<void> {
    for (;;) {
      await sleep(this.process.clock, everyMs)
      if (view.pickable().length === 0) continue
      const picked = view.pick()
      const { id, address } = picked.instance
      const found = this.#network.reach(this.process.name, address)
      if (found === 'refused' && this.#responded.has(id)) this.#refused.add(id)
      const isAnswered = typeof found === 'object' && found.state === 'serving'
      if (isAnswered) this.#responded.add(id)
      this.#failed[isAnswered ? 'delete' : 'add'](id)
      const isProxyError = typeof found === 'object' && found.state === 'ended'
      if (isProxyError) this.#proxyErrors.set(id, (this.#proxyErrors.get(id) ?? 0) + 1)
      const code = found === 'refused' ? 'ECONNREFUSED' : isProxyError ? 502 : 'ETIMEDOUT'
      picked.done(isAnswered || (isProxyError && !this.#seesResponses) ? undefined : { code })
    }
  }
}
