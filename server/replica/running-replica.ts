/** Implements a replica with a member whose host has an application. */

import { describeValue } from '../../client/describe-value.js'
import { ConclaveError, type ErrorCode, type Intent, invalidArgument } from '../../client/errors.js'
import { rejectUnknownOptions } from '../../client/options/known-names.js'
import type { MemberAddResponse } from '../../client/wire/generated/rpc.js'
import type { Member } from '../member/member.js'
import type { Server } from '../start-server.js'
import type { ApplicationResponse } from '../state/applied.js'
import { ANONYMOUS } from '../state/auth/authorize.js'
import type { Replica, ReplicaMember, ReplicaStatus } from './replica.js'
import { encodeCommand, type Outcome } from './state-machine.js'

/** Replaces the client's messages where they refer to keys, endpoints or flags. */
const MESSAGES: Partial<Record<ErrorCode, string>> = {
  'outcome-unknown':
    'The change was not confirmed, but may have been applied or be applied later. Repeat it only if a second application is harmless.',
  unavailable:
    'The cluster cannot serve the call. Check that a majority of the voters is running and connected, and try again.',
  'request-too-large': 'The command exceeds `maxRequestBytes`. Split it or raise the limit.',
}

type ProcessControl = Pick<Server, 'failed' | 'stop'>

/** Passes the calls of an application to its member. */
export class RunningReplica<Command, Result> implements Replica<Command, Result> {
  readonly id: bigint
  readonly failed: Promise<Error>
  readonly #member: Member
  readonly #control: ProcessControl
  #failure: Error | undefined

  constructor(member: Member, control: ProcessControl) {
    this.id = member.id
    this.#member = member
    this.#control = control
    this.failed = control.failed
    void this.failed.then((reason) => {
      this.#failure = reason
    })
  }

  get status(): ReplicaStatus {
    const { raft, machine, isRunning } = this.#member
    const leaderId = isRunning && raft.leader !== 0n ? raft.leader : undefined
    return {
      isLeader: leaderId === this.id,
      leaderId,
      term: raft.term,
      commitIndex: raft.commit,
      appliedIndex: machine.appliedIndex,
    }
  }

  async ready(): Promise<void> {
    await this.#member.ready()
    this.#assertRunning()
  }

  async propose(command: Command): Promise<Result> {
    const application = { data: encodeCommand(command) }
    const response = await this.#call('write', () =>
      this.#member.propose({ application }, ANONYMOUS),
    )
    const outcome = (response as ApplicationResponse).outcome as Outcome<Result>
    if ('error' in outcome) throw outcome.error
    return outcome.result
  }

  async read<T>(query: () => T): Promise<T> {
    if (typeof query !== 'function')
      throw invalidArgument(`\`query\` must be a function, not ${describeValue(query)}`)
    await this.#call('read', () => this.#member.readBarrier())
    return query()
  }

  listMembers(): Promise<ReplicaMember[]> {
    return this.read(() =>
      this.#member.machine.members.list().map(({ ID, name, peerUrls, isLearner }) => ({
        id: ID,
        name,
        peerUrls: [...peerUrls],
        isLearner,
      })),
    )
  }

  async addMember(
    peerUrls: readonly string[],
    options: { readonly isLearner?: boolean } = {},
  ): Promise<bigint> {
    if (!Array.isArray(peerUrls) || peerUrls.some((url) => typeof url !== 'string'))
      throw invalidArgument(`\`peerUrls\` must be a list of URLs, not ${describeValue(peerUrls)}`)
    rejectUnknownOptions(options, { isLearner: true }, '')
    const request = { peerURLs: [...peerUrls], isLearner: Boolean(options.isLearner) }
    const response = await this.#reconfigure(() => this.#member.membership.add(request))
    return (response as MemberAddResponse).member!.ID
  }

  async promoteMember(id: bigint): Promise<void> {
    checkId(id)
    await this.#reconfigure(() => this.#member.membership.promote(id))
  }

  async removeMember(id: bigint): Promise<void> {
    checkId(id)
    await this.#reconfigure(() => this.#member.membership.remove(id))
  }

  async transferLeadership(id: bigint): Promise<void> {
    checkId(id)
    await this.#reconfigure(() => this.#member.membership.moveLeader(id))
  }

  stop(): Promise<void> {
    return this.#control.stop()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  /** Catches up first, because a member checks a change against its own list of members. */
  #reconfigure<T>(change: () => Promise<T>): Promise<T> {
    return this.read(() => {}).then(() => this.#call('write', change))
  }

  async #call<T>(intent: Intent, run: () => Promise<T>): Promise<T> {
    this.#assertRunning()
    try {
      return await run()
    } catch (cause) {
      if (intent === 'read') this.#assertRunning()
      const error = ConclaveError.from(cause, intent)
      const { code, outcomeUnknown } = error
      const message = MESSAGES[code]
      if (message === undefined) throw error
      const reason = error.etcd?.text.replace('etcdserver: ', '')
      throw new ConclaveError(code, `${message} (${reason})`, { cause, outcomeUnknown })
    }
  }

  #assertRunning(): void {
    if (this.#member.isRunning) return
    const cause = this.#failure
    const detail = cause === undefined ? '. Start a new one.' : `: ${cause.message}`
    const message = `Replica '${this.#member.config.name}' has stopped${detail}`
    throw new ConclaveError('closed', message, { cause })
  }
}

function checkId(id: unknown): void {
  if (typeof id !== 'bigint')
    throw invalidArgument(`\`id\` must be a bigint from listMembers(), not ${describeValue(id)}`)
}
