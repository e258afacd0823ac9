/** The storage for `@nestjs/throttler`. It does not need that package. */

import { ServiceUnavailableException } from '@nestjs/common'
import {
  checkBoolean,
  checkOptions,
  checkPositive,
  describeValue,
  invalidArgument,
  messageOf,
} from '../../../client/internal.js'
import type { Coordinator } from '../../coordinator/coordinator.js'
import { CoordinatorKeys, encodeName } from '../../coordinator/keys.js'
import { LimitedLog } from '../../core/limited-log.js'
import { toFolder } from '../../core/session/lease-groups.js'
import { runWait } from '../../core/waiting/wait-context.js'
import { isDownOrFull } from '../../rate-limiter/fail-open.js'
import { createDemand, type Demand, TokenBucket } from '../../rate-limiter/token-bucket.js'

/** Options for {@link ConclaveThrottlerStorage}. */
export interface ConclaveThrottlerStorageOptions {
  /**
   * How long a request waits for the cluster, in milliseconds, for each throttler. Default: 1000.
   */
  readonly timeoutMs?: number | undefined
  /**
   * Whether each replica enforces the limits by itself while the cluster is down or full. Default:
   * false, so requests get a 503.
   *
   * A replica goes on from the counts and blocks that it last saw.
   */
  readonly failOpen?: boolean | undefined
}

/** Replaces an infinite limit or duration, which JSON cannot hold. */
const SETTING_MAX = 2 ** 48

/**
 * Lets all replicas of a service share the counts and blocks of `@nestjs/throttler` 6.
 *
 * It counts in a sliding window, as Nest's own storage does. The window is empty after a block. With
 * `blockDuration: 0`, the visitor waits only until its oldest request has left the window.
 *
 * A changed `limit` applies to running windows, but lifts no block. A changed `ttl` starts new
 * windows, without the old blocks.
 */
export class ConclaveThrottlerStorage {
  readonly #app: Coordinator
  readonly #path: string
  readonly #timeoutMs: number
  readonly #failOpen: boolean

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(app: Coordinator, options: ConclaveThrottlerStorageOptions = {}) {
    if (typeof app?.limiter !== 'function')
      throw invalidArgument(
        `ConclaveThrottlerStorage needs a Coordinator, not ${describeValue(app)}. Add inject: [Coordinator] to ThrottlerModule.forRootAsync().`,
      )
    checkOptions(options, { timeoutMs: true, failOpen: true })
    const { timeoutMs = 1_000, failOpen = false } = options
    checkPositive(timeoutMs, 'timeoutMs')
    checkBoolean(failOpen, 'failOpen')
    this.#app = app
    // The keys are among the service's limiters, for which its user has permission.
    this.#path = `${new CoordinatorKeys(app.prefix).limiters}/${app.service}/throttler`
    this.#timeoutMs = timeoutMs
    this.#failOpen = failOpen
  }

  /**
   * Counts a request. `ThrottlerGuard` calls this with milliseconds, and gets seconds.
   *
   * @throws {ServiceUnavailableException} without `failOpen`, if the cluster is down or full.
   * @throws {ConclaveError} `permission-denied`, `invalid-argument`, ….
   */
  async increment(
    key: string,
    ttl: number,
    limit: number,
    blockDuration: number,
    throttlerName: string,
  ): Promise<{
    totalHits: number
    timeToExpire: number
    isBlocked: boolean
    timeToBlockExpire: number
  }> {
    const intervalMs = readSetting(ttl, 'ttl')
    const windowLimit = readSetting(limit, 'limit')
    const blockMs = readSetting(blockDuration, 'blockDuration')
    const name = `${this.#path},${encodeName([throttlerName, intervalMs, key])}`
    // The tokens never run out, so only the window counts, and its limit may differ between calls.
    const rate = { limit: SETTING_MAX, burst: SETTING_MAX, intervalMs, windowLimit, blockMs }
    const label = `The limit '${name}'`
    const bucket = new TokenBucket(
      this.#app.client,
      name,
      label,
      rate,
      this.#failOpen,
      toFolder(name),
    )
    const answer = intervalMs === 0 ? undefined : await this.#take(bucket, label)
    const { taken = 1, left = windowLimit } = answer ?? {}
    const isBlocked = taken === 0
    const seconds = Math.max(1, Math.ceil(bucket.computeWaitMs(left + 1) / 1_000))
    return {
      totalHits: isBlocked ? windowLimit + 1 : windowLimit - left,
      timeToExpire: seconds,
      isBlocked,
      timeToBlockExpire: isBlocked ? seconds : 0,
    }
  }

  async #take(bucket: TokenBucket, label: string): Promise<Pick<Demand, 'taken' | 'left'>> {
    const ask = () =>
      runWait(this.#app.client, { label }, { timeoutMs: this.#timeoutMs }, async (waiting) => {
        const demand = createDemand(1, () => waiting.hasEnded)
        await waiting.race(bucket.take(demand), 0)
        waiting.throwIfEnded()
        return demand
      })
    if (this.#failOpen) return bucket.ask(ask, () => bucket.takeLocally(createDemand(1)))
    try {
      return await ask()
    } catch (cause) {
      // An outage does not end a block.
      if (bucket.findShortage(1, true) !== undefined) return { taken: 0, left: 0 }
      if (!isDownOrFull(cause)) throw cause
      const text = `The throttler cannot count requests, so they get a 503: ${messageOf(cause)}`
      LimitedLog.of(this.#app.client).warn('throttler-down', '', text)
      throw new ServiceUnavailableException(undefined, { cause })
    }
  }
}

/** Older versions of the guard pass on text, such as a value from `ConfigService`. */
function readSetting(value: number, name: string): number {
  if (!Number.isNaN(Number(value))) return Math.max(0, Math.min(SETTING_MAX, Math.floor(value)))
  throw invalidArgument(
    `The throttler's ${name} must be a number, not ${describeValue(value)}. Check its options, and that @nestjs/throttler has version 6 or newer.`,
  )
}
