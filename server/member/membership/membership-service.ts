/**
 * Membership requests: add, remove, update and promote.
 *
 *     validate -> check the health of the cluster -> propose -> wait for apply
 *
 * The checks use what this member knows at the time, as in etcd. When the change is applied, each
 * member checks it again, against the replicated state.
 */

import type { Init } from '../../../client/wire/codec.js'
import {
  etcdErrors,
  findEtcdErrorName,
  removalUnconfirmed,
} from '../../../client/wire/etcd-errors.js'
import type { ConfigChange } from '../../../client/wire/generated/raft.js'
import type { MemberAddRequest, MemberUpdateRequest } from '../../../client/wire/generated/rpc.js'
import { Peer } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { computeMemberId } from '../../cluster/identity.js'
import type { Peers } from '../../cluster/peers.js'
import { PEER_ANNOUNCE_INTERVAL_MS, PEER_HEALTHY_AFTER_MS } from '../../config/limits.js'
import type { RaftStatus } from '../../raft/raft.js'
import type { MembershipResponse } from '../../state/members/apply-member.js'
import {
  type ChangeOrigin,
  createAddMemberChange,
  createPromoteMemberChange,
  createRemoveMemberChange,
  createUpdateMemberChange,
} from '../../state/members/member-change.js'
import type { Members } from '../../state/members/members.js'
import { LeaderForwarder, type LeaderForwarderOptions } from '../leader/leader-forwarder.js'
import { chooseSuccessor } from '../leader/leader-tracker.js'
import type { LeaderTransfer } from '../leader/leader-transfer.js'
import {
  assertMayAdd,
  assertMayPromote,
  assertMayRemove,
  type ClusterHealth,
} from './reconfiguration-check.js'

/** Options for {@link MembershipService}. */
export interface MembershipServiceOptions extends Omit<LeaderForwarderOptions, 'leader' | 'peers'> {
  readonly learnersMax: number
  /** Whether to refuse changes that would leave an unhealthy cluster. */
  readonly isStrict: boolean
  readonly raft: () => RaftStatus
  readonly members: () => Members
  readonly peers: Pick<Peers, 'activeSinceMs' | 'channel'>
  readonly transfer: LeaderTransfer
  /** Returns whether a removal becomes durable on a remaining member in time. */
  readonly waitForDurableRemoval: (id: bigint) => Promise<boolean>
  /** Proposes a change. Resolves when this member has applied it. */
  readonly submit: (
    change: (origin: ChangeOrigin) => ConfigChange,
  ) => Promise<Init<MembershipResponse>>
}

/** Share of the leader's log that a learner must have before it can be promoted, as in etcd. */
const LEARNER_READY_RATIO = 0.9

/**
 * Milliseconds after which a connection counts as healthy. etcd's members connect as soon as one of
 * them starts. Two of our followers connect with their next announcements, one in each direction,
 * so that time is deducted.
 */
const STABLE_AFTER_MS = PEER_HEALTHY_AFTER_MS - 2 * PEER_ANNOUNCE_INTERVAL_MS

/** etcd's message for a failed transfer, which is not among its API errors. */
const TRANSFER_TIMEOUT_MESSAGE = 'etcdserver: request timed out, leader transfer took too long'

/** Handles membership requests and leadership transfers. */
export class MembershipService {
  readonly #options: MembershipServiceOptions
  readonly #leaderForwarder: LeaderForwarder

  constructor(options: MembershipServiceOptions) {
    this.#options = options
    this.#leaderForwarder = new LeaderForwarder({ ...options, leader: () => options.raft().leader })
  }

  /**
   * Adds a member that has not started yet.
   *
   * @throws {RpcError} `memberBadURLs`, `memberNotEnoughStarted`, `unhealthy`, `peerURLExist`,
   *   `tooManyLearners`
   */
  async add({ peerURLs, isLearner }: MemberAddRequest): Promise<Init<MembershipResponse>> {
    const { members, learnersMax, isStrict, submit } = this.#options
    const peerUrls = parsePeerUrls(peerURLs)
    if (isStrict) assertMayAdd(this.#readClusterHealth(), isLearner)
    const ID = this.#createMemberId(peerUrls)
    const record = { ID, name: '', peerUrls, clientUrls: [], isLearner }
    members().checkAdd(record, learnersMax)
    return submit((origin) => createAddMemberChange(origin, record, learnersMax))
  }

  /**
   * Removes a member forever.
   *
   * @throws {RpcError} `memberNotEnoughStarted`, `unhealthy`, `memberNotFound`; `UNAVAILABLE` if no
   *   remaining member confirms the removal.
   */
  async remove(id: bigint): Promise<Init<MembershipResponse>> {
    const { members, isStrict, submit } = this.#options
    // A caller that repeats its request takes `memberNotFound` for a success.
    if (members().isRemoved(id)) await this.#confirmRemoval(id)
    if (isStrict) assertMayRemove(this.#readClusterHealth(), id)
    members().checkRemove(id)
    await this.#transferLeadershipFrom(id)
    const response = await submit((origin) => createRemoveMemberChange(origin, id))
    await this.#confirmRemoval(id)
    return response
  }

  /** The removed machine may be destroyed as soon as the caller gets the response. */
  async #confirmRemoval(id: bigint): Promise<void> {
    if (!(await this.#options.waitForDurableRemoval(id))) throw removalUnconfirmed.error()
  }

  /**
   * Changes the peer URLs of a member.
   *
   * @throws {RpcError} `memberBadURLs`, `memberNotFound`, `peerURLExist`
   */
  async update({ ID, peerURLs }: MemberUpdateRequest): Promise<Init<MembershipResponse>> {
    const { members, submit } = this.#options
    const peerUrls = parsePeerUrls(peerURLs)
    members().checkUpdate({ ID, peerUrls })
    return submit((origin) => createUpdateMemberChange(origin, ID, peerUrls))
  }

  /**
   * Promotes a learner to a voter.
   *
   * @throws {RpcError} the same errors as {@link promoteAsLeader}; `timeout` if the outcome is
   *   unknown.
   */
  promote(ID: bigint): Promise<Init<MembershipResponse>> {
    return this.#leaderForwarder.runOnLeader<Init<MembershipResponse>>(
      () => this.promoteAsLeader(ID),
      async (leader) => {
        const { timeoutMs } = this.#options
        const request = this.#leaderForwarder.callLeader(
          leader,
          Peer.memberPromote,
          { ID },
          timeoutMs,
        )
        const { members } = await request.catch(throwOutcomeError)
        return { members }
      },
      ({ details, neverSent }) => neverSent || details === etcdErrors.notLeader.text,
    )
  }

  /**
   * Promotes a learner to a voter, if this member is the leader.
   *
   * @throws {RpcError} `notLeader`, `memberNotFound`, `learnerNotReady`, `memberNotEnoughStarted`,
   *   `memberNotLearner`
   */
  async promoteAsLeader(id: bigint): Promise<Init<MembershipResponse>> {
    const { raft, members, isStrict, selfId, submit } = this.#options
    const { role, progress } = raft()
    if (role !== 'leader') throw etcdErrors.notLeader.error()
    const learner = progress.get(id)
    if (learner === undefined) throw etcdErrors.memberNotFound.error()
    const ownMatch = progress.get(selfId)?.match ?? 0
    if (learner.match < ownMatch * LEARNER_READY_RATIO) throw etcdErrors.learnerNotReady.error()
    if (isStrict) assertMayPromote(this.#readClusterHealth())
    members().checkPromote(id)
    return submit((origin) => createPromoteMemberChange(origin, id))
  }

  /**
   * Transfers leadership, if this member is the leader.
   *
   * @throws {RpcError} `notLeader`, `badLeaderTransferee`, or an error if the transfer took too
   *   long.
   */
  async moveLeader(to: bigint): Promise<void> {
    const { raft, members, selfId, transfer } = this.#options
    if (raft().leader !== selfId) throw etcdErrors.notLeader.error()
    const target = members().get(to)
    if (target === undefined || target.isLearner) throw etcdErrors.badLeaderTransferee.error()
    if (to === selfId) return
    const isDone = await transfer.start(to, (leader) => leader === to)
    if (!isDone) throw new RpcError(Status.UNKNOWN, TRANSFER_TIMEOUT_MESSAGE)
  }

  /** Whether the connection to a member has lasted long enough to count as healthy. */
  isStable(id: bigint): boolean {
    const { clock, peers } = this.#options
    const sinceMs = peers.activeSinceMs(id)
    return sinceMs !== undefined && clock.now() - sinceMs >= STABLE_AFTER_MS
  }

  /** Fails waiting requests with this error. */
  stop(error: RpcError): void {
    this.#leaderForwarder.stop(error)
  }

  /**
   * Transfers leadership away from a member that is to be removed. A leader that commits its own
   * removal and stops might not have told the other members yet that the removal is committed.
   *
   * @throws {RpcError} `unhealthy`: no other member took over.
   */
  async #transferLeadershipFrom(id: bigint): Promise<void> {
    const { raft, selfId, transfer, members, peers } = this.#options
    const status = raft()
    if (status.leader !== id) return
    const isVoter = members().get(selfId)?.isLearner === false
    const successor = id === selfId ? chooseSuccessor(status, peers) : isVoter ? selfId : undefined
    if (successor === undefined) return
    const isDone = await transfer.start(successor, (leader) => leader !== id && leader !== 0n)
    if (!isDone) throw etcdErrors.unhealthy.error()
  }

  /** Creates an id that no member has had. As in etcd, it depends on the current time. */
  #createMemberId(peerUrls: readonly string[]): bigint {
    const { clock, members } = this.#options
    for (let seconds = Math.floor(clock.wall() / 1000); ; seconds++) {
      const id = computeMemberId(peerUrls, '', seconds)
      if (!members().isRemoved(id) && members().get(id) === undefined) return id
    }
  }

  #readClusterHealth(): ClusterHealth {
    const { selfId, members, peers } = this.#options
    return {
      selfId,
      members: members().list(),
      isConnected: (id) => peers.activeSinceMs(id) !== undefined,
      isStable: (id) => this.isStable(id),
    }
  }
}

/** Converts the error to a timeout if the request may have reached the leader and been executed. */
function throwOutcomeError(error: unknown): never {
  const isKnown =
    error instanceof RpcError && (error.neverSent || findEtcdErrorName(error.details) !== undefined)
  throw isKnown ? error : etcdErrors.timeout.error()
}

const HOST_AND_PORT = /^https?:\/\/[^/?#@]+:\d+$/
const SOCKET_PATH = /^unixs?:\/\/.+$/

/**
 * Trims and sorts peer URLs. As in etcd, each must have a scheme, host and port, or be the path of
 * a Unix socket.
 *
 * @throws {RpcError} `memberBadURLs`: the list is empty or has an invalid URL.
 */
function parsePeerUrls(texts: readonly string[]): string[] {
  const urls = texts.map((text) => text.trim())
  const isValid = (url: string): boolean =>
    SOCKET_PATH.test(url) || (HOST_AND_PORT.test(url) && URL.canParse(url))
  if (urls.length === 0 || !urls.every(isValid)) throw etcdErrors.memberBadURLs.error()
  return urls.sort()
}
