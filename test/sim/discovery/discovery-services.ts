/**
 * Deploys, kills, blocks and cuts off instances, and passes their addresses on to other services. Some
 * stand behind proxies. Callers lose their links to instances and to the store independently.
 * discovery-rules.ts checks their views.
 */

import { sleep } from '../../../client/internal.js'
import { Coordinator } from '../../../recipes/index.js'
import type { Violation } from '../../checkers/operation.js'
import type { ClientProcess } from '../../simulator/simulation.js'
import type { SeededRandom } from '../../support/random.js'
import { type EpisodeContext, type Episodes, pickSome } from '../faults/episodes.js'
import { directionsBetween } from '../faults/link-cuts.js'
import type { DiscoveryPlan } from '../plans/plan.js'
import type { Fleet } from '../runs/fleet.js'
import type { ServiceEnvironment, Services } from '../runs/services.js'
import { Caller } from './caller.js'
import type { Facts } from './discovery-rules.js'
import { Operator } from './operator.js'
import { type Listener, ServiceNetwork } from './service-network.js'

const FAULTS = {
  ...{ deploy: 2, killProcess: 3, killHost: 2, block: 2 },
  ...{ cutInstancesFromStore: 4, cutCallerFromStore: 1, cutCallerFromInstances: 1 },
  ...{ switchByScript: 2, restartNeighbour: 2 },
}
const CHECK_MS = 250
/** Time after the faults for which the checks go on, in milliseconds. */
const AFTER_MS = 25_000
const PREFIX = 'conclave/services/'

interface Running {
  readonly listener: Listener
  readonly process: ClientProcess
  readonly app: Coordinator
  isLeaving: boolean
}

/** The instances and callers of a run. */
export class DiscoveryServices implements Services {
  readonly counts: Record<string, number> = {}
  readonly #fleet: Fleet
  readonly #environment: ServiceEnvironment<DiscoveryPlan>
  readonly #random: SeededRandom
  readonly #network = new ServiceNetwork()
  readonly #all = new Map<string, Running>()
  readonly #listings = new Map<Listener, Facts['listing'] | 'left'>()
  readonly #callers: readonly Caller[]
  /** Follows the store, and has no faults. */
  readonly #observer: ClientProcess
  readonly #operator: Operator
  #violation: Violation | undefined

  constructor(fleet: Fleet, environment: ServiceEnvironment<DiscoveryPlan>) {
    const { plan, simulation, endpoints } = environment
    this.#fleet = fleet
    this.#environment = environment
    this.#random = simulation.fork('instances')
    this.#observer = environment.createProcess('observer')
    const client = this.#observer.connect(endpoints)
    this.#operator = new Operator(client, (listener) => this.#listen(listener))
    client
      .cache(PREFIX)
      .on('change', ({ keyString, after }) => this.#record(keyString, after?.text()))
    for (const [i, count] of plan.instances.entries())
      for (let k = 0; k < count; k++) this.#start(`service${i}`)
    this.#callers = plan.thresholds.map(
      (threshold, i) => new Caller(`caller${i}`, threshold, environment, this.#network),
    )
    void this.#keepChecking()
  }

  beginFaults(episodes: Episodes): void {
    episodes.begin('discovery', this.#environment.plan.faults, (context) => this.#inject(context))
  }

  async checkProgress(): Promise<Violation | undefined> {
    await sleep(this.#environment.simulation.clock, AFTER_MS)
    for (const { listener } of this.#live)
      if (this.#listings.get(listener) !== 'up')
        this.#violation ??= { rule: 'discovery', message: `${listener.id} is not up again` }
    return this.#violation
  }

  stop(): void {
    for (const { process } of [...this.#all.values(), ...this.#callers]) process.kill()
    this.#observer.kill()
  }

  get #live(): Running[] {
    return [...this.#all.values()].filter(({ isLeaving }) => !isLeaving)
  }

  #count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1
  }

  #record(key: string, value: string | undefined): void {
    const listener = [...this.#listings.keys()].find(({ id }) => key.endsWith(`/${id}`))
    if (listener === undefined) return
    const wasUp = this.#listings.get(listener) === 'up'
    if (value !== undefined) this.#listings.set(listener, value.includes('"up"') ? 'up' : 'not-up')
    else if (wasUp)
      this.#listings.set(listener, this.#all.has(listener.id) ? 'vanished' : 'deleted')
    else this.#listings.set(listener, 'left')
  }

  #listen(listener: Listener): void {
    const { id, service, address, front } = listener
    this.#network.hosts.set(address, listener)
    this.#listings.set(listener, 'not-up')
    this.#environment.simulation.log.add(id, `of ${service} listens at ${address}; front: ${front}`)
  }

  async #keepChecking(): Promise<void> {
    const { clock, log } = this.#environment.simulation
    while (this.#violation === undefined) {
      await sleep(this.#observer.clock, CHECK_MS)
      for (const caller of this.#callers) {
        const message = caller.check(this.#listings, clock.now(), (name) => this.#count(name))
        if (message === undefined) continue
        log.add('checker', message)
        this.#violation ??= { rule: 'discovery', message }
      }
    }
  }

  /** Starts an instance, which listens at once, registers soon, and is ready after a while. */
  #start(service: string, address = `10.0.0.${this.#all.size}`): void {
    const { createProcess, endpoints, plan } = this.#environment
    const id = `i${this.#all.size}`
    const front = this.#random.chance(plan.proxyShare) ? 'proxy' : 'none'
    const protocol = this.#random.chance(plan.otherProtocolShare) ? 'redis' : 'http'
    const listener: Listener = {
      service,
      id,
      address,
      front,
      protocol,
      state: 'serving',
      isReady: false,
    }
    const process = createProcess(id)
    const releaseOn = this.#random.chance(plan.exitShare) ? 'exit' : 'expiry'
    const client = process.connect(endpoints)
    const app = new Coordinator({ service, instance: id, client, releaseOn })
    this.#all.set(id, { listener, process, app, isLeaving: false })
    this.#listen(listener)
    process.clock.after(this.#random.pick([0, 1_000, 8_000]), () => {
      listener.isReady = true
    })
    process.clock.after(this.#random.pick([500, 500, 4_000]), () => {
      // Fails if the instance closes first.
      app.register({ address, port: 80, protocol, health: () => listener.isReady }).catch(() => {})
    })
  }

  async #inject(context: EpisodeContext): Promise<void> {
    const { random } = context
    const [fault, one, caller] = [
      random.weighted(FAULTS),
      random.pick(this.#live),
      random.pick(this.#callers),
    ]
    const siblings = this.#live.filter(({ listener }) => listener.service === one.listener.service)
    const some = random.chance(0.3) ? siblings : pickSome(random, siblings)
    const wait = () => context.wait(random.between(1, 2 * context.settings.forMs))
    if (one.listener.state === 'blocked' && (fault === 'block' || fault === 'deploy')) return
    this.#count(fault)
    context.log(
      one.listener.id,
      `${fault}; ${caller.process.name}; ${some.map(({ listener }) => listener.id)}`,
    )
    if (fault === 'block') {
      one.listener.state = 'blocked'
      one.process.block()
      await wait()
      if (one.isLeaving) return
      one.listener.state = 'serving'
      one.process.unblock()
    } else if (fault === 'cutInstancesFromStore') await this.#cutFromStore(some, wait())
    else if (fault === 'cutCallerFromStore') {
      caller.countStoreCut(1)
      await this.#cutFromStore([caller], wait())
      caller.countStoreCut(-1)
    } else if (fault === 'cutCallerFromInstances') {
      for (const { listener } of some) this.#network.cut(caller.process.name, listener.address, 1)
      await wait()
      for (const { listener } of some) this.#network.cut(caller.process.name, listener.address, -1)
    } else if (fault === 'switchByScript')
      await this.#operator.switchInstance('service0', random.chance(0.5))
    else if (fault === 'restartNeighbour') await this.#operator.restartNeighbour()
    else await this.#replace(one, fault, context)
  }

  async #cutFromStore(
    all: readonly { process: ClientProcess }[],
    until: Promise<void>,
  ): Promise<void> {
    const { cuts, machines } = this.#fleet
    const links = directionsBetween(
      all.map(({ process }) => process.name),
      machines.map(({ name }) => name),
    )
    cuts.cut(links)
    await until
    cuts.heal(links)
  }

  /** Ends an instance and starts another. Often an instance of the other service takes its address. */
  async #replace(one: Running, fault: string, { random, wait }: EpisodeContext): Promise<void> {
    const { service, address } = one.listener
    one.isLeaving = true
    this.#start(service)
    if (fault === 'deploy') await one.app.close({ timeoutMs: 3_000 })
    // A dead host closes no connection.
    if (fault === 'killHost') void this.#cutFromStore([one], wait(60_000))
    one.process.kill()
    one.listener.state = 'ended'
    if (fault === 'killHost') this.#network.hosts.set(address, 'lost')
    else if (one.listener.front === 'none') this.#network.hosts.set(address, 'refused')
    await wait(random.pick([500, 3_000, 15_000]))
    if (random.chance(0.6)) this.#start(service === 'service0' ? 'service1' : 'service0', address)
    // A program that is no service gets the port.
    else if (random.chance(0.5)) this.#network.hosts.set(address, one.listener)
  }
}
