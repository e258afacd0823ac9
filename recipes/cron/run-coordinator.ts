/**
 * Decides which process executes a run that several schedulers start at the same time.
 *
 * A run is identified by a key, such as `report:2026-01-01T09:30:00.000Z`. The process that creates
 * the key executes the run. The value contains a nonce, by which a retried request recognizes its
 * own claim.
 *
 * The keys have a lease that is granted for more than twice `ttlMs` and never renewed. Claims use
 * it only during the first half of its lifetime, so each key lives for at least `ttlMs`. In this
 * way, many claims share one lease.
 */

import { ConclaveError, compare, type Keyspace, op } from '../../client/index.js'
import {
  checkOptionNames,
  checkPositive,
  describeValue,
  invalidArgument,
  type Known,
} from '../../client/internal.js'
import { checkName, checkNotEmpty } from '../core/checks/names.js'
import { checkClient } from '../core/checks/values.js'
import { hasCode } from '../core/errors.js'
import { retryUntilSettled } from '../core/retry/retry-until-settled.js'
import { grantLease } from '../core/session/lease.js'
import { generateOwner } from '../core/session/options.js'

/** Options for a {@link RunCoordinator}. */
export interface RunCoordinatorOptions {
  /** Prefix of the keys. Default: `node-cron`. */
  readonly prefix?: string
  /** Time limit for a claim, in milliseconds. Default: 5000. */
  readonly timeoutMs?: number
  /** Name of the process, stored with its claims. Default: random. */
  readonly owner?: string
}

const OPTION_NAMES: Known<keyof RunCoordinatorOptions> = {
  prefix: true,
  timeoutMs: true,
  owner: true,
}

/** A lease for claims. */
interface ClaimLease {
  readonly id: Promise<bigint>
  /** On the client's monotonic clock. */
  readonly usableUntilMs: number
}

/** Time limit for a claim. */
interface ClaimDeadline {
  readonly signal: AbortSignal
  /** When the time is up, on the client's monotonic clock. */
  readonly atMs: number
}

const PREFIX = 'node-cron'
const TIMEOUT_MS = 5_000
const TTL_MS_MAX = 30 * 86_400_000
const CLAIM_BYTES = 8
/**
 * Maximum number of attempts at a claim. Each retry uses a new lease, because the previous one is
 * gone.
 */
const LEASE_ATTEMPTS_MAX = 3

/**
 * Claims runs for schedulers in several processes, such as node-cron 4. Any scheduler that calls
 * `shouldRun(key, ttlMs)` can use it. Needs no `close()`.
 *
 * @example
 * const coordinator = new RunCoordinator(client)
 * if (await coordinator.shouldRun('report:2026-01-01T09:30Z', 30_000)) console.log('running')
 */
export class RunCoordinator {
  readonly client: Keyspace
  readonly prefix: string
  readonly owner: string
  readonly #timeoutMs: number
  /** Keyed by `ttlMs`. */
  readonly #leases = new Map<number, ClaimLease>()

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(client: Keyspace, options: RunCoordinatorOptions = {}) {
    checkClient(client)
    checkOptionNames(options, OPTION_NAMES)
    const { prefix = PREFIX, timeoutMs = TIMEOUT_MS, owner = generateOwner(client) } = options
    checkName(prefix, 'prefix')
    checkPositive(timeoutMs, 'timeoutMs')
    checkNotEmpty(owner, 'owner')
    this.client = client
    this.prefix = prefix
    this.owner = owner
    this.#timeoutMs = timeoutMs
  }

  /**
   * Claims a run. Returns true for at most one caller per key.
   *
   * @param key identifies the run. Must not be empty.
   * @param ttlMs minimum time for which the claim is kept, in milliseconds: more than 0, at most 30
   *   days.
   * @throws {ConclaveError} `deadline-exceeded`, …: the result is unknown, and the run must not be
   *   executed.
   */
  async shouldRun(key: string, ttlMs: number): Promise<boolean> {
    checkNotEmpty(key, 'key')
    if (!(typeof ttlMs === 'number' && ttlMs > 0 && ttlMs <= TTL_MS_MAX))
      throw invalidArgument(
        `ttlMs must be greater than 0 and at most ${TTL_MS_MAX}, not ${describeValue(ttlMs)}.`,
      )
    const random = Buffer.from(this.client.random.bytes(CLAIM_BYTES)).toString('hex')
    const controller = new AbortController()
    const deadline = { signal: controller.signal, atMs: this.client.clock.now() + this.#timeoutMs }
    const { signal } = controller
    const timer = this.client.clock.after(this.#timeoutMs, () => controller.abort())
    try {
      const claim = () =>
        this.#claim(`${this.prefix}/${key}`, `${this.owner}/${random}`, ttlMs, deadline)
      const isOwn = await retryUntilSettled(this.client, () => signal.aborted, claim, signal)
      if (isOwn !== undefined) return isOwn
    } finally {
      timer.cancel()
    }
    throw new ConclaveError(
      'deadline-exceeded',
      `Could not claim the run '${key}' within ${this.#timeoutMs} ms: the cluster did not respond.`,
      { cause: this.client.connectionError },
    )
  }

  /** Sends one request, which can be retried with the same claim. */
  async #claim(
    key: string,
    claim: string,
    ttlMs: number,
    deadline: ClaimDeadline,
  ): Promise<boolean> {
    for (let tries = 1; ; tries++) {
      const lease = this.#getLease(ttlMs, deadline)
      try {
        const outcome = await this.client
          .txn()
          .if(compare(key).createRevision('=', 0))
          .then(op.put(key, claim, { lease: await lease.id }))
          .else(op.get(key))
          .commit({ signal: deadline.signal })
        return outcome.succeeded || outcome.responses[0].kvs[0]?.text() === claim
      } catch (error) {
        // The lease has expired or was revoked: use a new one.
        const isGone = hasCode(error, 'lease-not-found')
        if (!isGone || tries === LEASE_ATTEMPTS_MAX) throw error
        this.#dropLease(ttlMs, lease)
      }
    }
  }

  /** Returns a lease that lasts for at least `ttlMs` from now. */
  #getLease(ttlMs: number, deadline: ClaimDeadline): ClaimLease {
    const nowMs = this.client.clock.now()
    for (const [ttl, lease] of this.#leases)
      if (lease.usableUntilMs <= nowMs) this.#dropLease(ttl, lease)
    const known = this.#leases.get(ttlMs)
    if (known !== undefined) return known
    const ttlSeconds = Math.ceil((2 * ttlMs + this.#timeoutMs) / 1_000)
    const timeoutMs = Math.max(1, deadline.atMs - nowMs)
    const granted = grantLease(this.client, ttlSeconds, { timeoutMs })
    const created = { id: granted.then(({ id }) => id), usableUntilMs: nowMs + ttlMs }
    this.#leases.set(ttlMs, created)
    created.id.catch(() => this.#dropLease(ttlMs, created))
    return created
  }

  #dropLease(ttlMs: number, lease: ClaimLease): void {
    if (this.#leases.get(ttlMs) === lease) this.#leases.delete(ttlMs)
  }
}
