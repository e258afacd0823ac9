/** A process that keeps calling all services, and compares its views with the facts. */

import { sleep } from '../../../client/internal.js'
import { Registry, type Service } from '../../../recipes/index.js'
import type { ClientProcess } from '../../simulator/simulation.js'
import type { DiscoveryPlan } from '../plans/plan.js'
import type { ServiceEnvironment } from '../runs/services.js'
import { type Facts, findBrokenRule } from './discovery-rules.js'
import { GATEWAY_SERVICE } from './operator.js'
import type { Listener, ServiceNetwork } from './service-network.js'

/** Time without a change after which a view must be right: the pause between probes, and one probe. */
const STABLE_MS = 5_000
/** The same after the link to the store has been restored. */
const RECONNECT_MS = 10_000
/** How long a vanished instance with another protocol stays. */
const SHORT_MS = 60_000
/** Upper bound on the time between a change in the store and a caller's or the checker's notice of it. */
const DELAY_MS = 1_000

/** What has happened to an instance since it last came up. */
interface History {
  readonly firstUpMs: number
  lastUpMs: number
  /** Whether each probe has connected. */
  readonly probes: boolean[]
  /** Whether a probe is under way. */
  isProbing?: boolean
}

/** What the store has, by instance. `left`: the key was deleted while it was not `up`. */
export type Listings = ReadonlyMap<Listener, Facts['listing'] | 'left'>

/** One caller. */
export class Caller {
  readonly process: ClientProcess
  /** Number of faults that cut it off from the store. */
  #storeCuts = 0
  readonly #network: ServiceNetwork
  readonly #threshold: number
  readonly #views: readonly Service[]
  readonly #histories = new Map<string, History>()
  /** The instances that were `up` while it was connected. A compaction may have hidden the others. */
  readonly #told = new Set<Listener>()
  /** The instances that left during its outage. After a compaction, it sees only that their leases have ended. */
  readonly #leftUnseen = new Set<Listener>()
  /** The listings at the last check. */
  #before: Listings = new Map()
  /** The instances that it has started to probe again since the last check. */
  readonly #probed = new Set<string>()
  /** The registered instances that it could pick before an outage. */
  readonly #lastList = new Set<string>()
  /** The instances that have refused a probe or a call. They have ended. */
  readonly #refused = new Set<string>()
  readonly #returned = new Set<string>()
  /** The views that broke a rule at the last check. */
  readonly #suspected = new Set<Service>()
  #connectedMs = 0
  #storeCutMs = Number.NEGATIVE_INFINITY
  /** For each service, its last facts and since when they hold. */
  readonly #stable = new Map<string, { readonly text: string; readonly sinceMs: number }>()

  /** @param threshold 0 leaves the option out. */
  constructor(
    name: string,
    threshold: number,
    { createProcess, endpoints, plan }: ServiceEnvironment<DiscoveryPlan>,
    network: ServiceNetwork,
  ) {
    this.process = createProcess(name)
    this.#network = network
    this.#threshold = threshold
    const registry = new Registry(this.process.connect(endpoints), 'conclave/services')
    registry.checks.dial = network.createDial(name, this.process.clock, (id, found) => {
      const history = this.#histories.get(id)
      if (history !== undefined) history.isProbing = found === undefined
      if (found !== undefined) history?.probes.push(typeof found === 'object')
      else if (history?.probes.length) this.#probed.add(id)
      if (found === 'refused') this.#refused.add(id)
    })
    const options = threshold > 0 ? { protectThreshold: threshold } : {}
    const names = [...plan.instances.map((_, i) => `service${i}`), GATEWAY_SERVICE]
    this.#views = names.map((service) => registry.service(service, options))
    this.#views.at(-1)!.on('change', ({ id, status }) => {
      if (status === 'up') this.#returned.add(id)
    })
    for (const view of this.#views) void this.#keepCalling(view, plan.callEveryMs)
  }

  /** Notes that a fault cuts it off from the store, or with -1 that the fault has ended. */
  countStoreCut(change: 1 | -1): void {
    this.#storeCuts += change
    // It may get a new list even between two checks.
    if (this.#storeCuts === 0) this.#lastList.clear()
  }

  /** Call it often. Returns a broken rule, and counts the cases that the rules were given. */
  check(listings: Listings, nowMs: number, count: (name: string) => void): string | undefined {
    if (this.#storeCuts > 0) this.#storeCutMs = nowMs
    else this.#connectedMs = nowMs
    this.#recordListings(listings, nowMs)
    const overProbed = new Set(
      [...listings.keys()]
        .filter(
          ({ id, protocol }) => protocol !== 'http' && (this.#readProbes(id) ?? []).length > 1,
        )
        .map(({ id }) => id),
    )
    const isOutage = nowMs - this.#connectedMs > DELAY_MS
    if (isOutage) count('checks in an outage')
    for (const view of this.#views) {
      const pickable = new Set(view.pickable().map(({ id }) => id))
      const all = [...listings.keys()]
        .filter(({ service }) => service === view.name)
        .map((listener) => this.#collectFacts(listener, listings, nowMs))
      const text = JSON.stringify(all)
      if (this.#stable.get(view.name)?.text !== text)
        this.#stable.set(view.name, { text, sinceMs: nowMs })
      const isStable =
        nowMs - this.#stable.get(view.name)!.sinceMs > STABLE_MS &&
        nowMs - this.#storeCutMs > RECONNECT_MS
      if (isStable) count(view.protecting ? 'checks of a protecting view' : 'checks of a view')
      for (const { listener, listing } of isOutage ? [] : all)
        if (listing !== 'up' || !pickable.has(listener.id)) this.#lastList.delete(listener.id)
        else if (isStable) this.#lastList.add(listener.id)
      const broken = findBrokenRule(all, {
        ...{ isStable, pickable, threshold: this.#threshold, returned: this.#returned },
        ...{ overProbed, probed: this.#probed, lastList: isOutage ? this.#lastList : new Set() },
      })
      // The caller can hear of a change a moment before the observer, whose facts then change.
      const isEarly = /^D[1345] /.test(broken ?? '') && !this.#suspected.has(view)
      this.#suspected[broken === undefined ? 'delete' : 'add'](view)
      if (broken !== undefined && !isEarly)
        return `${this.process.name} picks from [${[...pickable]}]: ${broken}`
    }
    this.#probed.clear()
    return undefined
  }

  #recordListings(listings: Listings, nowMs: number): void {
    for (const [listener, listing] of listings) {
      const isConnected = nowMs - this.#storeCutMs > RECONNECT_MS
      if (listing !== this.#before.get(listener))
        this.#leftUnseen[listing === 'left' && !isConnected ? 'add' : 'delete'](listener)
      if (listing !== 'up') continue
      if (isConnected) this.#told.add(listener)
      if (this.#before.get(listener) === 'up') this.#histories.get(listener.id)!.lastUpMs = nowMs
      else this.#histories.set(listener.id, { firstUpMs: nowMs, lastUpMs: nowMs, probes: [] })
    }
    this.#before = new Map(listings)
  }

  /** Returns the probes since an instance came up; undefined if the caller may have heard of that late. */
  #readProbes(id: string): readonly boolean[] | undefined {
    const history = this.#histories.get(id)
    return history && history.firstUpMs - this.#storeCutMs > RECONNECT_MS
      ? history.probes
      : undefined
  }

  #collectFacts(listener: Listener, listings: Listings, nowMs: number): Facts {
    const { id, address, protocol, state } = listener
    const [stored, isUnseen] = [listings.get(listener)!, this.#leftUnseen.has(listener)]
    const listing = stored !== 'left' ? stored : isUnseen ? 'vanished' : 'not-up'
    const rivals = [...listings].filter(([one]) => one !== listener && one.address === address)
    const mayBeTaken = state === 'ended' && rivals.length > 0
    const probes = this.#readProbes(id)
    const facts = (counts: Facts['counts']): Facts => ({ listener, listing, counts })
    // A probe in an outage may have found that it has ended.
    if (listing === 'up')
      return facts(mayBeTaken || (state === 'ended' && probes === undefined) ? 'maybe' : 'yes')
    if (listing !== 'vanished' || rivals.some(([, other]) => other === 'up')) return facts('no')
    if (this.#refused.has(id)) return facts('no')
    const isUncertain = mayBeTaken || isUnseen || !this.#told.has(listener)
    if (protocol === 'http') {
      const connects = typeof this.#network.reach(this.process.name, address) === 'object'
      if (connects) return facts(isUncertain ? 'maybe' : 'yes')
      // It counts until a probe has failed.
      const history = this.#histories.get(id)
      return facts(history?.isProbing && history.probes.at(-1) !== false ? 'maybe' : 'no')
    }
    const leftMs = this.#histories.get(id)?.lastUpMs ?? nowMs
    const hasExpired = nowMs - Math.max(leftMs, this.#storeCutMs + RECONNECT_MS) > SHORT_MS
    if (hasExpired || probes?.[0] === false) return facts('no')
    return facts(mayBeTaken || !probes || nowMs - leftMs > SHORT_MS - DELAY_MS ? 'maybe' : 'yes')
  }

  async #keepCalling(view: Service, everyMs: number): Promise<void> {
    for (;;) {
      await sleep(this.process.clock, everyMs)
      if (view.pickable().length === 0) continue
      const picked = view.pick()
      const found = this.#network.reach(this.process.name, picked.instance.address)
      const isAnswered = typeof found === 'object' && found.state === 'serving'
      const code = found === 'refused' ? 'ECONNREFUSED' : 'ETIMEDOUT'
      if (found === 'refused') this.#refused.add(picked.instance.id)
      picked.done(isAnswered ? undefined : { code })
    }
  }
}
