/** Network faults: partitions, one-way cuts, and links that lose, duplicate or delay messages. */

import type { Link } from '../../simulator/link.js'
import type { Simulation } from '../../simulator/simulation.js'
import type { NETWORK_FAULTS } from '../plans/fault-kinds.js'
import type { Fleet } from '../runs/fleet.js'
import { type Episode, type EpisodeContext, pickSome, shuffle } from './episodes.js'
import { type Direction, directionsAmong, directionsBetween, type LinkCuts } from './link-cuts.js'
import { drawPartition } from './partitions.js'

/** Fields of a link that hold the probability of a fault in each batch of Raft messages. */
type LinkRate = 'loss' | 'duplicate' | 'replay' | 'reorder'

/** Bounds for the factor by which the latency of a slow link increases. */
const SLOW_FACTOR_MIN = 3
const SLOW_FACTOR_MAX = 100
/** Maximum mean latency of a slow link in milliseconds. */
const SLOW_MS_MAX = 2_000

/** Returns the episode that injects each kind of fault. */
export function networkFaults(
  fleet: Fleet,
): Readonly<Record<(typeof NETWORK_FAULTS)[number], Episode>> {
  const network = new NetworkFaults(fleet)
  const rates =
    (rate: LinkRate): Episode =>
    (context) =>
      network.applyRate(context, rate)
  return {
    partition: (context) => network.partition(context),
    cutOneWay: (context) => network.cutOneWay(context),
    cutClients: (context) => network.cutClients(context),
    refuse: (context) => network.refuse(context),
    resetConnections: (context) => network.resetConnections(context),
    loss: rates('loss'),
    duplicate: rates('duplicate'),
    replay: rates('replay'),
    reorder: rates('reorder'),
    slowLinks: (context) => network.slowLinks(context),
    clog: (context) => network.clog(context),
    swizzleClog: (context) => network.swizzleClog(context),
    breakConnections: (context) => network.breakConnections(context),
  }
}

/**
 * Faults that do not always take effect, with the network's counter that shows how often they did.
 */
const COUNTED = {
  loss: 'messagesLost',
  duplicate: 'messagesDuplicated',
  replay: 'messagesReplayed',
  reorder: 'messagesReordered',
  refuse: 'connectionsRefusedByLink',
  invalidCertificate: 'certificatesRejected',
} as const

/** Returns how often these faults took effect, by kind. */
export function countNetworkFaults({ network }: Simulation): Record<string, number> {
  const counts = Object.entries(COUNTED).map(
    ([kind, counter]) => [kind, network.counts.get(counter)] as const,
  )
  return Object.fromEntries(counts.filter(([, times]) => times > 0))
}

class NetworkFaults {
  readonly #fleet: Fleet
  readonly #simulation: Simulation
  readonly #cuts: LinkCuts
  /**
   * Links that a fault has changed, as `<kind> <from>><to>`. Another fault of the same kind must
   * not use them until the change is undone.
   */
  readonly #claims = new Set<string>()

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    this.#simulation = fleet.simulation
    this.#cuts = fleet.cuts
  }

  async partition(context: EpisodeContext): Promise<void> {
    const { random } = context
    const nodes = this.#members()
    // Half of the partitions also separate clients. In the others, clients reach all members.
    if (random.chance(0.5)) nodes.push(...this.#clients())
    const { shape, pairs } = drawPartition(random, nodes)
    if (pairs.length === 0) return
    context.recordFault('network', `${shape} ${pairs.map((pair) => pair.join('|')).join(' ')}`)
    await this.#cutFor(
      context,
      pairs.flatMap(([a, b]) => directionsBetween([a], [b])),
    )
  }

  async cutOneWay(context: EpisodeContext): Promise<void> {
    const { random } = context
    const all = directionsAmong(this.#members())
    if (all.length === 0) return
    const chosen = random.chance(0.5) ? [random.pick(all)] : pickSome(random, all)
    context.recordFault(
      'network',
      `one way ${chosen.map(({ from, to }) => `${from}>${to}`).join(' ')}`,
    )
    await this.#cutFor(context, chosen)
  }

  async cutClients(context: EpisodeContext): Promise<void> {
    const { random } = context
    const members = pickSome(random, this.#members())
    const clients = random.chance(0.5) ? this.#clients() : pickSome(random, this.#clients())
    context.recordFault('network', `${members.join()} and clients ${clients.join()}`)
    const both = directionsBetween(clients, members)
    const oneWay = random.chance(0.3)
    await this.#cutFor(context, oneWay ? both.filter((_, i) => i % 2 === 0) : both)
  }

  async refuse(context: EpisodeContext): Promise<void> {
    const links = this.#someLinks(context)
    context.log('network', `${describeLinks(links)} refuse connections`)
    for (const link of links) link.refuse = true
    await context.waitDuration()
    for (const link of links) link.refuse = false
    this.#release(context, links)
  }

  /**
   * Resets the connections between a running member, often the leader, and some others, and refuses
   * new ones, as a firewall may do. To the others, its process seems to have ended.
   */
  async resetConnections(context: EpisodeContext): Promise<void> {
    const { random } = context
    const { leader, faultTargets } = this.#fleet
    if (faultTargets.length === 0) return
    const { name } = leader !== undefined && random.chance(0.8) ? leader : random.pick(faultTargets)
    const others = pickSome(
      random,
      this.#members().filter((other) => other !== name),
    )
    const directions = random.chance(0.5)
      ? directionsBetween(others, [name])
      : others.map((from) => ({ from, to: name }))
    const links = this.#claim(context, directions)
    if (links.length === 0) return
    context.recordFault('network', `${describeLinks(links)} reset and refused`)
    const { network } = this.#simulation
    for (const link of links) link.refuse = true
    for (const other of others) {
      network.breakConnections(name, other)
      network.breakConnections(other, name)
    }
    await context.waitDuration()
    for (const link of links) link.refuse = false
    this.#release(context, links)
  }

  async applyRate(context: EpisodeContext, rate: LinkRate): Promise<void> {
    const links = this.#somePeerLinks(context)
    if (links.length === 0) return
    context.log('network', `${describeLinks(links)} at ${context.settings.rate}`)
    for (const link of links) link[rate] = context.settings.rate
    await context.waitDuration()
    for (const link of links) link[rate] = 0
    this.#release(context, links)
  }

  async slowLinks(context: EpisodeContext): Promise<void> {
    const links = this.#someLinks(context)
    const factor = context.random.between(SLOW_FACTOR_MIN, SLOW_FACTOR_MAX)
    const usual = links.map(({ latencyMsMean }) => latencyMsMean)
    context.recordFault('network', `${describeLinks(links)} slower by ${factor}`)
    for (const link of links)
      link.latencyMsMean = Math.max(
        link.latencyMsMean,
        Math.min(SLOW_MS_MAX, link.latencyMsMean * factor),
      )
    await context.waitDuration()
    for (const [i, link] of links.entries()) link.latencyMsMean = usual[i]!
    this.#release(context, links)
  }

  clog(context: EpisodeContext): void {
    const links = this.#someLinks(context, false)
    const untilMs = this.#simulation.clock.now() + context.drawMs(context.settings.forMs)
    context.recordFault('network', `${describeLinks(links)} clogged until ${untilMs.toFixed(0)}`)
    for (const link of links) link.clogUntilMs = Math.max(link.clogUntilMs, untilMs)
  }

  /**
   * Clogs links one after another, so that they hold back their messages, and releases them in a
   * different order.
   */
  async swizzleClog(context: EpisodeContext): Promise<void> {
    const { random, settings } = context
    const links = this.#someLinks(context, false)
    context.recordFault('network', `${describeLinks(links)} clogged one by one`)
    const stepMs = settings.forMs / Math.max(1, links.length)
    const endMs = this.#simulation.clock.now() + Math.min(settings.forMs, context.remainingMs)
    const freedMs = new Map<Link, number>()
    for (const link of shuffle(random, links))
      freedMs.set(link, endMs + freedMs.size * random.next() * stepMs)
    for (const link of links) {
      link.clogUntilMs = Math.max(link.clogUntilMs, freedMs.get(link)!)
      await context.wait(random.next() * stepMs)
    }
  }

  breakConnections(context: EpisodeContext): void {
    const { random } = context
    const nodes = [...this.#members(), ...this.#clients()]
    const node = random.pick(nodes)
    const others = random.chance(0.3) ? nodes : [random.pick(nodes)]
    context.log('network', `${node} and ${others.join()} lose their connections`)
    let broken = 0
    for (const other of others) broken += this.#simulation.network.breakConnections(node, other)
    context.recordHits('network', broken)
  }

  async #cutFor(context: EpisodeContext, directions: readonly Direction[]): Promise<void> {
    this.#cuts.cut(directions)
    await context.waitDuration()
    this.#cuts.heal(directions)
  }

  #members(): string[] {
    return this.#fleet.faultTargets.map(({ name }) => name)
  }

  #clients(): string[] {
    return this.#simulation.processes.map(({ name }) => name)
  }

  #somePeerLinks(context: EpisodeContext): Link[] {
    return this.#claimLinks(context, directionsAmong(this.#members()))
  }

  /** Picks links between members, and sometimes links between clients and members. */
  #someLinks(context: EpisodeContext, claimed = true): Link[] {
    const directions = directionsAmong(this.#members())
    if (directions.length === 0 || context.random.chance(0.5))
      directions.push(...directionsBetween(this.#clients(), this.#members()))
    if (claimed) return this.#claimLinks(context, directions)
    return this.#chooseLinks(context, directions)
  }

  /** Picks links that no fault of this kind has changed, and claims them. */
  #claimLinks(context: EpisodeContext, directions: readonly Direction[]): Link[] {
    const free = this.#filterFree(context, directions)
    return this.#claim(context, this.#chooseLinks(context, free))
  }

  #filterFree({ kind }: EpisodeContext, directions: readonly Direction[]): Direction[] {
    return directions.filter(({ from, to }) => !this.#claims.has(`${kind} ${from}>${to}`))
  }

  /** Claims the links that this kind does not use yet, and returns them. */
  #claim(context: EpisodeContext, directions: readonly Direction[]): Link[] {
    const free = this.#filterFree(context, directions)
    for (const { from, to } of free) this.#claims.add(`${context.kind} ${from}>${to}`)
    return free.map(({ from, to }) => this.#simulation.network.link(from, to))
  }

  #chooseLinks({ random }: EpisodeContext, directions: readonly Direction[]): Link[] {
    const chosen = random.chance(0.3) ? directions : pickSome(random, directions)
    return chosen.map(({ from, to }) => this.#simulation.network.link(from, to))
  }

  #release({ kind }: EpisodeContext, links: readonly Link[]): void {
    for (const { from, to } of links) this.#claims.delete(`${kind} ${from}>${to}`)
  }
}

function describeLinks(links: readonly Link[]): string {
  return links.map(({ from, to }) => `${from}>${to}`).join(' ')
}
