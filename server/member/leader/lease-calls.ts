/**
 * Lease requests that only the leader can handle: keep-alives, and requests for the remaining time.
 *
 * The leader responds after a quorum has confirmed that it is still the leader. Otherwise, a leader
 * that was disconnected or paused could extend a lease that its successor has revoked (etcd PR
 * #20615).
 */

import type { Clock } from '../../../client/host/clock.js'
import type { Init } from '../../../client/wire/codec.js'
import { etcdErrors, findEtcdErrorName } from '../../../client/wire/etcd-errors.js'
import type { Command } from '../../../client/wire/generated/command.js'
import type { Method } from '../../../client/wire/method.js'
import { Peer } from '../../../client/wire/methods.js'
import type { RpcError } from '../../../client/wire/status.js'
import type { Peers } from '../../cluster/peers.js'
import { PEER_CALL_TIMEOUT_MS } from '../../config/limits.js'
import type { LeaseView, Lessor } from '../../state/leases/lessor.js'
import { LeaderForwarder } from './leader-forwarder.js'

/** Options for {@link LeaseCalls}. */
export interface LeaseCallsOptions {
  readonly clock: Clock
  readonly peers: Peers
  readonly selfId: bigint
  readonly leader: () => bigint
  readonly lessor: () => Lessor
  readonly readBarrier: () => Promise<void>
  readonly propose: (command: Init<Command>) => Promise<unknown>
  readonly timeoutMs: number
}

/** Renews leases and reads their remaining times, on the leader. */
export class LeaseCalls {
  /** Number of renewals while this member was the leader. */
  renewedCount = 0
  readonly #options: LeaseCallsOptions
  readonly #leaderForwarder: LeaderForwarder
  /** The last log entry that a renewal has had to wait for. */
  #clearing: Promise<unknown> | undefined

  constructor(options: LeaseCallsOptions) {
    this.#options = options
    this.#leaderForwarder = new LeaderForwarder(options)
  }

  /** Renews a lease. Returns the granted TTL in seconds. @throws {RpcError} `leaseNotFound` */
  renew(ID: bigint): Promise<number> {
    return this.#leaderForwarder.runOnLeader(
      () => this.renewAsLeader(ID),
      async (leader) => (await this.#callLeader(leader, Peer.leaseKeepAlive, { ID })).TTL,
      isRetryableLeaseError,
    )
  }

  /**
   * Renews a lease if this member is the leader.
   *
   * @throws {RpcError} `notLeader`, `leaseNotFound`
   */
  async renewAsLeader(ID: bigint): Promise<number> {
    const { lessor, readBarrier, propose } = this.#options
    this.#assertLeading()
    if (lessor().mustClear(ID)) {
      const endClear = lessor().beginClear(ID)
      this.#clearing = propose({ leaseCheckpoint: { checkpoints: [{ ID, remaining_TTL: 0 }] } })
      await this.#clearing
      endClear()
    }
    await readBarrier()
    this.#assertLeading()
    const ttlSeconds = lessor().renew(ID)
    this.renewedCount++
    return ttlSeconds
  }

  /** Waits for all that renewals wait for. Returns whether they would succeed. Never rejects. */
  async canRenew(): Promise<boolean> {
    await this.#clearing?.catch(() => {})
    return this.#options.readBarrier().then(
      () => true,
      () => false,
    )
  }

  /** Returns the remaining time of a lease. Undefined if the lease does not exist. */
  async timeToLive(ID: bigint): Promise<LeaseView | undefined> {
    return this.#leaderForwarder.runOnLeader(
      () => this.timeToLiveAsLeader(ID),
      async (leader) => {
        const response = await this.#callLeader(leader, Peer.leaseTimeToLive, { ID })
        if (response.TTL < 0) return undefined
        return { id: ID, ttlSeconds: response.grantedTTL, remainingSeconds: response.TTL }
      },
      isRetryableLeaseError,
    )
  }

  /**
   * Returns the remaining time of a lease if this member is the leader.
   *
   * @throws {RpcError} `notLeader`
   */
  async timeToLiveAsLeader(ID: bigint): Promise<LeaseView | undefined> {
    this.#assertLeading()
    await this.#options.readBarrier()
    this.#assertLeading()
    return this.#options.lessor().timeToLive(ID)
  }

  /** Fails waiting and later calls with this error. */
  stop(error: RpcError): void {
    this.#leaderForwarder.stop(error)
  }

  #assertLeading(): void {
    if (!this.#options.lessor().leading) throw etcdErrors.notLeader.error()
  }

  #callLeader<Request, Response>(
    leader: bigint,
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
  ): Promise<Response> {
    return this.#leaderForwarder.callLeader(leader, method, request, PEER_CALL_TIMEOUT_MS)
  }
}

/**
 * Whether another attempt can succeed. It cannot if the leader has responded that the lease does
 * not exist, or if this member has stopped.
 */
function isRetryableLeaseError(error: RpcError): boolean {
  const name = findEtcdErrorName(error.details)
  return name !== 'leaseNotFound' && name !== 'stopped'
}
