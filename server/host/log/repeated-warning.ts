/** Limits how often the same warning is logged. */

import type { Log, LogFields } from '../../../client/host/log.js'

const INTERVAL_MS = 60_000

/** A warning that is logged at most once a minute, with the number of its occurrences. */
export class RepeatedWarning {
  readonly #log: Log
  readonly #message: string
  #count = 0
  #lastLoggedMs = Number.NEGATIVE_INFINITY

  constructor(log: Log, message: string) {
    this.#log = log
    this.#message = message
  }

  /** @param fields details of this occurrence. A function is called only if the warning is logged. */
  report(fields: LogFields | (() => LogFields)): void {
    this.#count++
    const now = performance.now()
    if (now - this.#lastLoggedMs < INTERVAL_MS) return
    const details = typeof fields === 'function' ? fields() : fields
    this.#log.warn(this.#message, { ...details, count: this.#count })
    this.#lastLoggedMs = now
    this.#count = 0
  }
}
