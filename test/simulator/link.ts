/**
 * One direction of the network between two nodes: latency, loss, and cuts.
 *
 * Each link has its own random source, so its draws do not depend on other nodes. Loss, duplicates,
 * reordering and replays affect only batches of Raft messages. Everything else behaves as with TCP:
 * it arrives late but in order, or the connection breaks.
 */

import { exponentialMs } from '../support/fork-random.js'
import type { SeededRandom } from '../support/random.js'

/** Faults and latency of a link. Probabilities are per message. */
export interface LinkSettings {
  /** Minimum latency in milliseconds. */
  latencyMsMin: number
  /** Mean latency; the part above the minimum is exponential. */
  latencyMsMean: number
  /** Probability that a Raft batch is lost. */
  loss: number
  /** Probability that a Raft batch arrives twice. */
  duplicate: number
  /** Probability that a Raft batch arrives a second time, up to {@link REPLAY_MS_MAX} later. */
  replay: number
  /** Probability that later Raft batches overtake this one. */
  reorder: number
  /** Probability that the connection breaks while the message is in flight. */
  breaks: number
  /** True time until which nothing arrives. */
  clogUntilMs: number
  /** Whether the link drops all packets. Messages wait, and their connection may break. */
  cut: boolean
  /** Whether new connections are refused. */
  refuse: boolean
}

/** A link without faults. */
export const QUIET_LINK: Readonly<LinkSettings> = {
  latencyMsMin: 0.2,
  latencyMsMean: 0.5,
  loss: 0,
  duplicate: 0,
  replay: 0,
  reorder: 0,
  breaks: 0,
  clogUntilMs: 0,
  cut: false,
  refuse: false,
}

/** Maximum delay of a replayed batch, in milliseconds. */
export const REPLAY_MS_MAX = 10_000
/** Maximum delay until TCP retransmits on a healed link, in milliseconds. */
const RETRANSMIT_MS_MAX = 200

/**
 * Something that waits until a cut or clogged link is healed, such as the messages on a connection.
 */
export interface LinkWaiter {
  /** Called when the link is healed. Continue after `afterMs`. */
  onReleased(afterMs: number): void
}

/** A link. Its settings can be changed at any time. */
export class Link implements LinkSettings {
  latencyMsMin: number
  latencyMsMean: number
  loss: number
  duplicate: number
  replay: number
  reorder: number
  breaks: number
  clogUntilMs: number
  refuse: boolean
  #cut: boolean
  readonly #waiters = new Set<LinkWaiter>()

  constructor(
    readonly from: string,
    readonly to: string,
    readonly random: SeededRandom,
    settings: LinkSettings,
  ) {
    this.latencyMsMin = settings.latencyMsMin
    this.latencyMsMean = settings.latencyMsMean
    this.loss = settings.loss
    this.duplicate = settings.duplicate
    this.replay = settings.replay
    this.reorder = settings.reorder
    this.breaks = settings.breaks
    this.clogUntilMs = settings.clogUntilMs
    this.refuse = settings.refuse
    this.#cut = settings.cut
  }

  get cut(): boolean {
    return this.#cut
  }

  set cut(cut: boolean) {
    this.#cut = cut
    if (!cut) this.#releaseWaiters()
  }

  /** Adds a waiter. It is notified once, when the link is healed. */
  addWaiter(one: LinkWaiter): void {
    this.#waiters.add(one)
  }

  /** Removes a waiter. */
  removeWaiter(one: LinkWaiter): void {
    this.#waiters.delete(one)
  }

  /** Draws the latency of a message. */
  drawLatencyMs(): number {
    return this.latencyMsMin + exponentialMs(this.random, this.latencyMsMean - this.latencyMsMin)
  }

  /** Draws whether an event with this probability happens. Uses no random number for 0. */
  drawChance(probability: number): boolean {
    return probability > 0 && this.random.chance(probability)
  }

  /** Removes all faults. The latency does not change. */
  heal(): void {
    this.loss = 0
    this.duplicate = 0
    this.replay = 0
    this.reorder = 0
    this.breaks = 0
    this.clogUntilMs = 0
    this.refuse = false
    this.#cut = false
    this.#releaseWaiters()
  }

  #releaseWaiters(): void {
    const held = [...this.#waiters]
    this.#waiters.clear()
    for (const one of held) one.onReleased(this.random.next() * RETRANSMIT_MS_MAX)
  }
}
