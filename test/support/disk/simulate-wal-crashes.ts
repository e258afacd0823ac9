/**
 * Runs a write-ahead log through random crashes and compares it with a model.
 *
 * Each simulated process opens the log on a {@link FaultDisk}, compares its contents with the
 * model, and appends and releases entries. It ends with a power failure or a kill during any disk
 * call, with a disk error, or with a clean shutdown. The log may be rejected as damaged only if
 * `mayRefuse` is set.
 */

import { DataDirectory } from '../../../server/storage/data-directory.js'
import { Wal, WalDamaged } from '../../../server/storage/wal.js'
import { SeededRandom } from '../random.js'
import { createRandomFaults, type FaultRates } from './disk-faults.js'
import { FaultDisk } from './fault-disk.js'
import {
  applyBatch,
  describeWalState,
  EMPTY_WAL,
  lastIndex,
  matchesState,
  randomBatch,
  type WalModelState,
} from './wal-model.js'

/** Path of the log on the simulated disk. */
export const WAL_DIRECTORY = '/data/member/log'

/** Options for a simulation. */
export interface WalCrashOptions {
  /**
   * Fault rates that replace the ones drawn for each process. By default, some processes encounter
   * disk errors, short reads and full disks.
   */
  readonly rates?: FaultRates
  /** Number of processes that open the log one after the other. Default 6. */
  readonly lives?: number
  /** Limits the fault `lie` to one operation, which simulates a log that forgets to call it. */
  readonly lieOnly?: 'sync' | 'syncDirectory'
  /** Whether the log may be rejected as damaged when it is opened. Default: false. */
  readonly mayRefuse?: boolean
}

/** Thrown when the log violates a guarantee. */
class BrokenGuaranteeError extends Error {}

/** Runs one seed. @returns the violation, or undefined. */
export async function simulateWalCrashes(
  seed: number,
  options: WalCrashOptions = {},
): Promise<string | undefined> {
  const simulation = new WalCrashSimulation(seed, options)
  try {
    await simulation.run()
    return undefined
  } catch (error) {
    if (error instanceof BrokenGuaranteeError) return `seed ${seed}: ${error.message}`
    if (error instanceof WalDamaged && options.mayRefuse) return undefined
    throw new Error(`seed ${seed}`, { cause: error })
  }
}

class WalCrashSimulation {
  readonly #random: SeededRandom
  readonly #options: WalCrashOptions
  readonly #disk: FaultDisk
  readonly #segmentBytes: number
  readonly #reserveBytes: number
  /**
   * The state that the log had when it was last opened, and the state after each append since then.
   * Empty if the log has not been created.
   */
  #states: WalModelState[] = []
  /**
   * Index in {@link #states} of the oldest state that the log may have after a crash; -1 if the log
   * may be missing.
   */
  #floor = -1
  #processNumber = 0
  /** Number of acknowledged appends in {@link #states}. */
  #acknowledgedCount = 0
  #hasFailed = false
  /** Resolves when the log of the current process has failed. */
  #failed: Promise<void> = Promise.resolve()
  /** Violation found by a callback; thrown by `run`. */
  #broken: string | undefined

  constructor(seed: number, options: WalCrashOptions) {
    this.#random = new SeededRandom(seed)
    this.#options = options
    this.#disk = new FaultDisk({ seed: seed + 1e9 })
    this.#segmentBytes = this.#random.between(200, 6000)
    this.#reserveBytes = this.#random.pick([0, 100, 1000, 10_000])
  }

  async run(): Promise<void> {
    const lives = this.#options.lives ?? 6
    for (this.#processNumber = 1; this.#processNumber <= lives; this.#processNumber++) {
      this.#drawFaults()
      const ended = this.#disk.ended
      // Calls made by a killed process never settle.
      await Promise.race([this.#runProcess(), ended])
      if (this.#broken !== undefined) throw new BrokenGuaranteeError(this.#broken)
      this.#endProcess()
    }
    this.#disk.faults = () => undefined
    this.#disk.capacityBytes = Number.POSITIVE_INFINITY
    this.#disk.onPoint = () => {}
    await this.#open()
  }

  #drawFaults(): void {
    const random = this.#random
    const disk = this.#disk
    const error = random.chance(0.3) ? 0.01 : 0
    const short = random.chance(0.5) ? 0.3 : 0
    const rates = { EIO: error, ENOSPC: error / 2, short, ...this.#options.rates }
    const drawFault = createRandomFaults(random, rates)
    const { lieOnly } = this.#options
    disk.faults = (call) => {
      const fault = drawFault(call)
      const honest = lieOnly !== undefined && call.operation !== lieOnly
      return fault === 'lie' && honest ? undefined : fault
    }
    const room = random.chance(0.1) ? random.between(0, 20_000) : Number.POSITIVE_INFINITY
    disk.capacityBytes = disk.usedBytes + room
    let pointsLeft = random.chance(0.7) ? random.between(1, 120) : Number.POSITIVE_INFINITY
    const power = random.chance(0.7)
    disk.onPoint = () => {
      if (--pointsLeft !== 0) return
      if (power) disk.crash()
      else disk.kill()
    }
  }

  #endProcess(): void {
    this.#disk.onPoint = () => {}
    if (this.#random.chance(0.5)) this.#disk.crash()
    else this.#disk.kill()
  }

  async #runProcess(): Promise<void> {
    let wal: Wal
    try {
      wal = await this.#open()
    } catch (error) {
      if (isDiskError(error)) return
      throw error
    }
    const process = this.#disk.process
    const isOver = () => this.#hasFailed || process !== this.#disk.process
    const appends = this.#random.between(0, 40)
    for (let count = 0; count < appends && !isOver(); count++) await this.#performOperation(wal)
    if (isOver() || this.#random.chance(0.7)) return
    const tip = this.#states.length - 1
    await wal.close()
    if (!isOver() && this.#acknowledgedCount !== tip)
      this.#broken = 'close() left an append pending'
  }

  /** Opens or creates the log and checks its content. */
  async #open(): Promise<Wal> {
    const disk = this.#disk.mount()
    const processNumber = this.#processNumber
    this.#hasFailed = false
    this.#acknowledgedCount = 0
    let onFatal = () => {}
    this.#failed = new Promise((resolve) => {
      onFatal = () => {
        if (this.#hasFailed) this.#broken = `onFatal was called twice in process ${processNumber}`
        this.#hasFailed = true
        resolve()
      }
    })
    await DataDirectory.open(disk, '/data')
    const options = {
      disk,
      directory: WAL_DIRECTORY,
      segmentBytes: this.#segmentBytes,
      reserveBytes: this.#reserveBytes,
      onFatal,
    }
    if (!(await Wal.exists(disk, WAL_DIRECTORY))) {
      if (this.#floor >= 0) throw new BrokenGuaranteeError('the log is missing')
      this.#states = [EMPTY_WAL]
      const wal = await Wal.create({ ...options, clusterId: 1n, memberId: 2n })
      this.#floor = 0
      return wal
    }
    const { wal, contents } = await this.#checkRefusal(Wal.open(options))
    this.#checkContents(contents)
    return wal
  }

  async #checkRefusal<T>(opening: Promise<T>): Promise<T> {
    try {
      return await opening
    } catch (error) {
      if (error instanceof WalDamaged && !this.#options.mayRefuse)
        throw new BrokenGuaranteeError(
          `the log was rejected even though it is not damaged: ${error.message}`,
        )
      throw error
    }
  }

  #checkContents(contents: Parameters<typeof matchesState>[0]): void {
    const floor = Math.max(0, this.#floor)
    const at = this.#states.findLastIndex(
      (state, at) => at >= floor && matchesState(contents, state),
    )
    if (at < 0) {
      const expected = this.#states.slice(floor).map(describeWalState)
      throw new BrokenGuaranteeError(
        `process ${this.#processNumber} found\n  ${describeWalState(contents)}\ninstead of one of\n  ${expected.join('\n  ')}`,
      )
    }
    this.#states = [this.#states[at]!]
    this.#floor = 0
  }

  async #performOperation(wal: Wal): Promise<void> {
    const random = this.#random
    const state = this.#states.at(-1)!
    if (random.chance(0.12)) {
      const release = wal.release(random.between(0, lastIndex(state))).catch(ignoreFailure)
      if (random.chance(0.5)) await release
      return
    }
    const batch = randomBatch(random, state)
    const number = this.#states.push(applyBatch(state, batch)) - 1
    const process = this.#disk.process
    const done = new Promise<void>((resolve) => {
      wal.append(batch, () => {
        if (process !== this.#disk.process) return
        if (this.#hasFailed) this.#broken = `append ${number} was acknowledged after the failure`
        if (++this.#acknowledgedCount !== number)
          this.#broken = `append ${number} was acknowledged out of order`
        if (batch.mustSync) this.#floor = Math.max(this.#floor, number)
        resolve()
      })
    })
    // Without `mustSync`, an append is acknowledged only together with a later append that sets it,
    // so do not wait.
    if (random.chance(0.5)) await (batch.mustSync ? Promise.race([done, this.#failed]) : undefined)
    else if (random.chance(0.3)) await Promise.resolve()
  }
}

function isDiskError(error: unknown): boolean {
  const { code } = error as { code?: unknown }
  return code === 'EIO' || code === 'ENOSPC'
}

function ignoreFailure(error: unknown): void {
  const { code } = error as { code?: unknown }
  if (code !== 'WAL_FAILED') throw error
}
