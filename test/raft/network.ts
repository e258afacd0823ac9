/**
 * The network of the Raft simulation. Each ordered pair of nodes has its own link, so cuts can be
 * one-way. Messages can be lost, delayed, duplicated, reordered, or delivered again much later.
 */

import { encodeBytes } from '../../client/wire/codec.js'
import { Message } from '../../client/wire/generated/raft.js'
import type { SeededRandom } from '../support/random.js'
import { type EventQueue, UNITS_PER_TICK } from './events.js'
import type { Faults } from './faults.js'

/** Maximum number of messages kept for replays. */
const REPLAY_COUNT_MAX = 64

/** Freezes a message and its entries, which nodes share, so that modifying them throws. */
function freezeMessage(message: Message): Message {
  for (const entry of message.entries) Object.freeze(entry)
  Object.freeze(message.entries)
  return Object.freeze(message)
}

/** Receives what the network delivers or fails to deliver. */
export interface NetworkListener {
  /** Passes a message to its receiver if that node is running. */
  deliver(message: Message): void
  /** Notifies the sender that a message could not be delivered. */
  unreachable(message: Message): void
}

/** An unreliable network. */
export class Network {
  /** Set after the phase with faults: each message arrives exactly once, after a short delay. */
  isHealed = false
  private readonly cuts = new Set<string>()
  private readonly sentMessages: Message[] = []

  constructor(
    private readonly events: EventQueue,
    private readonly random: SeededRandom,
    private readonly faults: Faults,
    private readonly listener: NetworkListener,
  ) {}

  /** Whether all messages from one node to another are dropped. */
  isCut(from: bigint, to: bigint): boolean {
    return this.cuts.has(`${from}>${to}`)
  }

  /** Sends a message, subject to random faults. */
  send(message: Message): void {
    const { random, faults } = this
    const sent = faults.encode ? encodeBytes(Message, message) : freezeMessage(message)
    if (this.isHealed) {
      this.deliverLater(message, sent, faults.delayMin + 0.1)
      return
    }
    this.recordForReplay(message)
    if (this.isCut(message.from, message.to) || random.chance(faults.lossRate)) {
      if (random.chance(faults.reportRate)) {
        this.events.after(this.drawDelay() * UNITS_PER_TICK, () =>
          this.listener.unreachable(message),
        )
      }
      return
    }
    this.deliverLater(message, sent, this.drawDelay())
    if (random.chance(faults.duplicateRate)) this.deliverLater(message, sent, this.drawDelay())
  }

  /** Delivers a random old message again. */
  replay(): void {
    if (this.sentMessages.length > 0)
      this.deliverLater(this.random.pick(this.sentMessages), undefined, this.drawDelay())
  }

  /**
   * Replaces all cuts with random ones: either between two groups of nodes, in one or both
   * directions, or on single links.
   */
  partition(ids: readonly bigint[]): void {
    const { random } = this
    const shuffled = random.shuffle(ids)
    const side = new Set(shuffled.slice(0, random.between(1, Math.ceil(ids.length / 2))))
    const way = random.pick(['both', 'both', 'in', 'out', 'links'])
    this.cuts.clear()
    for (const from of ids) {
      for (const to of ids) {
        if (from === to) continue
        const leaves = side.has(from) && !side.has(to)
        const enters = !side.has(from) && side.has(to)
        const cut =
          way === 'links'
            ? random.chance(0.3)
            : (leaves && way !== 'in') || (enters && way !== 'out')
        if (cut) this.cuts.add(`${from}>${to}`)
      }
    }
  }

  /** Restores all links. */
  healCuts(): void {
    this.cuts.clear()
  }

  private drawDelay(): number {
    const { random, faults } = this
    const delay = faults.delayMin + random.exponential(faults.delayMean)
    return random.chance(faults.slowRate) ? delay * faults.slowFactor : delay
  }

  private recordForReplay(message: Message): void {
    if (this.faults.replayEvery === Infinity || message.snapshot !== undefined) return
    if (this.sentMessages.length < REPLAY_COUNT_MAX) this.sentMessages.push(message)
    else if (this.random.chance(0.2)) this.sentMessages[this.random.int(REPLAY_COUNT_MAX)] = message
  }

  private deliverLater(
    message: Message,
    sent: Message | Uint8Array | undefined,
    ticks: number,
  ): void {
    this.events.after(ticks * UNITS_PER_TICK, () => {
      if (this.isCut(message.from, message.to)) return
      this.listener.deliver(sent instanceof Uint8Array ? Message.decode(sent) : message)
    })
  }
}
