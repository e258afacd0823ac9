/** Lists and changes the members of the cluster. */

import type { Calls } from '../calls/calls.js'
import { toBoolean } from '../checks.js'
import type { MemberSync } from '../connection/member-sync.js'
import { describeValue } from '../describe-value.js'
import { createError, invalidArgument } from '../errors.js'
import { withToJson } from '../kv/json-form.js'
import { checkOptions, checkRequestOptions } from '../kv/request-checks.js'
import { SERVICE_NAMES } from '../options/names.js'
import type { RequestOptions } from '../options/request-options.js'
import type { Member as WireMember } from '../wire/generated/rpc.js'
import { Cluster } from '../wire/methods.js'

/** Member of the cluster. */
export interface Member {
  readonly id: bigint
  /** Empty until the member has started for the first time. */
  readonly name: string
  readonly peerUrls: string[]
  /** URLs for clients. Empty until the member has started for the first time. */
  readonly clientUrls: string[]
  /** Whether the member receives the log but has no vote. */
  readonly isLearner: boolean
}

/** Result of adding a member. */
export interface AddedMember {
  readonly member: Member
  /** All members, including the new one. */
  readonly members: Member[]
}

/**
 * Manages the members of the cluster.
 *
 * Members can be changed only one at a time. To keep a majority available, the cluster rejects a
 * change with `member-not-ready` unless all members have started and have been connected for five
 * seconds. After `outcome-unknown`, list the members to see whether the change was made.
 *
 * @example
 * const { member } = await client.cluster.addLearner('http://10.0.0.4:2380')
 * // Start it with --initial-cluster-state existing, and when it has caught up:
 * await client.cluster.promote(member.id)
 */
export class ClusterClient {
  readonly #calls: Calls
  readonly #sync: MemberSync

  constructor(calls: Calls, sync: MemberSync) {
    this.#calls = calls
    this.#sync = sync
  }

  /**
   * Replaces the client's endpoints with the client URLs of all voting members.
   *
   * Calls and streams on endpoints that remain are not interrupted. The advertised URLs
   * (`--advertise-client-urls`) must be reachable from this process. A client that uses TLS ignores
   * URLs without TLS.
   *
   * @returns the new endpoints, or the current ones if no member advertises a usable URL.
   */
  sync(options: RequestOptions = {}): Promise<string[]> {
    return this.#sync.sync(options)
  }

  /**
   * Returns all members.
   *
   * @param options.linearizable default true. With false, a single member responds with its own
   *   list, which may be out of date.
   */
  async list(
    options: RequestOptions & { readonly linearizable?: boolean | undefined } = {},
  ): Promise<Member[]> {
    checkOptions(options, SERVICE_NAMES.memberList, 'cluster.list()')
    const request = { linearizable: toBoolean(options.linearizable, 'linearizable', true) }
    const response = await this.#calls.call(Cluster.memberList, request, 'read', options)
    return response.members.map(toMember)
  }

  /**
   * Adds a voting member. It counts toward majorities at once, so start it soon, or add a learner
   * and promote it when it has caught up.
   *
   * @param peerUrls URLs at which other members reach it, such as `http://host:2380`.
   * @throws {ConclaveError} `member-exists` (a URL is in use), `member-not-ready`,
   *   `invalid-argument`.
   */
  async add(
    peerUrls: string | readonly string[],
    options: RequestOptions = {},
  ): Promise<AddedMember> {
    return this.#add(peerUrls, false, checkRequestOptions(options, 'cluster.add()'))
  }

  /**
   * Adds a member without a vote. It receives the log but does not count toward majorities.
   *
   * @param peerUrls URLs at which other members reach it, such as `http://host:2380`.
   * @throws {ConclaveError} `member-exists` (a URL is in use), `member-not-ready`,
   *   `failed-precondition` (the cluster has as many learners as it allows), `invalid-argument`.
   */
  async addLearner(
    peerUrls: string | readonly string[],
    options: RequestOptions = {},
  ): Promise<AddedMember> {
    return this.#add(peerUrls, true, checkRequestOptions(options, 'cluster.addLearner()'))
  }

  /**
   * Removes a member permanently. Its process exits, and its data directory cannot be reused.
   *
   * @returns the remaining members.
   * @throws {ConclaveError} `member-not-found`, `member-not-ready`; `outcome-unknown` also if no
   *   remaining member has confirmed the removal.
   */
  async remove(id: bigint, options: RequestOptions = {}): Promise<Member[]> {
    const request = { ID: toMemberId(id) }
    const response = await this.#calls.call(
      Cluster.memberRemove,
      request,
      'write',
      checkRequestOptions(options, 'cluster.remove()'),
    )
    return response.members.map(toMember)
  }

  /**
   * Replaces a member's peer URLs.
   *
   * @returns all members.
   * @throws {ConclaveError} `member-not-found`, `member-exists` (a URL is in use).
   */
  async update(
    id: bigint,
    peerUrls: string | readonly string[],
    options: RequestOptions = {},
  ): Promise<Member[]> {
    const request = { ID: toMemberId(id), peerURLs: toPeerUrls(peerUrls) }
    const response = await this.#calls.call(
      Cluster.memberUpdate,
      request,
      'write',
      checkRequestOptions(options, 'cluster.update()'),
    )
    return response.members.map(toMember)
  }

  /**
   * Promotes a learner to a voting member.
   *
   * @returns all members.
   * @throws {ConclaveError} `member-not-ready` (it has not caught up), `failed-precondition` (it is
   *   not a learner), `member-not-found`.
   */
  async promote(id: bigint, options: RequestOptions = {}): Promise<Member[]> {
    const request = { ID: toMemberId(id) }
    const response = await this.#calls.call(
      Cluster.memberPromote,
      request,
      'write',
      checkRequestOptions(options, 'cluster.promote()'),
    )
    return response.members.map(toMember)
  }

  async #add(
    peerUrls: string | readonly string[],
    isLearner: boolean,
    options: RequestOptions,
  ): Promise<AddedMember> {
    const request = { peerURLs: toPeerUrls(peerUrls), isLearner }
    const response = await this.#calls.call(Cluster.memberAdd, request, 'write', options)
    const { member, members } = response
    if (member === undefined) throw createError('internal')
    return { member: toMember(member), members: members.map(toMember) }
  }
}

function toMember(member: WireMember): Member {
  return withToJson({
    id: member.ID,
    name: member.name,
    peerUrls: member.peerURLs,
    clientUrls: member.clientURLs,
    isLearner: member.isLearner,
  })
}

/** Checks peer URLs. @throws {ConclaveError} `invalid-argument`. */
function toPeerUrls(urls: string | readonly string[]): string[] {
  const list: readonly unknown[] = typeof urls === 'string' ? [urls] : urls
  if (
    !Array.isArray(list) ||
    list.length === 0 ||
    list.some((url) => typeof url !== 'string' || url === '')
  )
    throw invalidArgument(
      `The peerUrls must be a URL such as http://host:2380, or a non-empty array of them, not ${describeValue(urls)}.`,
    )
  return list
}

const UINT64_MAX = 2n ** 64n - 1n

/** Checks a member id. @throws {ConclaveError} `invalid-argument`. */
export function toMemberId(id: unknown): bigint {
  if (typeof id === 'bigint' && id > 0n && id <= UINT64_MAX) return id
  throw invalidArgument(
    `The member id must be a bigint from 1n to 2^64 - 1, not ${describeValue(id)}.`,
  )
}
