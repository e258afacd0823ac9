/** Limits how often the same warning is logged. */

import type { Log, LogFields } from '../../../client/host/log.js'

/** Options of a {@link RepeatedWarning}. */
export interface RepeatedWarningOptions {
  /** Default: the real clock. */
  readonly clock?: { now(): number }
  /** Minimum time between two lines for one key, in milliseconds. Default: one minute. */
  readonly intervalMs?: number
  /** Number of keys with their own line in one interval. The others share one. Default: 100. */
  readonly keysMax?: number
}

/** A warning that is logged at most once in an interval, with the number of its occurrences. */
export class RepeatedWarning {
  readonly #states = new Map<string, { count: number; nextMs: number }>()

  constructor(
    private readonly log: Log,
    private readonly message: string,
    private readonly options: RepeatedWarningOptions = {},
  ) {}

  /**
   * @param fields details of this occurrence. A function is called only if the warning is logged.
   * @param key each key has its own interval, so that a frequent cause does not hide another.
   */
  report(fields: LogFields | (() => LogFields), key = ''): void {
    const { clock = performance, intervalMs = 60_000, keysMax = 100 } = this.options
    const [states, nowMs] = [this.#states, clock.now()]
    const isFull = () => !states.has(key) && states.size >= keysMax
    if (isFull()) for (const [old, { nextMs }] of states) if (nextMs <= nowMs) states.delete(old)
    const state = states.getOrInsert(isFull() ? '' : key, { count: 0, nextMs: nowMs })
    state.count++
    if (nowMs < state.nextMs) return
    const details = typeof fields === 'function' ? fields() : fields
    this.log.warn(this.message, { ...details, count: state.count })
    Object.assign(state, { count: 0, nextMs: nowMs + intervalMs })
  }
}
