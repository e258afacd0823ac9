/**
 * A deterministic simulation of a Raft group with two phases:
 *
 * 1. With faults: no invariant may be violated.
 * 2. Without faults: within a limited number of ticks, the group must elect a leader, apply a new
 *    entry on all members, and serve a read on each of them.
 *
 * The seed determines everything; {@link runRaftSimulation} executes a run.
 */

import { ConfState, type Entry, EntryType, type Message } from '../../client/wire/generated/raft.js'
import { ProposalDropped, type Raft } from '../../server/raft/raft.js'
import { InvariantViolation } from '../checkers/invariant-violation.js'
import { mixHash } from '../checkers/log-checker.js'
import type { MachineState } from '../support/disk/raft-disk.js'
import { SeededRandom } from '../support/random.js'
import { EventQueue, UNITS_PER_TICK } from './events.js'
import { drawFaults, type Faults } from './faults.js'
import { Network } from './network.js'
import { type NodeEnvironment, SimulatedNode } from './node.js'
import { NodeChecker, START } from './node-checker.js'
import { listMembers, requestRead, startWorkload, type WorkloadEnvironment } from './workload.js'

/** Time in which the group must recover, in election timeouts. */
const CALM_ELECTIONS_MAX = 60
/**
 * Additional time to recover for each uncommitted entry, in ticks: with the smallest flow control
 * window, a leader sends one entry per round trip.
 */
const BACKLOG_TICKS = 4
/** Number of events above which an endless loop is assumed. */
const EVENT_COUNT_MAX = 2_000_000

/** Result of a run. */
export interface RaftSimulationResult {
  readonly events: number
  /** Highest committed index. */
  readonly chosen: number
  /** Number of completed reads. */
  readonly answers: number
  /** Hash of all sent messages and applied entries. It is the same for each run of a seed. */
  readonly trace: number
}

/** A run of the simulation. */
export class RaftSimulation implements NodeEnvironment, WorkloadEnvironment {
  readonly events = new EventQueue()
  readonly random: SeededRandom
  readonly faults: Faults
  readonly network: Network
  readonly checker = new NodeChecker()
  readonly nodes = new Map<bigint, SimulatedNode>()
  isCalm = false
  /** The latest configuration that any node has applied. */
  newestConf: ConfState
  private newestConfIndex = START.index
  private context = 0
  private trace = 0x811c9dc5
  /** Entry that is proposed after the faults to test the recovery. Index 0 until it is applied. */
  private marker: { text: string; index: number } | undefined
  private eventCount = 0

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    this.faults = drawFaults(this.random.fork())
    this.network = new Network(this.events, this.random.fork(), this.faults, {
      deliver: (message) => this.nodes.get(message.to)?.receive(message),
      unreachable: ({ from, to }) => {
        this.nodes.get(from)?.call((raft) => raft.reportUnreachable(to))
      },
    })
    const voters = Array.from({ length: this.faults.voters }, (_, i) => BigInt(i + 1))
    this.newestConf = ConfState.create({ voters })
    for (const id of voters) this.add(id, { ...START, confState: this.newestConf })
  }

  /** Runs both phases. Throws an {@link InvariantViolation} or an error from a core. */
  run(): RaftSimulationResult {
    startWorkload(this)
    this.runUntil(this.faults.chaosTicks * UNITS_PER_TICK, () => false)
    this.heal()
    const { now } = this.events
    const ticks = CALM_ELECTIONS_MAX * this.faults.electionTicks + this.backlog() * BACKLOG_TICKS
    const limit = ticks * UNITS_PER_TICK
    this.repeat(this.faults.electionTicks, () => this.sendCalmRequests())
    if (!this.runUntil(now + limit, () => this.hasConverged())) {
      throw new InvariantViolation('progress after the faults', this.describe())
    }
    for (const node of this.nodes.values())
      if (node.raft !== undefined) this.checker.checkWholeLog(node)
    const { lastCommitted: chosen, answers } = this.checker
    return { events: this.eventCount, chosen, answers, trace: this.trace >>> 0 }
  }

  /** Schedules a callback. */
  after(ticks: number, run: () => void): void {
    this.events.after(ticks * UNITS_PER_TICK, run)
  }

  /** Runs a callback at this mean interval until the current phase ends. */
  repeat(ticksMean: number, run: () => void): void {
    if (ticksMean === Infinity) return
    const { isCalm } = this
    const again = () => {
      const wait = isCalm ? ticksMean : this.random.exponential(ticksMean)
      this.after(wait, () => {
        if (this.isCalm !== isCalm) return
        run()
        again()
      })
    }
    again()
  }

  /** Passes a request to the node's core, which may drop it. */
  attempt(node: SimulatedNode, request: (raft: Raft) => void): void {
    node.call((raft) => {
      try {
        request(raft)
      } catch (error) {
        if (!(error instanceof ProposalDropped)) throw error
      }
    })
  }

  /** Returns an unused context for a read. */
  nextContext(): number {
    return ++this.context
  }

  /** Creates an empty node, to be added by a membership change. */
  addNode(): SimulatedNode {
    const confState = ConfState.create()
    return this.add(BigInt(this.nodes.size + 1), { index: 0, term: 0, hash: 0, confState })
  }

  private add(id: bigint, state: MachineState): SimulatedNode {
    const node = new SimulatedNode(id, this, this.random.fork(), state)
    this.nodes.set(id, node)
    node.start()
    return node
  }

  /** Shuts down removed nodes once a quorum has durably applied their removal. */
  retireRemoved(): void {
    if (this.faults.zombies && !this.isCalm) return
    const members = listMembers(this.newestConf)
    const { voters } = this.newestConf
    const informed = voters.filter((id) => this.nodes.get(id)!.flushed >= this.newestConfIndex)
    const isDurable = informed.length * 2 > voters.length
    for (const node of this.nodes.values()) {
      if (!node.wasMember || members.has(node.id) || !isDurable || node.isRetired) continue
      node.isRetired = true
      if (node.raft !== undefined) node.crash()
    }
  }

  send(message: Message): void {
    const { type, from, to, term, index } = message
    for (const word of [type, Number(from), Number(to), term, index]) {
      this.trace = mixHash(this.trace, word)
    }
    this.network.send(message)
  }

  /** Transfers a snapshot and reports the result to the sender, unless it has restarted since. */
  sendSnapshot(message: Message, state: MachineState): void {
    const { from, to } = message
    const sender = this.nodes.get(from)!
    const { incarnation } = sender
    const mean = this.isCalm ? 0.1 : this.faults.snapshotDelayMean
    this.after(this.random.exponential(mean), () => {
      const receiver = this.nodes.get(to)
      const broken = !this.isCalm && this.random.chance(this.faults.snapshotFailRate)
      const arrives = !broken && !this.network.isCut(from, to) && receiver?.raft !== undefined
      if (sender.incarnation !== incarnation) return
      if (arrives) receiver.receive(message, state)
      this.after(this.random.next(), () => {
        if (sender.incarnation === incarnation) {
          sender.call((raft) => raft.reportSnapshot(to, arrives))
        }
      })
    })
  }

  applied(node: SimulatedNode, entry: Entry): void {
    this.trace = mixHash(mixHash(this.trace, Number(node.id)), node.state.hash)
    if (entry.index > this.newestConfIndex && entry.type === EntryType.CONFIG_CHANGE) {
      this.newestConfIndex = entry.index
      this.newestConf = node.state.confState
      for (const id of listMembers(this.newestConf)) this.markAsMember(this.nodes.get(id)!)
    }
    if (this.marker?.index === 0 && new TextDecoder().decode(entry.data) === this.marker.text) {
      this.marker.index = entry.index
    }
  }

  /** Marks a node as a member, and restarts it if it had been removed and shut down. */
  private markAsMember(node: SimulatedNode): void {
    node.wasMember = true
    if (!node.isRetired) return
    node.isRetired = false
    node.start()
  }

  private runUntil(end: number, done: () => boolean): boolean {
    let nextCheck = this.events.now
    while (this.events.step(end)) {
      if (++this.eventCount > EVENT_COUNT_MAX)
        throw new InvariantViolation('the run ends', this.describe())
      if (this.events.now < nextCheck) continue
      if (done()) return true
      nextCheck = this.events.now + UNITS_PER_TICK
    }
    return false
  }

  private backlog(): number {
    const lasts = [...this.nodes.values()].map((node) => node.requested.last)
    return Math.max(...lasts) - this.checker.lastCommitted
  }

  private heal(): void {
    this.isCalm = true
    this.network.isHealed = true
    this.network.healCuts()
    for (const node of this.nodes.values()) {
      node.resume()
      if (node.raft === undefined && !node.isRetired) node.start()
    }
    this.marker = { text: 'all faults over', index: 0 }
    this.sendCalmRequests()
  }

  /**
   * Proposes the marker until it is applied, then requests a read on each member that has not
   * completed one. Called repeatedly in the phase without faults.
   */
  private sendCalmRequests(): void {
    if (!(this.faults.zombies && this.faults.preVote && this.faults.checkQuorum)) {
      this.retireRemoved()
    }
    const data = new TextEncoder().encode(this.marker!.text)
    for (const id of listMembers(this.newestConf)) {
      const node = this.nodes.get(id)!
      if (this.marker!.index === 0) this.attempt(node, (raft) => raft.propose(data))
      else if (!node.readInCalm()) node.calmReads.push(requestRead(this, node))
    }
  }

  private hasConverged(): boolean {
    const { marker, newestConf } = this
    if (marker === undefined || marker.index === 0) return false
    return [...listMembers(newestConf)].every((id) => {
      const node = this.nodes.get(id)!
      return node.state.index >= marker.index && node.readInCalm()
    })
  }

  private describe(): string {
    const { voters, learners } = this.newestConf
    const nodes = [...this.nodes.values()].map((node) => {
      const state = node.raft?.state
      if (state === undefined) return `${node.id} down`
      return `${node.id} ${state.role} t${state.term} l${state.leader} c${state.commit} a${state.applied} of ${state.lastIndex}${node.readInCalm() ? ' read' : ''}`
    })
    return `voters ${voters.join()} learners ${learners.join()}; marker ${this.marker?.index}; ${nodes.join('; ')}`
  }
}

/** Executes a run. If it fails, the error message starts with the command that reproduces it. */
export function runRaftSimulation(seed: number): RaftSimulationResult {
  try {
    return new RaftSimulation(seed).run()
  } catch (error) {
    const reason = error instanceof Error ? `${error.name}: ${error.message}` : String(error)
    throw new Error(
      `TEST_SEED=${seed} TEST_SEEDS=1 npm run jest -- test/raft/simulation # ${reason}`,
      {
        cause: error,
      },
    )
  }
}
