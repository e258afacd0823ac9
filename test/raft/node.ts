/**
 * A simulated node: a Raft core, its disk and state machine, and the driver between them.
 *
 * The driver works like the one in a real member with asynchronous storage: `ready()` is called
 * while earlier writes are pending; messages are sent at once; writes complete later, in order, and
 * are then reported to the core; entries are applied in order, possibly slowly; the state machine
 * is flushed at intervals. All inputs go through {@link SimulatedNode.call}, so that the checker
 * sees the core after each one.
 */

import {
  ConfigChange,
  ConfState,
  type Entry,
  EntryType,
  HardState,
  type Message,
  MessageType,
} from '../../client/wire/generated/raft.js'
import { Raft, type Ready } from '../../server/raft/raft.js'
import { InvariantViolation } from '../checkers/invariant-violation.js'
import { hashAfter } from '../checkers/log-checker.js'
import {
  LogImage,
  type MachineState,
  type PersistRequest,
  SimulatedDisk,
} from '../support/disk/raft-disk.js'
import type { SeededRandom } from '../support/random.js'
import { type EventQueue, UNITS_PER_TICK } from './events.js'
import type { Faults } from './faults.js'
import type { NodeChecker, ObservedNode } from './node-checker.js'

/** Number of consecutive outputs above which an endless loop is assumed. */
const READY_COUNT_MAX = 10_000

/** Maximum duration of a sync, in ticks. */
const SYNC_TICKS_MAX = 100

/** The parts of the simulation that a node uses. */
export interface NodeEnvironment {
  readonly events: EventQueue
  readonly faults: Faults
  readonly checker: NodeChecker
  readonly isCalm: boolean
  send(message: Message): void
  sendSnapshot(message: Message, state: MachineState): void
  applied(node: SimulatedNode, entry: Entry): void
}

/** A node, running or down. */
export class SimulatedNode implements ObservedNode {
  /** Undefined while the node is down. */
  raft: Raft | undefined
  incarnation = 0
  /** Whether the node has ever been in an applied configuration. */
  wasMember: boolean
  /** Whether the node has been removed and shut down. It restarts if it is added back. */
  isRetired = false
  requested = new LogImage()
  state: MachineState
  /** Called once, when the next write has been queued. */
  onNextWrite: (() => void) | undefined
  /** Read indexes that the core has returned, by the context of the read request. */
  readonly answers = new Map<number, number>()
  /** Contexts of the reads requested in the phase without faults. */
  readonly calmReads: number[] = []
  private readonly disk: SimulatedDisk
  private readonly snapshots = new Map<number, MachineState>()
  private writes: { sequence: number; installed: MachineState | undefined }[] = []
  private queue: Entry[] = []
  private leadership = { leader: 0n, role: 'follower' }
  private isApplying = false
  private isSyncing = false
  private isDrainScheduled = false
  private pausedUntil = 0

  constructor(
    readonly id: bigint,
    private readonly sim: NodeEnvironment,
    private readonly random: SeededRandom,
    start: MachineState,
  ) {
    const commit = start.index
    this.wasMember = start.confState.voters.length > 0
    this.disk = new SimulatedDisk(start, HardState.create({ term: start.term, commit }))
    this.state = start
  }

  get durable(): LogImage {
    return this.disk.durable
  }

  /** Index up to which the state machine has been flushed. */
  get flushed(): number {
    return this.disk.backend.index
  }

  /** Whether a read requested in the phase without faults has completed. */
  readInCalm(): boolean {
    return this.calmReads.some((context) => this.answers.has(context))
  }

  /** Starts the node from its durable state. */
  start(): void {
    const { faults, checker } = this.sim
    const { durable, backend } = this.disk
    this.incarnation++
    checker.commits.recordEnd(this.id)
    this.requested = new LogImage()
    this.requested.hardState = durable.hardState
    this.requested.base = durable.base
    this.requested.entries = [...durable.entries]
    this.state = backend
    this.queue = []
    this.writes = []
    this.isSyncing = false
    this.leadership = { leader: 0n, role: 'follower' }
    this.isApplying = false
    this.isDrainScheduled = false
    this.snapshots.clear()
    this.raft = new Raft(
      { ...faults, id: this.id, random: () => this.random.next() },
      {
        hardState: { ...durable.hardState },
        snapshot: { ...durable.base, confState: backend.confState },
        entries: [...durable.entries],
        applied: backend.index,
        confState: ConfState.create(backend.confState),
      },
    )
    checker.logs.checkState(this.id, this.state)
    this.call(() => {})
    this.schedule(this.random.next(), () => this.tick())
    this.scheduleFlush()
  }

  /** Crashes the node. Some of its queued writes may still become durable. */
  crash(): void {
    this.raft = undefined
    this.disk.crash((queued) => this.random.int(queued + 1))
  }

  /** Pauses the node. Afterwards, it receives everything that arrived during the pause. */
  pause(ticks: number): void {
    this.pausedUntil = this.sim.events.now + Math.ceil(ticks * UNITS_PER_TICK)
  }

  /** Ends a pause. */
  resume(): void {
    this.pausedUntil = 0
  }

  /** Receives a message. `snapshot` is the state that a snapshot message refers to. */
  receive(message: Message, snapshot?: MachineState): void {
    this.whenAwake(() => {
      if (snapshot !== undefined) this.snapshots.set(snapshot.index, snapshot)
      this.call((raft) => raft.step(message))
    })
  }

  /**
   * Passes one input to the core, runs the checker, and processes the outputs immediately or after
   * a delay.
   */
  call(input: (raft: Raft) => void): void {
    if (this.raft === undefined) return
    this.callObserved(input)
    if (this.isDrainScheduled) return
    if (!this.sim.isCalm && this.random.chance(this.sim.faults.lazyRate)) {
      this.isDrainScheduled = true
      this.schedule(this.random.exponential(0.5), () => {
        this.isDrainScheduled = false
        this.drain()
      })
    } else {
      this.drain()
    }
  }

  /** Drops the log entries that the flushed state machine covers, except for the last `keep`. */
  compact(keep: number): void {
    const { raft, durable } = this
    if (raft === undefined) return
    const index = Math.min(this.disk.backend.index, raft.state.applied, durable.last) - keep
    if (index < raft.state.firstIndex || index <= durable.base.index) return
    if (this.requested.term(index) !== durable.term(index)) return
    durable.compact(index)
    this.requested.compact(index)
    this.call((core) => core.compact(index))
  }

  private callObserved(input: (raft: Raft) => void): void {
    const raft = this.raft!
    try {
      input(raft)
    } finally {
      this.sim.checker.observe(this)
    }
  }

  private schedule(ticks: number, run: () => void): void {
    const { incarnation } = this
    this.sim.events.after(ticks * UNITS_PER_TICK, () => {
      this.whenAwake(() => {
        if (this.incarnation === incarnation && this.raft !== undefined) run()
      })
    })
  }

  private whenAwake(run: () => void): void {
    const { events } = this.sim
    if (events.now >= this.pausedUntil) run()
    else events.after(this.pausedUntil - events.now, () => this.whenAwake(run))
  }

  private tick(): void {
    const skew = this.sim.isCalm ? 0 : this.sim.faults.clockSkew
    const fast = Number(this.id % 3n) - 1
    this.schedule(1 + fast * skew, () => this.tick())
    this.call((raft) => raft.tick())
  }

  private scheduleFlush(): void {
    this.schedule(this.random.exponential(this.sim.faults.backendMean), () => {
      this.disk.flush(this.state)
      this.scheduleFlush()
    })
  }

  private drain(): void {
    for (let count = 0; this.raft !== undefined; count++) {
      if (count > READY_COUNT_MAX)
        throw new InvariantViolation('output is finite', `node ${this.id} produces endless output`)
      const ready = this.raft.ready()
      this.sim.checker.observe(this)
      if (ready === undefined) break
      this.handle(ready)
    }
    if (this.raft === undefined) return
    const { leader, role } = this.raft.state
    if (leader !== this.leadership.leader || role !== this.leadership.role) {
      const detail = `node ${this.id} has role ${role} and leader ${leader}, but last reported ${this.leadership.role} and ${this.leadership.leader}`
      throw new InvariantViolation('leadership changes are reported', detail)
    }
    if (this.random.chance(0.03)) this.sim.checker.checkWholeLog(this)
  }

  private handle(ready: Ready): void {
    if (ready.leadership !== undefined) this.leadership = ready.leadership
    for (const message of ready.messages) this.sendOne(message)
    if (ready.persist !== undefined) this.persist(ready.persist)
    for (const { context, index } of ready.reads) {
      this.sim.checker.checkReadAnswer(this.id, context, index)
      this.answers.set(context, index)
    }
    this.deliver(ready.committed)
    this.applySome()
  }

  private deliver(committed: readonly Entry[]): void {
    const { durable } = this
    for (const entry of committed) {
      const held = durable.base.index >= entry.index || durable.term(entry.index) === entry.term
      if (!held) {
        throw new InvariantViolation(
          'applied entries are durable',
          `node ${this.id} applies entry ${entry.index}, which is not on its disk`,
        )
      }
      this.queue.push(entry)
    }
  }

  private sendOne(message: Message): void {
    this.sim.checker.checkSending(this, message)
    if (message.type === MessageType.SNAPSHOT) {
      const { index, term, confState } = this.state
      const snapshot = { index, term, confState: ConfState.create(confState) }
      this.sim.sendSnapshot({ ...message, snapshot }, this.state)
    } else {
      this.sim.send(message)
    }
  }

  private persist(persist: PersistRequest): void {
    const { checker } = this.sim
    checker.checkPersisting(this, persist)
    const installed = persist.snapshot && this.snapshots.get(persist.snapshot.index)
    if (persist.snapshot !== undefined && installed === undefined) {
      throw new InvariantViolation(
        'installed snapshots were received',
        `node ${this.id} installs a snapshot of index ${persist.snapshot.index}`,
      )
    }
    if (installed !== undefined) this.queue = []
    this.requested.write(persist)
    this.disk.write(persist, installed)
    const { sequence } = persist
    this.writes.push({ sequence, installed })
    const { onNextWrite } = this
    this.onNextWrite = undefined
    onNextWrite?.()
    if (!persist.mustSync && this.writes.length === 1) {
      this.schedule(0, () => this.finish(sequence))
    } else if (!this.isSyncing) {
      this.sync()
    }
  }

  /** Syncs everything that has been written so far at once (group commit). */
  private sync(): void {
    const last = this.writes.at(-1)
    if (last === undefined) return
    const { isCalm, faults } = this.sim
    const slow = !isCalm && this.random.chance(faults.diskSlowRate) ? 50 : 1
    this.isSyncing = true
    const ticks = Math.min(this.random.exponential(faults.diskDelayMean) * slow, SYNC_TICKS_MAX)
    this.schedule(isCalm ? 0.01 : ticks, () => {
      this.isSyncing = false
      this.disk.sync(last.sequence)
      this.finish(last.sequence)
      if (!this.isSyncing) this.sync()
    })
  }

  /** Reports to the core, in order, that all writes up to this sequence number are complete. */
  private finish(sequence: number): void {
    while (this.writes.length > 0 && this.writes[0]!.sequence <= sequence) {
      const { sequence: done, installed } = this.writes.shift()!
      if (installed !== undefined) this.install(installed)
      this.call((raft) => raft.reportPersisted(done))
    }
  }

  private install(state: MachineState): void {
    if (state.index <= this.state.index) {
      throw new InvariantViolation(
        'snapshots are newer',
        `node ${this.id} has applied ${this.state.index} and installs a snapshot of ${state.index}`,
      )
    }
    this.state = state
    this.disk.flush(state)
    this.sim.checker.logs.checkState(this.id, state)
  }

  private applySome(): void {
    if (this.isApplying || this.queue.length === 0) return
    const mean = this.sim.isCalm ? 0 : this.sim.faults.applyDelayMean
    if (mean === 0) {
      this.applyAll()
    } else {
      this.isApplying = true
      this.schedule(this.random.exponential(mean), () => {
        this.isApplying = false
        this.applyAll()
        this.call(() => {})
      })
    }
  }

  private applyAll(): void {
    const entries = this.queue
    this.queue = []
    for (const entry of entries) this.applyOne(entry)
    if (entries.length > 0) this.callObserved((raft) => raft.reportApplied(this.state.index))
  }

  private applyOne(entry: Entry): void {
    const { checker } = this.sim
    if (entry.index !== this.state.index + 1) {
      const detail = `node ${this.id} applies ${entry.index} after ${this.state.index}`
      throw new InvariantViolation('entries are applied in order', detail)
    }
    let confState = this.state.confState
    if (entry.type === EntryType.CONFIG_CHANGE) {
      const change = ConfigChange.decode(entry.data)
      this.callObserved((raft) => {
        confState = ConfState.create(raft.applyConfigChange(change))
      })
    }
    const hash = hashAfter(this.state.hash, entry)
    this.state = { index: entry.index, term: entry.term, hash, confState }
    checker.logs.checkState(this.id, this.state)
    this.sim.applied(this, entry)
  }
}
