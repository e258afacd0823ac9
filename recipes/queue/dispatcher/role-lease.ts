/**
 * The short lease on which a client is the dispatcher or the deputy of any number of queues.
 *
 * It is renewed so often that a second without a renewal shows a process that has stopped, or whose
 * event loop is blocked. Renewals write nothing, so an idle queue adds no history.
 *
 * The session's lease would do without these renewals, but a stalled dispatcher would then stop the
 * queue for the whole TTL. Unlike a session, a role is cheap to lose: no handler is aborted.
 */

import type { Keyspace, Lease } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { retryUntilAborted } from '../../core/retry/retry-until-settled.js'
import { grantLease } from '../../core/session/lease.js'

/** The least that servers grant by default. */
const TTL_SECONDS = 2
const RENEW_MS = 400
const CHECK_VALID_MS = 300

const roleLeases = new WeakMap<Keyspace, RoleLease>()

/** A lease that lives while it has users. */
export class RoleLease {
  readonly #client: Keyspace
  readonly #checks = new Map<bigint, Promise<boolean>>()
  #checksEndMs = 0
  readonly #users = new Set<object>()
  #current: { readonly granted: Promise<Lease>; readonly controller: AbortController } | undefined

  private constructor(client: Keyspace) {
    this.#client = client
  }

  static forClient(client: Keyspace): RoleLease {
    if (!roleLeases.has(client)) roleLeases.set(client, new RoleLease(client))
    return roleLeases.get(client)!
  }

  /** Whether another lease has had no renewal for over a second. Queues share the requests. */
  isStale(id: bigint): Promise<boolean> {
    const { clock, lease } = this.#client
    if (clock.now() >= this.#checksEndMs) {
      this.#checks.clear()
      this.#checksEndMs = clock.now() + CHECK_VALID_MS
    }
    // The time that is left is rounded down.
    const check =
      this.#checks.get(id) ??
      lease.timeToLive(id, { timeoutMs: 1_000 }).then(
        ({ ttlSeconds, grantedTtlSeconds }) => grantedTtlSeconds - ttlSeconds >= 2,
        () => false,
      )
    this.#checks.set(id, check)
    return check
  }

  /** Returns the lease, and keeps it alive until {@link release}. */
  acquire(user: object): Promise<Lease> {
    this.#users.add(user)
    if (this.#current === undefined) {
      const [granted, controller] = [
        grantLease(this.#client, TTL_SECONDS, {}),
        new AbortController(),
      ]
      this.#current = { granted, controller }
      this.#renew(granted, controller.signal).catch(() =>
        controller.signal.aborted ? undefined : this.discard(),
      )
    }
    return this.#current.granted
  }

  /** Never rejects. */
  async release(user: object): Promise<void> {
    if (this.#users.delete(user) && this.#users.size === 0) await this.discard()
  }

  /** Ends the lease, and with it all roles of the client. Never rejects. */
  async discard(): Promise<void> {
    const current = this.#current
    this.#current = undefined
    current?.controller.abort()
    const options = { timeoutMs: TTL_SECONDS * 1_000 }
    await current?.granted
      .then((lease) => this.#client.lease.revoke(lease, options))
      .catch(() => {})
  }

  async #renew(granted: Promise<Lease>, signal: AbortSignal): Promise<void> {
    const client = this.#client
    const lease = await granted
    for (let pause = sleep(client.clock, RENEW_MS, signal); ; ) {
      await pause
      pause = sleep(client.clock, RENEW_MS, signal)
      await retryUntilAborted(client, signal, () => client.lease.keepAliveOnce(lease, { signal }))
    }
  }
}
