/**
 * The lease on which a client has one role, dispatcher or deputy, in the queues of a lease group.
 *
 * It is renewed so often that a second without a renewal shows a process that has stopped, or whose
 * event loop is blocked. Renewals write nothing, so an idle queue adds no history.
 *
 * The session's lease would do without these renewals, but a stalled dispatcher would then stop the
 * queue for the whole TTL. Unlike a session, a role is cheap to lose: no handler is aborted.
 */

import type { Keyspace, Lease } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { commit } from '../../core/commits/commit.js'
import { grantLease } from '../../core/session/lease.js'

const RENEW_MS = 400
const REVOKE_TIMEOUT_MS = 2_000

/** A lease that lives while it has users. */
export class RoleLease {
  readonly #client: Keyspace
  readonly #ttlSeconds: number
  #id: bigint | undefined
  readonly #users = new Set<object>()
  #current: { readonly granted: Promise<Lease>; readonly controller: AbortController } | undefined

  constructor(client: Keyspace, ttlSeconds: number) {
    this.#client = client
    this.#ttlSeconds = ttlSeconds
  }

  /** The id of the lease while it is being renewed. */
  get id(): bigint | undefined {
    return this.#id
  }

  /** Returns the lease, and keeps it alive until {@link release}. */
  acquire(user: object): Promise<Lease> {
    this.#users.add(user)
    if (this.#current === undefined) {
      const [granted, controller] = [
        grantLease(this.#client, this.#ttlSeconds, {}),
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

  /** Ends the lease, and with it this role in all its queues. Never rejects. */
  async discard(): Promise<void> {
    const current = this.#current
    this.#current = undefined
    this.#id = undefined
    current?.controller.abort()
    const options = { timeoutMs: REVOKE_TIMEOUT_MS }
    await current?.granted
      .then((lease) => this.#client.lease.revoke(lease, options))
      .catch(() => {})
  }

  async #renew(granted: Promise<Lease>, signal: AbortSignal): Promise<void> {
    const client = this.#client
    const lease = await granted
    if (!signal.aborted) this.#id = lease.id
    for (let pause = sleep(client.clock, RENEW_MS, signal); ;) {
      await pause
      pause = sleep(client.clock, RENEW_MS, signal)
      await commit({ client, signal }, () => client.lease.keepAliveOnce(lease, { signal }))
    }
  }
}
