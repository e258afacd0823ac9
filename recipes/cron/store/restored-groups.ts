/**
 * Keeps the cron groups in a backup from repeating what they did after the backup was taken.
 *
 * Each group gets a pause that lasts from 1970 to the end of the old cluster. This covers every job
 * and lane. Waiting and active runs are deleted, because they
 * may have finished since.
 */

import type { JobRecord } from './job.js'
import { parseJobKey, WHOLE_GROUP } from './keys.js'
import type { PauseRecord } from './records.js'

/** A put, or a deletion if there is no value. */
export interface GroupEdit {
  readonly key: string
  readonly value?: Uint8Array
}

const PAUSE_ENDING = `/paused/${WHOLE_GROUP}`
const RUN_KEY = /^(.+)\/(open|runs)\/[^/]+\/\d{15}[^/]*$/s

/** Finds the groups in the history of a store, under any prefix or namespace. */
export class RestoredGroups {
  readonly #paths = new Set<string>()
  readonly #pauses = new Map<string, PauseRecord>()
  readonly #runKeys = new Set<string>()
  #lastRunKey = ''

  /** Number of groups. */
  get size(): number {
    return this.#paths.size
  }

  /** The keys of the waiting and active runs. */
  get openRuns(): string[] {
    return this.#listRunKeys().filter((key) => RUN_KEY.exec(key)![2] === 'open')
  }

  /** Time of the last tick in the history, in milliseconds since 1970; 0 if there is none. */
  get lastTickMs(): number {
    return Number(this.#lastRunKey.slice(-15))
  }

  /** Takes each version of each key, oldest first. @param value undefined for a deletion. */
  visit(key: string, value: Uint8Array | undefined): void {
    const path = parseJobKey(key)?.path
    if (path !== undefined && !this.#paths.has(path)) {
      const { name, sinceMs } = parseRecord<JobRecord>(value)
      if (typeof name === 'string' && Number.isFinite(sinceMs)) this.#paths.add(path)
    } else if (key.endsWith(PAUSE_ENDING)) this.#pauses.set(key, parseRecord(value) as PauseRecord)
    else if (value === undefined) this.#runKeys.delete(key)
    else if (RUN_KEY.test(key)) {
      this.#runKeys.add(key)
      // Other runs have a suffix, and can be for any time.
      if (/\/\d{15}$/.test(key) && this.#isInGroup(key)) this.#lastRunKey = key
    }
  }

  /** Returns the edits after which no tick up to `untilMs` runs. A paused group stays paused. */
  listEdits(untilMs: number): GroupEdit[] {
    const pauses = [...this.#paths].map((path): GroupEdit => {
      const key = path + PAUSE_ENDING
      const { paused, note, by, atMs = 0 } = this.#pauses.get(key) ?? {}
      // A record without `periods` counts as having begun in 1970.
      const record = paused
        ? { paused, note, by, atMs }
        : { paused: false, note: '', by: 'snapshot restore', atMs: Math.max(atMs, untilMs) }
      return { key, value: Buffer.from(JSON.stringify(record)) }
    })
    return [...pauses, ...this.#listRunKeys().map((key) => ({ key }))]
  }

  #listRunKeys(): string[] {
    return [...this.#runKeys].filter((key) => this.#isInGroup(key))
  }

  #isInGroup(runKey: string): boolean {
    return this.#paths.has(RUN_KEY.exec(runKey)![1]!)
  }
}

/** Returns no fields for a value that is not a JSON object, such as that of another program. */
function parseRecord<T>(value: Uint8Array | undefined): Partial<T> {
  try {
    return Object(JSON.parse(Buffer.from(value ?? []).toString()))
  } catch {
    return {}
  }
}
