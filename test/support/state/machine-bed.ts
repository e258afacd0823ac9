/**
 * Fixture: a state machine on an in-memory database. It can be restarted, crashed and copied.
 *
 * The fixture also acts as the log: it numbers commands, keeps all entries, and replays them after
 * a crash.
 */

import type { Init } from '../../../client/wire/codec.js'
import { encodeBytes } from '../../../client/wire/codec.js'
import type { EtcdErrorName } from '../../../client/wire/etcd-errors.js'
import { findEtcdErrorName } from '../../../client/wire/etcd-errors.js'
import { Command } from '../../../client/wire/generated/command.js'
import {
  ConfigChange,
  type ConfState,
  type Entry,
  EntryType,
} from '../../../client/wire/generated/raft.js'
import { MemoryDatabases } from '../../../server/host/database/memory.js'
import { changeConfig } from '../../../server/raft/config-change.js'
import type { AppliedEntry, ApplyResponse } from '../../../server/state/applied.js'
import { StateMachine, type StateMachineOptions } from '../../../server/state/machine.js'
import { Backend } from '../../../server/storage/backend.js'
import { TABLES } from '../../../server/storage/tables.js'
import { VirtualClock } from '../clock/virtual-clock.js'

/** Options for the state machine. */
export type BedOptions = Omit<StateMachineOptions, 'backend' | 'clock'>

const PATH = 'db'

/** A state machine with its log. */
export class MachineBed {
  /** Clock of the current process. A crash stops it. */
  clock = new VirtualClock()
  readonly entries: Entry[] = []
  term = 1
  machine!: StateMachine
  backend!: Backend
  readonly #options: BedOptions
  readonly #databases: MemoryDatabases

  private constructor(options: BedOptions) {
    this.#options = options
    this.#databases = new MemoryDatabases()
  }

  /** Creates an empty state machine. */
  static async open(options: BedOptions = {}): Promise<MachineBed> {
    const bed = new MachineBed(options)
    await bed.#start()
    return bed
  }

  /** Creates a state machine with the voters 1 to `count`. */
  static async founded(count: number, options: BedOptions = {}): Promise<MachineBed> {
    const bed = await MachineBed.open(options)
    const ids = Array.from({ length: count }, (_, i) => BigInt(i + 1))
    bed.machine.bootstrap({
      clusterId: 77n,
      members: ids.map((ID) => ({
        ID,
        name: `m${ID}`,
        peerUrls: [`http://peer:${ID}`],
        clientUrls: [],
        isLearner: false,
      })),
      index: 1,
      term: 1,
      confState: {
        voters: ids,
        learners: [],
        votersOutgoing: [],
        learnersNext: [],
        autoLeave: false,
      },
    })
    return bed
  }

  /** Creates the next entry. */
  entry(data: Uint8Array, type: EntryType = EntryType.NORMAL): Entry {
    const last = this.entries.at(-1)?.index ?? this.machine.appliedIndex
    const entry = { index: last + 1, term: this.term, type, data }
    this.entries.push(entry)
    return entry
  }

  /** Applies a command and returns the complete result. */
  apply(command: Init<Command>): AppliedEntry {
    const applied = this.machine.apply(this.entry(encodeBytes(Command, command)))
    if (applied === undefined) throw new Error('The entry was skipped as already applied')
    return applied
  }

  /** Applies a command that must succeed and returns its response. */
  ok<Response = ApplyResponse>(command: Init<Command>): Response {
    const { result } = this.apply(command)
    if (!result.ok) throw result.error
    return result.response as Response
  }

  /** Applies a command that must be rejected and returns the name of the error. */
  rejected(command: Init<Command>): EtcdErrorName | undefined {
    const { result } = this.apply(command)
    if (result.ok) throw new Error('The command was not rejected')
    return findEtcdErrorName(result.error.details)
  }

  /** Applies a membership change. Raft's own function computes the new configuration. */
  change(change: ConfigChange): AppliedEntry | undefined {
    const entry = this.entry(encodeBytes(ConfigChange, change), EntryType.CONFIG_CHANGE)
    return this.machine.applyConfigChange(entry, (legal) => this.#raft(legal))
  }

  /** Applies entries from another instance. */
  feed(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.entries.push(entry)
      this.#replay(entry)
    }
  }

  /** Shuts down gracefully and starts again. */
  async restart(): Promise<void> {
    this.machine.close()
    await this.backend.close()
    await this.#start()
  }

  /**
   * Drops everything that was not committed to the database, except for `survivors` pending
   * batches, restarts the machine, and replays the log.
   */
  async crash(survivors = 0): Promise<void> {
    this.clock.stop()
    this.machine.close()
    this.#databases.crash(survivors)
    this.clock = new VirtualClock({ nowMs: this.clock.now() })
    await this.#start()
    for (const entry of this.entries) this.#replay(entry)
  }

  /** Creates another instance from a copy of the durable state, like a snapshot. */
  async copy(options: BedOptions = this.#options): Promise<MachineBed> {
    const snapshot = await this.backend.snapshot()
    const bed = new MachineBed(options)
    const database = await bed.#databases.open(PATH, TABLES)
    const batch = TABLES.flatMap((table) =>
      [...snapshot.entries(table)].map(([key, value]) => ({ table, key, value })),
    )
    await database.write(batch)
    await database.close()
    snapshot.close()
    bed.term = this.term
    await bed.#start()
    return bed
  }

  async #start(): Promise<void> {
    const database = await this.#databases.open(PATH, TABLES)
    this.backend = new Backend({
      database,
      clock: this.clock,
      onFatal: (reason) => {
        throw reason
      },
    })
    this.machine = await StateMachine.open({
      ...this.#options,
      backend: this.backend,
      clock: this.clock,
    })
  }

  #replay(entry: Entry): void {
    if (entry.type === EntryType.CONFIG_CHANGE)
      this.machine.applyConfigChange(entry, (legal) => this.#raft(legal))
    else this.machine.apply(entry)
  }

  #raft(change: ConfigChange): ConfState {
    const next = changeConfig(this.machine.confState, change)
    return next.ok ? next.confState : this.machine.confState
  }
}
