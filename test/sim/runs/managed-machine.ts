/**
 * A machine, and what the supervisor knows about it: its current member, the fault that controls
 * the process, and whether a fault explains a failure.
 */

import type { MemberOptions } from '../../../server/config/config.js'
import type { Machine } from '../../simulator/simulation.js'
import type { ChooseFault, DiskFault } from '../../support/disk/disk-faults.js'

/** Exclusive control of a process by one fault. */
export interface ProcessReservation {
  readonly kind: string
  /** Whether this fault still has control. Another one may have taken over. */
  isCurrent(): boolean
  release(): void
}

/** A machine under supervision. */
export class ManagedMachine {
  readonly machine: Machine
  /** Id of the last member that ran on this machine. */
  memberId: bigint | undefined
  /** Options for the next start. A member that joined a running cluster needs them every time. */
  bootOptions: Partial<MemberOptions> = {}
  /** Whether stored data has been damaged since the last successful start. */
  isSuspect = false
  /** Whether the data is lost. The machine stays down until it is replaced. */
  isLost = false
  /** Whether the machine is out of use because its member has been removed. */
  isRetired = false
  /** True time before which the machine must not be restarted, in milliseconds. */
  restartAtMs = 0
  isBooting = false
  /** The last failure that the supervisor has handled. */
  knownFailure: Error | undefined
  #reservation: ProcessReservation | undefined
  /** Active faults that affect single disk calls, in the order in which they started. */
  readonly #faults = new Map<string, ChooseFault>()
  /** Kinds of other active disk faults, such as a full disk. */
  readonly #harms = new Set<string>()
  /** Whether a fault has changed the rate of the clock. */
  #isDrifting = false
  /** Whether there has been a disk fault since the last successful start. */
  #hasRecentHarm = false

  constructor(machine: Machine) {
    this.machine = machine
    machine.disk.faults = (call) => {
      for (const chooseFault of this.#faults.values()) {
        const fault = chooseFault(call)
        if (fault !== undefined) return this.#recordFault(fault)
      }
      return undefined
    }
  }

  get name(): string {
    return this.machine.name
  }

  get isUp(): boolean {
    return this.machine.member !== undefined && !this.isBooting
  }

  get isReserved(): boolean {
    return this.#reservation !== undefined
  }

  /** Whether a fault explains a failure or a failed start. */
  get isExcused(): boolean {
    return this.#hasRecentHarm || this.isHarmed || this.isSuspect || this.isLost
  }

  /** Whether a disk fault is active. */
  get isHarmed(): boolean {
    return this.#harms.size > 0 || this.#faults.size > 0
  }

  /**
   * Takes control of the process: until it is released, no other fault starts, stops or pauses it.
   *
   * @param from a kind of fault from which control may be taken.
   * @returns undefined if another fault has control.
   */
  reserve(kind: string, from?: string): ProcessReservation | undefined {
    const taken = this.#reservation !== undefined && this.#reservation.kind !== from
    if (taken || this.isRetired || this.isLost || this.isBooting) return undefined
    const hold: ProcessReservation = {
      kind,
      isCurrent: () => this.#reservation === hold,
      release: () => {
        if (this.#reservation === hold) this.#reservation = undefined
      },
    }
    this.#reservation = hold
    return hold
  }

  /** Takes control of the clock's rate. @returns false if another fault has it. */
  beginDrift(): boolean {
    if (this.#isDrifting) return false
    this.#isDrifting = true
    return true
  }

  endDrift(): void {
    this.#isDrifting = false
  }

  /** Starts a disk fault. @returns false if this kind is already active. */
  beginFault(kind: string, chooseFault: ChooseFault): boolean {
    if (this.#faults.has(kind)) return false
    this.#faults.set(kind, chooseFault)
    return true
  }

  endFault(kind: string): void {
    this.#faults.delete(kind)
  }

  /**
   * Excuses failures of the member until it has started successfully after {@link endHarm}.
   *
   * @returns false if this kind is already active.
   */
  beginHarm(kind: string): boolean {
    if (this.#harms.has(kind)) return false
    this.#harms.add(kind)
    this.#hasRecentHarm = true
    return true
  }

  endHarm(kind: string): void {
    this.#harms.delete(kind)
  }

  /** Called after a successful start: earlier faults do not excuse later failures. */
  clearHarm(): void {
    this.#hasRecentHarm = this.#harms.size > 0
    this.isSuspect = false
  }

  /** Resets what is known, because the machine has an empty disk and gets a new member. */
  resetMember(bootOptions: Partial<MemberOptions>): void {
    this.isLost = false
    this.isSuspect = false
    this.memberId = undefined
    this.bootOptions = bootOptions
    this.restartAtMs = 0
  }

  #recordFault(fault: DiskFault): DiskFault {
    // Short reads do not excuse a failure, because every reader must handle them.
    if (fault !== 'short') this.#hasRecentHarm = true
    return fault
  }
}
