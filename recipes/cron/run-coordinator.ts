/**
 * Decides which process executes a run that several schedulers start at the same time.
 *
 * A run is identified by a key, such as `report:2026-01-01T09:30:00.000Z`. The process that creates
 * the key executes the run. The value contains a nonce, by which a retried request recognizes its
 * own claim. The keys share leases that keep them for at least `ttlMs`.
 */

import { compare, type Keyspace, op } from '../../client/index.js'
import {
  checkOptions,
  checkPositive,
  describeValue,
  invalidArgument,
  LeasePool,
  type OptionTable,
} from '../../client/internal.js'
import { checkName, checkNotEmpty } from '../core/checks/names.js'
import { checkClient } from '../core/checks/values.js'
import { commit } from '../core/commits/commit.js'
import { hasCode } from '../core/errors.js'
import { getLeaseGroup } from '../core/session/lease-groups.js'
import { generateOwner } from '../core/session/options.js'
import { runWait, type WaitContext } from '../core/waiting/wait-context.js'

/** Options for a {@link RunCoordinator}. */
export interface RunCoordinatorOptions {
  /** Prefix of the keys that mark runs as taken. Default: `node-cron`. */
  readonly prefix?: string | undefined
  /**
   * How long a process tries to claim a run before it skips the run, in milliseconds. Default:
   * 5000.
   */
  readonly timeoutMs?: number | undefined
  /** Name of the process, stored with its claims. Default: random. */
  readonly owner?: string | undefined
}

const OPTIONS: OptionTable<RunCoordinatorOptions> = {
  prefix: checkName,
  timeoutMs: checkPositive,
  owner: checkNotEmpty,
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

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(client: Keyspace, options: RunCoordinatorOptions = {}) {
    checkClient(client)
    checkOptions(options, OPTIONS)
    const { prefix = PREFIX, timeoutMs = TIMEOUT_MS, owner = generateOwner(client) } = options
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
    const timeoutMs = this.#timeoutMs
    const terms = { openMs: Math.max(ttlMs, timeoutMs), keepMs: ttlMs + timeoutMs }
    const leases = LeasePool.shared(this.client, getLeaseGroup(this.client, this.prefix), terms)
    const info = { label: `the claim of the run '${key}'` }
    return runWait(this.client, info, { timeoutMs }, (waiting) =>
      commit(waiting, () =>
        this.#claim(`${this.prefix}/${key}`, `${this.owner}/${random}`, leases, waiting),
      ),
    )
  }

  /** Sends one request, which can be retried with the same claim. */
  async #claim(key: string, claim: string, leases: LeasePool, waiting: WaitContext) {
    for (let tries = 1; ; tries++) {
      const lease = await waiting.race(leases.get(1), 0)
      try {
        const outcome = await this.client
          .txn()
          .if(compare(key).createRevision('=', 0))
          .then(op.put(key, claim, { lease }))
          .else(op.get(key))
          .commit({ signal: waiting.signal })
        return outcome.succeeded || outcome.responses[0].kvs[0]?.text() === claim
      } catch (error) {
        if (!hasCode(error, 'lease-not-found') || tries === LEASE_ATTEMPTS_MAX) throw error
        leases.reset(lease)
      }
    }
  }
}
