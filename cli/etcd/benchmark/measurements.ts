/** Collects the latencies and errors of requests. */

import { ConclaveError } from '../../../client/errors.js'
import type { Clock } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import { RpcError } from '../../../client/wire/status.js'
import { formatError } from '../../core/cli-error.js'

/** Upper bound on the error texts that are counted separately. */
const ERROR_TEXTS_MAX = 100

/** The successful requests that started in one second. */
export interface SecondSample {
  count: number
  minMs: number
  maxMs: number
  sumMs: number
}

/** Statistics of the successful requests. Times are in seconds. */
export interface Statistics {
  /** In ascending order. */
  readonly latencies: Float64Array
  readonly total: number
  readonly average: number
  readonly stddev: number
  readonly perSecond: number
}

/** The measurements of one run, which starts when they are created. */
export class Measurements {
  /** Number of failed requests by error text. */
  readonly errors = new Map<string, number>()
  /** Samples by Unix second. */
  readonly seconds = new Map<number, SecondSample>()
  /** Number of requests, including failed ones. */
  count = 0
  readonly #latencies: number[] = []
  readonly #clock: Clock
  readonly #startMs: number
  readonly #wallOffsetMs: number
  #endMs: number

  constructor(clock: Clock = nodeClock) {
    this.#clock = clock
    this.#startMs = clock.now()
    this.#endMs = this.#startMs
    this.#wallOffsetMs = clock.wall() - this.#startMs
  }

  /** Sends a request, and records its latency or its error. */
  async measure(send: () => Promise<unknown>): Promise<void> {
    const startMs = this.#clock.now()
    try {
      await send()
      this.record(startMs)
    } catch (error) {
      if (!(error instanceof ConclaveError || error instanceof RpcError)) throw error
      let text = error instanceof RpcError ? error.details : formatError(error)
      if (!this.errors.has(text) && this.errors.size >= ERROR_TEXTS_MAX) text = 'other errors'
      this.errors.set(text, (this.errors.get(text) ?? 0) + 1)
      this.#endMs = this.#clock.now()
      this.count++
    }
  }

  /** Records a success that has just ended. Without `startMs`, its latency is 0. */
  record(startMs?: number): void {
    this.#endMs = this.#clock.now()
    const ms = this.#endMs - (startMs ?? this.#endMs)
    this.#latencies.push(ms / 1000)
    this.count++
    const second = Math.floor((this.#endMs - ms + this.#wallOffsetMs) / 1000)
    const sample = this.seconds.getOrInsert(second, { count: 0, minMs: ms, maxMs: ms, sumMs: 0 })
    sample.count++
    sample.minMs = Math.min(sample.minMs, ms)
    sample.maxMs = Math.max(sample.maxMs, ms)
    sample.sumMs += ms
  }

  /** Computes the statistics up to the end of the last request. */
  summarize(): Statistics {
    const latencies = Float64Array.from(this.#latencies).sort()
    const count = latencies.length || 1
    const total = (this.#endMs - this.#startMs) / 1000
    const average = latencies.reduce((sum, one) => sum + one, 0) / count
    const variance = latencies.reduce((sum, one) => sum + (one - average) ** 2, 0) / count
    const perSecond = total > 0 ? latencies.length / total : 0
    return { latencies, total, average, stddev: Math.sqrt(variance), perSecond }
  }
}
