/** Limits the memory for the responses of all clients of a listener that read slowly or not at all. */

import type { Log } from '../../../../client/host/log.js'
import { RepeatedWarning } from '../../log/repeated-warning.js'

/** Interval in milliseconds at which {@link SlowReaders.check} must be called. */
export const SLOW_READERS_INTERVAL_MS = 1_000
/**
 * A client is slow during an interval in which it reads fewer bytes than this, although more were
 * waiting.
 */
const PROGRESS_BYTES_MIN = 256 * 1024
/** A client counts after this many slow intervals in a row, so that a short pause does not. */
const SLOW_INTERVALS_MIN = 2
/** Total size in bytes of the slow clients' unsent responses, besides those of the largest one. */
const UNSENT_BYTES_MAX = 256 * 1024 * 1024

/** A connection whose responses may wait for the client. */
export interface ResponseReader {
  /** Address of the client, for logs. */
  readonly peer: string
  /** Response bytes that the operating system has not accepted yet. */
  readonly unsentBytes: number
  /** Message bytes sent since the connection was opened. */
  readonly sentBytes: number
  /** Closes the connection at once. */
  destroy(): void
}

interface Progress {
  readonly sentBytes: number
  readonly unsentBytes: number
  readonly slowIntervals: number
}

/** Disconnects slow clients, largest backlog first, while they hold too much memory together. */
export class SlowReaders {
  readonly #warning: RepeatedWarning
  /** The clients that had unsent responses at the last check. */
  #progress = new Map<ResponseReader, Progress>()

  constructor(log: Log) {
    this.#warning = new RepeatedWarning(
      log,
      'disconnected a client that does not read its responses, to free their memory',
    )
  }

  /** Measures the progress of all connections, and closes as few as necessary. */
  check(readers: Iterable<ResponseReader>): void {
    const slow = this.#findSlow(readers).sort((a, b) => b.unsentBytes - a.unsentBytes)
    let othersBytes = slow.reduce((sum, { unsentBytes }) => sum + unsentBytes, 0)
    for (const reader of slow) {
      const { peer, unsentBytes } = reader
      othersBytes -= unsentBytes
      if (othersBytes <= UNSENT_BYTES_MAX) return
      this.#warning.report({ peer, unsentBytes })
      reader.destroy()
    }
  }

  #findSlow(readers: Iterable<ResponseReader>): ResponseReader[] {
    const previous = this.#progress
    this.#progress = new Map()
    const slow: ResponseReader[] = []
    for (const reader of readers) {
      const { sentBytes, unsentBytes } = reader
      if (unsentBytes === 0) continue
      const before = previous.get(reader)
      const isSlow =
        before !== undefined &&
        sentBytes - before.sentBytes < Math.min(before.unsentBytes, PROGRESS_BYTES_MIN)
      const slowIntervals = isSlow ? before.slowIntervals + 1 : 0
      this.#progress.set(reader, { sentBytes, unsentBytes, slowIntervals })
      if (slowIntervals >= SLOW_INTERVALS_MIN) slow.push(reader)
    }
    return slow
  }
}
