/**
 * What a member does when a client hangs up: it asks the partner of a pair, waits for the delay, and
 * revokes the leases as the client's user. Nothing here is replicated, and if a step fails, the
 * leases expire as usual.
 */

import { setMaxListeners } from 'node:events'
import { type Clock, sleep } from '../../client/host/clock.js'
import type { Log } from '../../client/host/log.js'
import type { Init } from '../../client/wire/codec.js'
import type { Command } from '../../client/wire/generated/command.js'
import { Peer } from '../../client/wire/methods.js'
import type { Peers } from '../cluster/peers.js'
import * as limits from '../config/limits.js'
import type { AuthStore } from '../state/auth/auth-store.js'
import { type Caller, isRevoked, renewCaller } from '../state/auth/authorize.js'
import type { AuditLog } from './monitoring/audit-log.js'

/** Dependencies of {@link Lifelines}. */
export interface LifelinesOptions {
  readonly clock: Clock
  readonly log: Log
  readonly peers: Pick<Peers, 'channel'>
  readonly audit: AuditLog | undefined
  /** Maximum number of revocations in each interval of the check for expired leases. */
  readonly revokesMax: number
  readonly auth: () => AuthStore
  readonly propose: (command: Init<Command>, caller: Caller) => Promise<unknown>
}

/** A lease that is revoked after a hang-up. */
export interface BoundLease {
  readonly id: bigint
  readonly delayMs: number
  /** An index at which the lease existed. Protects a later lease with the same id. */
  readonly appliedIndex: number
}

/** The lifeline of one client. */
export interface ServerLifeline {
  readonly caller: Caller
  /** Address of the client, for logs. */
  readonly remote: string
  readonly leases: ReadonlyMap<bigint, BoundLease>
  /** See `LifelineRequest`. */
  readonly pair: bigint
  readonly partner: bigint
  /** Resolves when the stream has closed, with whether the client has hung up. */
  readonly ended: Promise<boolean>
  /** Ends the stream, so that the client opens another one with a new token. */
  rejectCaller(): void
}

/** The lifelines that end at this member. */
export class Lifelines {
  /** Clients that have hung up, on both lifelines if they had a pair. */
  hangUpCount = 0
  revokedCount = 0
  /** Revocations that were rejected, timed out or found the queue full. */
  failedCount = 0
  readonly #options: LifelinesOptions
  readonly #stopping = new AbortController()
  readonly #open = new Set<ServerLifeline>()
  /** The ends of lifelines that a partner may ask for, by pair. */
  readonly #pairs = new Map<bigint, Promise<boolean>>()
  readonly #queue = new Set<() => Promise<void>>()
  /** Revocations in the current interval; 0 if none has begun. */
  #recentCount = 0

  constructor(options: LifelinesOptions) {
    this.#options = options
    setMaxListeners(0, this.#stopping.signal)
  }

  get openCount(): number {
    return this.#open.size
  }

  /** Acts on the end of a lifeline. */
  async watch(lifeline: ServerLifeline): Promise<void> {
    const { pair, partner, ended } = lifeline
    const isWitness = pair !== 0n && partner === 0n
    if (isWitness) this.#pairs.set(pair, ended)
    this.#open.add(lifeline)
    this.#checkCaller(lifeline)
    const isHungUp = await ended
    this.#open.delete(lifeline)
    if (isWitness) {
      if (isHungUp) await this.#sleep(limits.LIFELINE_PAIR_WINDOW_MS)
      this.#pairs.delete(pair)
    } else if (isHungUp && (pair === 0n || (await this.#askPartner(lifeline))))
      await this.#release(lifeline)
  }

  /** Waits for the end of this member's lifeline of a pair. Returns whether it was hung up. */
  async awaitHangUp(pair: bigint): Promise<boolean> {
    return this.#pairs.get(pair) ?? false
  }

  /** Ends the lifelines whose user could no longer revoke anything. */
  checkCallers(): void {
    for (const lifeline of [...this.#open]) this.#checkCaller(lifeline)
  }

  stop(): void {
    this.#stopping.abort()
    this.#queue.clear()
  }

  #checkCaller({ caller, rejectCaller }: ServerLifeline): void {
    const auth = this.#options.auth()
    if (auth.isEnabled && (caller.revision === 0 || isRevoked(auth, caller))) rejectCaller()
  }

  #sleep(ms: number): Promise<void> {
    return sleep(this.#options.clock, ms, this.#stopping.signal)
  }

  /** Whether the client has hung up on the partner too. False if the partner does not respond. */
  async #askPartner({ pair, partner }: ServerLifeline): Promise<boolean> {
    const response = await this.#options.peers
      .channel(partner)
      ?.call(Peer.awaitHangUp, { pair }, { timeoutMs: limits.LIFELINE_PAIR_WINDOW_MS })
      .catch(() => undefined)
    return response?.isHungUp === true
  }

  async #release(lifeline: ServerLifeline): Promise<void> {
    const { remote, leases } = lifeline
    this.hangUpCount++
    this.#options.log.debug('a client has hung up', { remote, leases: leases.size })
    let waitedMs = 0
    for (const lease of [...leases.values()].sort((a, b) => a.delayMs - b.delayMs)) {
      if (lease.delayMs > waitedMs) await this.#sleep(lease.delayMs - waitedMs)
      waitedMs = lease.delayMs
      if (this.#stopping.signal.aborted) return
      if (this.#queue.size >= limits.LIFELINE_REVOKES_WAITING_MAX) this.failedCount++
      else this.#queue.add(() => this.#revoke(lifeline, lease))
      this.#startRevocations()
    }
  }

  #startRevocations(): void {
    for (const revoke of this.#queue) {
      if (this.#recentCount >= this.#options.revokesMax) return
      if (this.#recentCount++ === 0) void this.#endInterval()
      this.#queue.delete(revoke)
      void revoke()
    }
  }

  async #endInterval(): Promise<void> {
    await this.#sleep(limits.LEASE_EXPIRY_INTERVAL_MS)
    this.#recentCount = 0
    this.#startRevocations()
  }

  async #revoke({ caller, remote }: ServerLifeline, lease: BoundLease): Promise<void> {
    const { propose, auth, audit } = this.#options
    const request = { ID: lease.id }
    let outcome: unknown
    try {
      const command = { leaseRevoke: request, appliedIndex: lease.appliedIndex }
      outcome = await propose(command, renewCaller(auth(), caller))
      this.revokedCount++
    } catch (error) {
      outcome = error
      this.failedCount++
    }
    audit?.record({ user: caller.username, operation: 'HangUp', request, outcome, remote })
  }
}
