/**
 * A simulated disk that injects faults. The `faults` callback chooses them, and the seed decides
 * the details, such as which unsynced data is lost in a crash.
 *
 * The disk outlives the processes that use it: `mount` returns a `Disk` for the current process,
 * `kill` ends that process and keeps all written data, and `crash` cuts the power and keeps only
 * synced data and a random part of the rest (see fault-file.ts and fault-names.ts). Calls that are
 * pending when their process ends never settle.
 *
 * `onPoint` runs twice for each call: before the call takes effect, and again before it resolves.
 * Each time, it may kill the process or cut the power. `delay` runs in between. A sync takes effect
 * when it completes, and covers all writes made before it started.
 *
 * The disk uses neither a clock nor real storage, so the same calls with the same seed always leave
 * the same data.
 */

import type { Disk } from '../../../server/host/disk/disk.js'
import { SeededRandom } from '../random.js'
import type { ChooseFault, DiskCall, DiskFault, DiskOperation } from './disk-faults.js'
import type { FaultFile } from './fault-file.js'
import { DeferredEffect, FaultMount } from './fault-mount.js'
import { cleanPath, FaultNames } from './fault-names.js'

/** A call at one of the two points at which `onPoint` runs. */
export interface DiskPoint extends DiskCall {
  readonly phase: 'before' | 'after'
}

/** Options for a {@link FaultDisk}. All except the seed can be changed later. */
export interface FaultDiskOptions {
  readonly seed?: number
  /** Maximum total size of all files in bytes. Default: unlimited. */
  capacityBytes?: number
  /** Decides which calls fail, and how. Default: no faults. */
  faults?: ChooseFault
  /** Runs twice for each disk call; may call `kill` or `crash`. */
  onPoint?: (point: DiskPoint) => void
  /** Delays a disk call until the returned promise resolves. Default: no delay. */
  delay?: (call: DiskCall) => Promise<void>
}

/** The disk of one machine. */
export class FaultDisk {
  readonly random: SeededRandom
  readonly names = new FaultNames()
  capacityBytes: number
  faults: ChooseFault
  onPoint: ((point: DiskPoint) => void) | undefined
  delay: ((call: DiskCall) => Promise<void>) | undefined
  /** Number of writes that failed because of `capacityBytes`. */
  writesBeyondCapacity = 0
  /** Locked directories, with the number of the process that holds each lock. */
  readonly locks = new Map<string, number>()
  #process = 0
  #calls = 0
  /** The path of the last call, as given and normalized. */
  #lastPath: { readonly given: string; readonly clean: string } | undefined
  #ended: () => void = () => {}
  /** Resolves when `kill` or `crash` ends the current process. */
  ended: Promise<void>

  constructor(options: FaultDiskOptions = {}) {
    this.random = new SeededRandom(options.seed ?? 1)
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY
    this.faults = options.faults ?? (() => undefined)
    this.onPoint = options.onPoint
    this.delay = options.delay
    this.ended = this.#nextEnd()
  }

  /** Number of calls so far. */
  get calls(): number {
    return this.#calls
  }

  /** Number of the current process. Calls from earlier processes have no effect. */
  get process(): number {
    return this.#process
  }

  /** Returns the disk for the current process. */
  mount(): Disk {
    return new FaultMount(this, this.#process)
  }

  /** Ends the current process. Everything that it has written is kept. */
  kill(): void {
    this.#process++
    this.locks.clear()
    this.#ended()
    this.ended = this.#nextEnd()
  }

  /** Cuts the power: ends the process and drops a random part of the unsynced data. */
  crash(): void {
    this.kill()
    this.names.crash(this.random)
    for (const file of new Set(this.#files())) file.crash(this.random)
  }

  /** Total size of all files in bytes. */
  get usedBytes(): number {
    let bytes = 0
    for (const [, file] of this.names.files()) bytes += file.size
    return bytes
  }

  /** The current content of a file. @throws if `path` is not a file. */
  contents(path: string): Uint8Array {
    const file = this.#file(path)
    return file.read(0, file.size)
  }

  /** Flips a stored bit permanently. */
  flipBit(path: string, offset: number, bit = 0): void {
    this.#file(path).flipBit(offset, bit)
  }

  /** Flips a random stored bit at or after byte `from`. @returns the offset of its byte. */
  flipRandomBit(path: string, from = 0): number {
    const file = this.#file(path)
    if (file.size <= from) throw new Error(`${path} has no byte ${from}`)
    const offset = this.random.between(from, file.size - 1)
    file.flipBit(offset, this.random.between(0, 7))
    return offset
  }

  /**
   * Executes one disk call from `process`, with its fault, its delay and the calls to `onPoint`.
   *
   * @param effect carries out the call before the delay. If it returns a {@link DeferredEffect},
   *   the deferred part runs after the delay.
   */
  async run<T>(
    process: number,
    operation: DiskOperation,
    path: string,
    effect: (fault: DiskFault | undefined) => T | DeferredEffect<T>,
  ): Promise<T> {
    const call: DiskCall = { number: ++this.#calls, operation, path: this.#cleaned(path) }
    if (process === this.#process) this.onPoint?.({ ...call, phase: 'before' })
    if (process !== this.#process) return never()
    let outcome: T | DeferredEffect<T> | undefined
    let failure: { readonly error: unknown } | undefined
    try {
      outcome = effect(this.faults(call))
    } catch (error) {
      failure = { error }
    }
    await this.delay?.(call)
    if (process !== this.#process) return never()
    try {
      if (outcome instanceof DeferredEffect) outcome = outcome.finish()
    } catch (error) {
      failure = { error }
    }
    this.onPoint?.({ ...call, phase: 'after' })
    if (process !== this.#process) return never()
    if (failure !== undefined) throw failure.error
    return outcome as T
  }

  /**
   * Normalizes a path. The last one is cached, because consecutive calls often use the same path.
   */
  #cleaned(path: string): string {
    if (this.#lastPath?.given !== path) this.#lastPath = { given: path, clean: cleanPath(path) }
    return this.#lastPath.clean
  }

  *#files(): Iterable<FaultFile> {
    for (const [, file] of this.names.files()) yield file
  }

  #file(path: string): FaultFile {
    const node = this.names.get(cleanPath(path))
    if (node === undefined) throw new Error(`File ${path} does not exist`)
    if (node === 'directory') throw new Error(`${path} is a directory, not a file`)
    return node
  }

  #nextEnd(): Promise<void> {
    return new Promise((resolve) => {
      this.#ended = resolve
    })
  }
}

function never<T>(): Promise<T> {
  return new Promise(() => {})
}
