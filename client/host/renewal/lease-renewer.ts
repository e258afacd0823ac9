/**
 * Runs in the renewal thread, and renews one client's leases while its event loop is blocked.
 *
 * 1. `threadAliveUntilMs` counts from before a renewal was sent, and moves only when the client's
 *    cluster has acknowledged that renewal.
 * 2. It never moves once it has passed: only the client can tell whether the store was restored
 *    during an outage. The renewals go on, so that running work keeps its keys.
 * 3. No renewal starts after a block has lasted `blockedMsMax` without the end of a callback.
 * 4. In a long block, it deletes the keys with which the process waits for locks. It learns a revision
 *    before it sees that a key is still withdrawn, and deletes only a key from up to that revision. A
 *    late deletion therefore never hits a key that the loop creates afterwards.
 */

import { findEtcdErrorName, isPasswordRefusal, isTokenRefusal } from '../../wire/etcd-errors.js'
import { RpcError, Status } from '../../wire/status.js'
import type { Clock, Timer } from '../clock.js'
import type {
  RenewalConnection,
  RenewalResponse,
  RenewalTarget,
  Renewer,
  ThreadLease,
} from './renewal-thread.js'
import { type LoopTimes, SharedLeaseTimes } from './shared-times.js'
import { hasWaitingKeys, withdrawKeys } from './waiting-keys.js'

/** The leases are checked this many times in the shortest TTL, and at least every second. */
const CHECKS_PER_TTL = 20
const CHECK_INTERVAL_MS_MAX = 1_000
/** Number of checks without a response after which another endpoint is tried as well. */
const SILENT_CHECKS_MAX = 2
/** Time limit for connecting, logging in and renewing on one endpoint, in milliseconds. */
const ATTEMPT_TIMEOUT_MS = 5_000

/** Waiters are withdrawn after a block of this many milliseconds, or half a TTL if that is shorter. */
const WITHDRAW_AFTER_MS = 5_000
const DELETIONS_AT_ONCE = 64

/** Dependencies of a {@link LeaseRenewer}. */
export interface LeaseRenewerDependencies {
  /** Shows the time of the loop's clock, or an earlier one. Its timers run in the thread. */
  readonly clock: Pick<Clock, 'now' | 'after'>
  readonly loop: LoopTimes
  connect(address: string): RenewalConnection
}

interface Lease extends ThreadLease {
  readonly times: SharedLeaseTimes
  /** When the thread sent its last renewal that was acknowledged or denied. */
  answeredAtMs: number
  /** Number of checks in a row that have found the lease due, with no response in between. */
  dueChecks: number
  /** The tickets of the withdrawn keys that the thread has deleted. */
  deleted: Set<number>
}

/** Implements {@link Renewer} inside the thread. */
export class LeaseRenewer implements Renewer {
  readonly #deps: LeaseRenewerDependencies
  readonly #leases = new Map<number, Lease>()
  /** Connections with an attempt in progress, by address. */
  readonly #attempts = new Map<string, RenewalConnection>()
  #target: RenewalTarget | undefined
  /** The endpoints, starting with the one to try next. */
  #addresses: readonly string[] = []
  #token: string | undefined
  #isLoginRefused = false
  #silentChecks = 0
  #intervalMs = Number.POSITIVE_INFINITY
  #timer: Timer | undefined

  constructor(deps: LeaseRenewerDependencies) {
    this.#deps = deps
  }

  setTarget(target: RenewalTarget): void {
    this.#target = target
    this.#addresses = target.addresses
    this.#token = target.token
    this.#isLoginRefused = false
  }

  setLease(key: number, lease: ThreadLease | undefined): void {
    this.#leases.delete(key)
    if (lease === undefined) return
    const times = new SharedLeaseTimes(lease.memory)
    this.#leases.set(key, {
      ...lease,
      times,
      answeredAtMs: Number.NEGATIVE_INFINITY,
      dueChecks: 0,
      deleted: new Set(),
    })
    if (computeIntervalMs(lease) < this.#intervalMs) this.#scheduleCheck()
  }

  close(): void {
    this.#leases.clear()
    this.#timer?.cancel()
    for (const connection of this.#attempts.values()) connection.close()
  }

  #scheduleCheck(): void {
    this.#timer?.cancel()
    this.#intervalMs = Number.POSITIVE_INFINITY
    for (const lease of this.#leases.values())
      this.#intervalMs = Math.min(this.#intervalMs, computeIntervalMs(lease))
    if (this.#leases.size > 0)
      this.#timer = this.#deps.clock.after(this.#intervalMs, () => this.#check())
  }

  #check(): void {
    this.#scheduleCheck()
    const due = new Set(this.#listDue(1 / 3))
    for (const lease of this.#leases.values()) {
      lease.dueChecks = due.has(lease) ? lease.dueChecks + 1 : 0
      if (lease.dueChecks > SILENT_CHECKS_MAX) lease.times.unansweredAtMs = this.#deps.clock.now()
    }
    if (this.#attempts.size > 0 && ++this.#silentChecks < SILENT_CHECKS_MAX) return
    if (due.size === 0) return
    const address = this.#addresses.find((one) => !this.#attempts.has(one))
    if (address !== undefined) void this.#attempt(address)
  }

  /** Lists the leases that a block has kept from being renewed for this share of their TTL. */
  #listDue(share: number): Lease[] {
    const nowMs = this.#deps.clock.now()
    const { blockedFromMs, blockEndedAtMs, progressAtMs } = this.#deps.loop
    const stuckMs = nowMs - Math.max(blockedFromMs, progressAtMs)
    return [...this.#leases.values()].filter((lease) => {
      const { ttlMs, blockedMsMax, times, answeredAtMs } = lease
      // A few turns between two blocks are not enough for the loop to renew a lease.
      const isBlocked = nowMs > blockedFromMs || nowMs - blockEndedAtMs < ttlMs / 6
      if (!isBlocked || stuckMs > blockedMsMax || times.isGone) return false
      if (this.#mustWithdraw(lease) && hasWaitingKeys(lease.waiting)) return true
      return nowMs - Math.max(times.loopAliveUntilMs - ttlMs, answeredAtMs) >= share * ttlMs
    })
  }

  #mustWithdraw({ ttlMs }: Lease): boolean {
    const blockedMs = this.#deps.clock.now() - this.#deps.loop.blockedFromMs
    return blockedMs >= Math.min(ttlMs / 2, WITHDRAW_AFTER_MS)
  }

  /** Each attempt has a new connection, which cannot be half-open or have old certificates. */
  async #attempt(address: string): Promise<void> {
    const close = () => this.#attempts.get(address)?.close()
    const timer = this.#deps.clock.after(ATTEMPT_TIMEOUT_MS, close)
    const listOthers = () => this.#addresses.filter((one) => one !== address)
    this.#addresses = [...listOthers(), address]
    this.#silentChecks = 0
    try {
      const connection = this.#deps.connect(address)
      this.#attempts.set(address, connection)
      const isRenewed = await this.#renew(connection).catch(async (error: unknown) => {
        if (!(error instanceof RpcError && isTokenRefusal(error))) return false
        return (await this.#logIn(connection)) && this.#renew(connection)
      })
      if (isRenewed && this.#addresses.includes(address))
        this.#addresses = [address, ...listOthers()]
    } catch {
      // The next check tries another endpoint. The client reports the leases that it loses.
    } finally {
      timer.cancel()
      close()
      this.#attempts.delete(address)
    }
  }

  /** Returns whether the client's cluster has responded for all leases. */
  async #renew(connection: RenewalConnection): Promise<boolean> {
    const pending = new Map<bigint, Lease[]>()
    // Leases that are nearly due share the connection.
    for (const lease of this.#listDue(1 / 6))
      pending.set(lease.id, [...(pending.get(lease.id) ?? []), lease])
    if (pending.size === 0) return true
    const metadata = { hasleader: 'true', ...(this.#token && { token: this.#token }) }
    const sentAtMs = this.#deps.clock.now()
    const revisions = new Map<Lease, number>()
    try {
      await connection.renew([...pending.keys()], metadata, (response) => {
        if (response.clusterId !== 0n && response.clusterId !== this.#target?.clusterId) return
        for (const lease of pending.get(response.id) ?? []) {
          this.#record(lease, sentAtMs, response)
          revisions.set(lease, response.revision)
        }
        pending.delete(response.id)
      })
    } catch (error) {
      if (!(error instanceof RpcError && error.code === Status.PERMISSION_DENIED)) throw error
      // A member ends the stream at a lease that the user may not renew. The next stream skips it.
      const [denied = []] = pending.values()
      for (const lease of denied) lease.answeredAtMs = sentAtMs
      if (pending.size > 1) return this.#renew(connection)
    }
    for (const [lease, revision] of revisions)
      if (this.#mustWithdraw(lease))
        await withdraw(lease, (key) => connection.deleteKey(key, revision, metadata))
    return pending.size === 0
  }

  #record(lease: Lease, sentAtMs: number, { ttlSeconds }: RenewalResponse): void {
    const { times } = lease
    lease.answeredAtMs = Math.max(lease.answeredAtMs, sentAtMs)
    lease.dueChecks = 0
    times.unansweredAtMs = 0
    if (ttlSeconds <= 0) times.markGone()
    else if (this.#deps.clock.now() < Math.max(times.loopAliveUntilMs, times.threadAliveUntilMs))
      times.threadAliveUntilMs = Math.max(times.threadAliveUntilMs, sentAtMs + ttlSeconds * 1000)
  }

  /** Replaces the token. Returns whether that has succeeded. */
  async #logIn(connection: RenewalConnection): Promise<boolean> {
    const credentials = this.#target?.credentials
    if (credentials === undefined || this.#isLoginRefused) return false
    try {
      this.#token = await connection.authenticate(credentials.username, credentials.password)
    } catch (error) {
      const name = error instanceof RpcError && findEtcdErrorName(error.details)
      this.#isLoginRefused = error instanceof RpcError && isPasswordRefusal(error)
      if (name !== 'authNotEnabled') return false
      this.#token = undefined
    }
    return true
  }
}

/** Deletes the waiting keys of a lease. A key that does not exist yet is tried again next time. */
async function withdraw(lease: Lease, deleteKey: (key: Buffer) => Promise<boolean>): Promise<void> {
  const withdrawn = withdrawKeys(lease.waiting)
  lease.deleted = new Set([...lease.deleted].filter((ticket) => withdrawn.has(ticket)))
  const left = [...withdrawn].filter(([ticket]) => !lease.deleted.has(ticket))
  const deleteOne = async ([ticket, key]: [number, Buffer]) => {
    if (await deleteKey(Buffer.concat([lease.keyPrefix, key]))) lease.deleted.add(ticket)
  }
  while (left.length > 0) await Promise.all(left.splice(0, DELETIONS_AT_ONCE).map(deleteOne))
}

function computeIntervalMs({ ttlMs }: ThreadLease): number {
  return Math.min(ttlMs / CHECKS_PER_TTL, CHECK_INTERVAL_MS_MAX)
}
