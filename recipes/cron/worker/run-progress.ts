/**
 * Writes the progress of a run into its marker, the key that exists while the run is active, at
 * most once a second.
 */

import { type Compare, type Keyspace, op, type Timer } from '../../../client/index.js'
import { invalidArgument } from '../../../client/internal.js'
import { checkJson } from '../../checks/values.js'
import type { MarkerRecord } from '../store/records.js'

const INTERVAL_MS = 1_000
const LENGTH_MAX = 4_096

/** Progress of one run. */
export class RunProgress {
  value: unknown
  readonly #client: Keyspace
  readonly #key: string
  readonly #marker: MarkerRecord
  readonly #guard: Compare[]
  #timer: Timer | undefined
  #hasNewValue = false
  #isClosed = false

  /** @param guard prevents writes after the run is lost. */
  constructor(client: Keyspace, key: string, marker: MarkerRecord, guard: Compare[]) {
    this.#client = client
    this.#key = key
    this.#marker = marker
    this.#guard = guard
  }

  /** @throws {ConclaveError} `invalid-argument`: not representable in JSON, or too long. */
  set(value: unknown): void {
    checkJson(value, 'value')
    const { length } = JSON.stringify(value)
    if (length > LENGTH_MAX)
      throw invalidArgument(
        `value must have at most ${LENGTH_MAX} characters as JSON, not ${length}.`,
      )
    if (this.#isClosed) return
    this.value = value
    this.#hasNewValue = true
    if (this.#timer === undefined) this.#write()
  }

  /** Stops writing. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #write(): void {
    if (this.#isClosed || !this.#hasNewValue) {
      this.#timer = undefined
      return
    }
    this.#hasNewValue = false
    this.#timer = this.#client.clock.after(INTERVAL_MS, () => this.#write())
    const value = JSON.stringify({ ...this.#marker, progress: this.value })
    const write = this.#client
      .txn()
      .if(...this.#guard)
      .then(op.put(this.#key, value, { ignoreLease: true }))
      .commit()
    // Progress is informational, and a later write replaces it.
    write.catch(() => {})
  }
}
