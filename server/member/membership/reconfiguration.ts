/** Connects the components for membership changes and leadership transfers. */

import type { Clock } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import type { Init } from '../../../client/wire/codec.js'
import { type Message, MessageType } from '../../../client/wire/generated/raft.js'
import type { RpcError } from '../../../client/wire/status.js'
import type { Peers } from '../../cluster/peers.js'
import type { MemberConfig } from '../../config/config.js'
import type { MembershipResponse } from '../../state/members/apply-member.js'
import type { Members } from '../../state/members/members.js'
import { LeaderTransfer } from '../leader/leader-transfer.js'
import type { Proposals } from '../proposals.js'
import type { RaftDriver } from '../raft-driver.js'
import { ChangeQueue } from './change-queue.js'
import { LearnerPromoter } from './learner-promoter.js'
import { MembershipService } from './membership-service.js'
import { type MemberRemoved, Removals } from './removals.js'

/** Options for {@link Reconfiguration}. */
export interface ReconfigurationOptions {
  readonly clock: Clock
  readonly log: Log
  readonly config: MemberConfig
  readonly raft: RaftDriver
  readonly peers: Peers
  readonly proposals: Proposals
  readonly members: () => Members
  /** Resolves when everything applied so far is durable. */
  readonly commit: () => Promise<void>
  /** Time limit for a request in milliseconds. */
  readonly timeoutMs: number
  /** Called when this member has been removed and must stop. */
  readonly onRemoved: (reason: MemberRemoved) => void
}

/** Handles membership changes, leadership transfers and removals. */
export class Reconfiguration {
  readonly membership: MembershipService
  readonly transfer: LeaderTransfer
  readonly removals: Removals
  readonly #options: ReconfigurationOptions
  readonly #changes: ChangeQueue
  readonly #promoter: LearnerPromoter | undefined

  constructor(options: ReconfigurationOptions) {
    this.#options = options
    const { raft, config, peers, proposals } = options
    const selfId = raft.status.id
    this.transfer = new LeaderTransfer({
      clock: options.clock,
      raft: () => raft.status,
      transfer: (to) => raft.transferLeadership(to),
      electionTimeoutMs: config.electionTimeoutMs,
    })
    this.#changes = new ChangeQueue({
      clock: options.clock,
      propose: (change) => raft.proposeConfigChange(change),
      timeoutMs: options.timeoutMs,
    })
    this.membership = new MembershipService({
      clock: options.clock,
      selfId,
      learnersMax: config.maxLearners,
      isStrict: config.strictReconfigCheck,
      raft: () => raft.status,
      members: options.members,
      peers,
      transfer: this.transfer,
      timeoutMs: options.timeoutMs,
      waitForDurableRemoval: (id) => this.removals.waitForDurableRemoval(id, options.timeoutMs),
      submit: async (change) => {
        const response = proposals.submitConfigChange((origin) =>
          this.#changes.submit(change(origin)),
        )
        return (await response) as Init<MembershipResponse>
      },
    })
    this.removals = new Removals({
      ...options,
      selfId,
      voters: () => raft.status.confState.voters,
      electionTimeoutMs: config.electionTimeoutMs,
      announceToPeers: () => peers.announce(),
    })
    if (config.autoPromoteLearners)
      this.#promoter = new LearnerPromoter({
        ...options,
        electionTimeoutMs: config.electionTimeoutMs,
        raft: () => raft.status,
        isStable: (id) => this.membership.isStable(id),
        promote: (id) => this.membership.promoteAsLeader(id),
      })
  }

  /**
   * On the leader, queues the membership changes in a message that a follower has forwarded.
   * Returns the rest of the message.
   */
  extractChanges(message: Message): Message {
    const { role, term } = this.#options.raft.status
    const isProposal = message.type === MessageType.PROPOSE && message.term === term
    return isProposal && role === 'leader' ? this.#changes.extractChanges(message) : message
  }

  /** Retries changes that Raft has refused. */
  retryChanges(): void {
    this.#changes.retry()
  }

  /** Processes an applied membership change. */
  onApplied(): void {
    this.#options.peers.update(this.#options.members().list())
    this.removals.onApplied()
  }

  /** Reads the members from a newly opened state. */
  onStateOpened(): void {
    this.#options.peers.update(this.#options.members().list())
    this.removals.onStateOpened()
  }

  /** Fails waiting requests with this error. */
  stop(error: RpcError): void {
    this.#promoter?.stop()
    this.membership.stop(error)
    this.removals.stop()
  }
}
