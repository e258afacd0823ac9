/**
 * Membership changes that operators make during a run.
 *
 * Operators use a client and get the same errors as users: no leader, unhealthy cluster, not enough
 * started members, learner not ready. If the outcome of a change is unknown, the supervisor finds
 * out from the member list (see fleet.ts).
 */

import { type Client, ConclaveError } from '../../../client/index.js'
import { Cluster, Maintenance } from '../../../client/wire/methods.js'
import type { MEMBERSHIP_FAULTS } from '../plans/fault-kinds.js'
import { type Fleet, MEMBERS_MAX } from '../runs/fleet.js'
import type { ManagedMachine } from '../runs/managed-machine.js'
import type { Episode, EpisodeContext } from './episodes.js'

/** Timeout of an operator's request in milliseconds. */
const REQUEST_MS = 5_000
/** Maximum number of attempts at each step of a replacement, and the time between them. */
const TRIES_MAX = 10
const RETRY_MS = 1_000

/** Returns the episode that makes each kind of change. */
export function membershipFaults(
  fleet: Fleet,
): Readonly<Record<(typeof MEMBERSHIP_FAULTS)[number], Episode>> {
  const operator = new MembershipOperator(fleet)
  return {
    addVoter: (context) => operator.add(context, false),
    addLearner: (context) => operator.add(context, true),
    promote: (context) => operator.promote(context),
    remove: (context) => operator.remove(context),
    replace: (context) => operator.replace(context),
    updateUrls: (context) => operator.updateUrls(context),
    moveLeader: (context) => operator.moveLeader(context),
  }
}

class MembershipOperator {
  readonly #fleet: Fleet
  /** Machines that are being replaced. */
  readonly #replacing = new Set<ManagedMachine>()

  constructor(fleet: Fleet) {
    this.#fleet = fleet
  }

  async add(context: EpisodeContext, isLearner: boolean): Promise<void> {
    const { members } = this.#fleet.membership
    if (members.length === 0 || members.length >= MEMBERS_MAX) return
    const managed = this.#fleet.getOrAddSpareMachine()
    context.recordFault(managed.name, isLearner ? 'added as a learner' : 'added')
    await this.#sendRequest(context, managed.name, (client) =>
      this.#addMember(client, managed, isLearner),
    )
  }

  async promote(context: EpisodeContext): Promise<void> {
    const learners = this.#fleet.membership.members.filter(({ isLearner }) => isLearner)
    if (learners.length === 0) return
    const { ID } = context.random.pick(learners)
    context.recordFault(this.#nameOf(ID), 'promoted')
    await this.#sendRequest(context, this.#nameOf(ID), (client) =>
      client.rpc(Cluster.memberPromote, { ID }, { timeoutMs: REQUEST_MS }),
    )
  }

  async remove(context: EpisodeContext): Promise<void> {
    const { members } = this.#fleet.membership
    if (members.length < 2) return
    const { ID } = context.random.pick(members)
    if (!this.#fleet.canLoseMember(ID)) return
    context.recordFault(this.#nameOf(ID), 'removed')
    await this.#sendRequest(context, this.#nameOf(ID), (client) => this.#removeMember(client, ID))
  }

  /**
   * Removes a machine's member and adds a new one with an empty disk. Prefers a machine that has
   * lost its data; otherwise, it destroys one first.
   */
  async replace(context: EpisodeContext): Promise<void> {
    const free = this.#fleet.memberMachines.filter((managed) => !this.#replacing.has(managed))
    if (free.length === 0) return
    const managed = free.find((one) => one.isLost) ?? context.random.pick(free)
    const { memberId } = managed
    if (memberId === undefined) return
    this.#replacing.add(managed)
    if (managed.isLost || (await this.#destroyMachine(context, managed))) {
      context.recordFault(managed.name, 'replaced')
      await context.waitDuration()
      await this.#replaceMember(context, managed, memberId)
    }
    this.#replacing.delete(managed)
  }

  async #replaceMember(
    context: EpisodeContext,
    managed: ManagedMachine,
    memberId: bigint,
  ): Promise<void> {
    const isGone = () => !this.#fleet.membership.members.some(({ ID }) => ID === memberId)
    await this.#retryUntilSettled(context, managed.name, isGone, (client) =>
      this.#removeMember(client, memberId),
    )
    if (!isGone()) return
    managed.machine.wipe()
    managed.resetMember({})
    const isAdded = () => this.#fleet.hasMemberAt(managed.machine.peerUrl)
    await this.#retryUntilSettled(context, managed.name, isAdded, (client) =>
      this.#addMember(client, managed, false),
    )
  }

  async updateUrls(context: EpisodeContext): Promise<void> {
    // Exclude members that have not been started: only their peer URLs identify them.
    const members = this.#fleet.membership.members.filter(({ name }) => name !== '')
    if (members.length === 0) return
    const { ID, peerUrls } = context.random.pick(members)
    const managed = this.#fleet.findMachine(ID)
    if (managed === undefined) return
    const { peerUrl } = managed.machine
    // Nothing listens on the second URL, so peers have to use the first one.
    const alias = peerUrl.replace('127.0.0.1', '127.0.0.2')
    const peerURLs = peerUrls.length > 1 ? [peerUrl] : [peerUrl, alias]
    context.recordFault(managed.name, `new peer URLs ${peerURLs.join()}`)
    await this.#sendRequest(context, managed.name, (client) =>
      client.rpc(Cluster.memberUpdate, { ID, peerURLs }, { timeoutMs: REQUEST_MS }),
    )
  }

  async moveLeader(context: EpisodeContext): Promise<void> {
    const { leader, membership } = this.#fleet
    const others = membership.voters.filter((id) => id !== leader?.memberId)
    if (leader === undefined || others.length === 0) return
    const targetID = context.random.pick(others)
    context.recordFault(leader.name, `transfers leadership to ${this.#nameOf(targetID)}`)
    const { clientUrl } = leader.machine
    const request = (client: Client) =>
      client.rpc(Maintenance.moveLeader, { targetID }, { timeoutMs: REQUEST_MS })
    await this.#sendRequest(context, leader.name, request, [clientUrl])
  }

  /**
   * Cuts the machine's power and deletes its disk. @returns false if the cluster needs its data.
   */
  async #destroyMachine(context: EpisodeContext, managed: ManagedMachine): Promise<boolean> {
    const hold =
      managed.isUp && this.#fleet.mayDamage(managed) ? managed.reserve(context.kind) : undefined
    if (hold === undefined) return false
    await managed.machine.powerLoss()
    hold.release()
    if (!this.#fleet.mayDamage(managed)) return false
    managed.machine.wipe()
    managed.isLost = true
    return true
  }

  #addMember(client: Client, managed: ManagedMachine, isLearner: boolean): Promise<unknown> {
    const peerURLs = [managed.machine.peerUrl]
    return client.rpc(Cluster.memberAdd, { peerURLs, isLearner }, { timeoutMs: REQUEST_MS })
  }

  #removeMember(client: Client, ID: bigint): Promise<unknown> {
    return client.rpc(Cluster.memberRemove, { ID }, { timeoutMs: REQUEST_MS })
  }

  /** Retries a request until it has taken effect, has failed too often, or the fault phase ends. */
  async #retryUntilSettled(
    context: EpisodeContext,
    subject: string,
    isDone: () => boolean,
    request: (client: Client) => Promise<unknown>,
  ): Promise<void> {
    for (let tries = 0; tries < TRIES_MAX && context.isActive && !isDone(); tries++) {
      await this.#sendRequest(context, subject, request)
      if (!isDone()) await context.wait(RETRY_MS)
    }
  }

  /** Sends a request once and logs the result. */
  async #sendRequest(
    context: EpisodeContext,
    subject: string,
    request: (client: Client) => Promise<unknown>,
    endpoints?: readonly string[],
  ): Promise<void> {
    const { log } = this.#fleet.simulation
    const client = this.#fleet.operatorClient(endpoints)
    try {
      await this.#fleet.runMembershipChange(() => request(client))
      log.add(subject, `${context.kind}: done`)
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
      log.add(subject, `${context.kind}: ${error.message}`)
    } finally {
      client.close()
    }
  }

  #nameOf(memberId: bigint): string {
    return this.#fleet.findMachine(memberId)?.name ?? memberId.toString(16)
  }
}
