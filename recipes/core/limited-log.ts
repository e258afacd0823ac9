/** Logs warnings at a bounded rate. */

import type { Keyspace } from '../../client/index.js'

/** Minimum time between two lines about the same problem, in milliseconds. */
const INTERVAL_MS = 60_000
/** Upper bound on the problems that are logged within that time. */
const PROBLEMS_MAX = 20

const logs = new WeakMap<Keyspace, LimitedLog>()

/** Logs each problem at most once a minute, and at most 20 problems a minute. */
export class LimitedLog {
  readonly #client: Keyspace
  readonly #prefix: string
  readonly #advice: string
  /** Time of the last line about each problem, oldest first. */
  readonly #loggedAtMs = new Map<string, number>()
  #overflowedAtMs = Number.NEGATIVE_INFINITY

  /** @param prefix starts each line. @param advice ends the line that says that others are left out. */
  constructor(client: Keyspace, prefix = '', advice = '') {
    this.#client = client
    this.#prefix = prefix
    this.#advice = advice
  }

  /** Returns the log that the recipes of a client share. */
  static of(client: Keyspace): LimitedLog {
    return logs.getOrInsertComputed(client, () => new LimitedLog(client))
  }

  /**
   * Logs a line, unless one about the same problem was logged recently. Returns whether it has.
   *
   * @param problem default: the code and the subject.
   */
  warn(code: string, subject: string, text: string, problem = `${code} ${subject}`): boolean {
    const nowMs = this.#client.clock.now()
    for (const [logged, atMs] of this.#loggedAtMs)
      if (nowMs - atMs >= INTERVAL_MS) this.#loggedAtMs.delete(logged)
    if (this.#client.closed || this.#loggedAtMs.has(problem)) return false
    if (this.#loggedAtMs.size < PROBLEMS_MAX) {
      this.#loggedAtMs.set(problem, nowMs)
      this.write(code, text)
      return true
    }
    if (nowMs - this.#overflowedAtMs >= INTERVAL_MS) {
      this.#overflowedAtMs = nowMs
      const limit = `More than ${PROBLEMS_MAX} problems in a minute; the others are not logged.`
      this.write('too-many-problems', limit + this.#advice)
    }
    return false
  }

  /** Logs a line without any limit. */
  write(code: string, text: string): void {
    if (!this.#client.closed) this.#client.log?.warn(this.#prefix + text, { code })
  }
}
