/** What a workload of `npm run bench -- breadth` gets, and how its processor time is measured. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { SeededRandom } from '../../test/support/random.js'
import { readProcessorMs } from '../process-usage.js'
import type { SharedServers } from './servers.js'

/** Time for servers to finish the work that the preparation has left, in milliseconds. */
const SETTLE_MS = 200

/** Prepares the data, and returns the work to measure. */
export type Workload = (trial: Trial) => Promise<() => Promise<unknown>>

/** A row of the table. */
export interface BreadthRow {
  /** Value of `--only` that selects the row. */
  readonly name: string
  readonly call: string
  readonly peerName: string
  /** The usual size, and what it counts. Absent if the work has no size. */
  readonly size?: readonly [number, string]
  readonly ours: Workload
  readonly peer: Workload
}

/** One run of a workload. With the same seed, both sides of a row get the same values. */
export class Trial {
  readonly random: SeededRandom
  /** Ends what the workload has opened. */
  readonly cleanups = new AsyncDisposableStack()
  /** The servers whose processor time counts. */
  readonly servers: { readonly pid: number | undefined }[] = []
  /** A name that only the trials with this seed have. */
  readonly name: string

  constructor(
    readonly size: number,
    seed: number,
    readonly shared: SharedServers,
  ) {
    this.random = new SeededRandom(seed)
    this.name = `trial-${seed}`
  }

  /** Returns a text of 50 to 150 characters. */
  createText(): string {
    return Buffer.from(this.random.bytes(this.random.between(25, 75))).toString('hex')
  }

  /** Returns an empty directory, which is removed after the trial. */
  async createDirectory(): Promise<string> {
    const path = await mkdtemp(join(tmpdir(), 'conclave-breadth-'))
    this.cleanups.defer(() => rm(path, { recursive: true, force: true }))
    return path
  }

  /** Returns the milliseconds of this process, the servers and the commands together. */
  async measure(workload: Workload): Promise<number> {
    await using _ = this.cleanups
    const work = await workload(this)
    await setTimeout(SETTLE_MS)
    const read = () => readProcessorMs(this.servers.flatMap(({ pid }) => pid ?? []))
    const beforeMs = read()
    await work()
    return read() - beforeMs
  }
}

/** Returns work that makes calls one after another. */
export function repeat(count: number, call: (n: number) => Promise<unknown>): () => Promise<void> {
  return async () => {
    for (let n = 0; n < count; n++) await call(n)
  }
}
