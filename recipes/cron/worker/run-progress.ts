/**
 * Writes the progress of a run into its marker, the key that exists while the run is active, at
 * most once a second.
 */

import { type Compare, type Keyspace, op, type Timer } from '../../../client/index.js'
import { invalidArgument } from '../../../client/internal.js'
import { checkJson } from '../../core/checks/values.js'
import type { MarkerRecord } from '../store/records.js'
import type { TaskQueue } from './task-queue.js'

const INTERVAL_MS = 1_000
const LENGTH_MAX = 4_096

/** The marker of a run. */
export interface ProgressTarget {
  readonly key: string
  readonly marker: MarkerRecord
  /** Prevents writes after the run is lost. */
  readonly guard: Compare[]
}

/** Progress of one run. */
export class RunProgress {
  /** A copy of the last value, which the handler cannot change. */
  value: unknown
  readonly #client: Keyspace
  readonly #writes: TaskQueue
  readonly #target: ProgressTarget
  #timer: Timer | undefined
  /** Whether a write is queued, or was sent less than a second ago. */
  #isBusy = false
  #hasNewValue = false
  #isClosed = false

  constructor(client: Keyspace, writes: TaskQueue, target: ProgressTarget) {
    this.#client = client
    this.#writes = writes
    this.#target = target
  }

  /** @throws {ConclaveError} `invalid-argument`: not representable in JSON, or too long. */
  set(value: unknown): void {
    checkJson(value, 'value')
    const text = JSON.stringify(value)
    if (text.length > LENGTH_MAX)
      throw invalidArgument(
        `value must have at most ${LENGTH_MAX} characters as JSON, not ${text.length}.`,
      )
    if (this.#isClosed) return
    this.value = JSON.parse(text)
    this.#hasNewValue = true
    if (!this.#isBusy) this.#queueWrite()
  }

  /** Stops writing. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #queueWrite(): void {
    this.#isBusy = this.#hasNewValue
    if (this.#isBusy) this.#writes.add(() => this.#write())
  }

  async #write(): Promise<void> {
    if (this.#isClosed) return
    const { key, marker, guard } = this.#target
    this.#hasNewValue = false
    this.#timer = this.#client.clock.after(INTERVAL_MS, () => this.#queueWrite())
    const value = JSON.stringify({ ...marker, progress: this.value })
    await this.#client
      .txn()
      .if(...guard)
      .then(op.put(key, value, { ignoreLease: true }))
      .commit()
      // Progress is informational, and a later write replaces it.
      .catch(() => {})
  }
}
