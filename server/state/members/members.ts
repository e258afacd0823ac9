/**
 * The members of the cluster. The table `member` contains the cluster's id, a record for each
 * member, and the ids of removed members, which cannot be used again (etcd #13196, #20967).
 */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { type MemberAttributes, MemberRecord } from '../../../client/wire/generated/command.js'
import type { Backend } from '../../storage/backend.js'
import { compareIds, idKey } from '../id-key.js'

const TABLE = 'member'
const CLUSTER_ID = 'cluster'
const MEMBER = 'member/'
const REMOVED = 'removed/'

/** Replicated member records. The voters are stored separately, in the same batch. */
export class Members {
  readonly #backend: Backend
  readonly #records = new Map<bigint, MemberRecord>()
  readonly #removed = new Set<bigint>()
  #clusterId = 0n

  constructor(backend: Backend) {
    this.#backend = backend
    for (const [key, bytes] of backend.entries(TABLE)) {
      if (key === CLUSTER_ID) this.#clusterId = MemberRecord.decode(bytes).ID
      else if (key.startsWith(MEMBER)) this.#remember(MemberRecord.decode(bytes))
      else if (key.startsWith(REMOVED)) this.#removed.add(MemberRecord.decode(bytes).ID)
    }
  }

  /** 0n before bootstrap. */
  get clusterId(): bigint {
    return this.#clusterId
  }

  get size(): number {
    return this.#records.size
  }

  /** All members, by id. */
  list(): MemberRecord[] {
    return [...this.#records.values()].sort((a, b) => compareIds(a.ID, b.ID))
  }

  get(id: bigint): MemberRecord | undefined {
    return this.#records.get(id)
  }

  /** Whether the member with this id has been removed. */
  isRemoved(id: bigint): boolean {
    return this.#removed.has(id)
  }

  /** The ids of all removed members, in ascending order. */
  removedIds(): bigint[] {
    return [...this.#removed].sort(compareIds)
  }

  /**
   * Checks that a member can be added.
   *
   * @param learnersMax maximum number of learners in the cluster.
   * @throws memberNotFound (a removed member had this id), memberExist, peerURLExist,
   *   tooManyLearners
   */
  checkAdd(record: MemberRecord, learnersMax = Number.POSITIVE_INFINITY): void {
    if (this.#removed.has(record.ID)) throw etcdErrors.memberNotFound.error()
    if (this.#records.has(record.ID)) throw etcdErrors.memberExist.error()
    this.#checkPeerUrls(record)
    const learners = [...this.#records.values()].filter((member) => member.isLearner)
    if (record.isLearner && learners.length >= learnersMax) throw etcdErrors.tooManyLearners.error()
  }

  /** @throws memberNotFound, memberNotLearner */
  checkPromote(id: bigint): void {
    if (!this.#known(id).isLearner) throw etcdErrors.memberNotLearner.error()
  }

  /** @throws memberNotFound */
  checkRemove(id: bigint): void {
    this.#known(id)
  }

  /** @throws memberNotFound, peerURLExist */
  checkUpdate(record: Pick<MemberRecord, 'ID' | 'peerUrls'>): void {
    this.#known(record.ID)
    this.#checkPeerUrls(record)
  }

  // Replicated part, changed only when a log entry is applied, after the corresponding check.

  /**
   * Stores the initial members. All of them call it with the same arguments before they apply
   * entries.
   */
  bootstrap(clusterId: bigint, records: readonly MemberRecord[]): void {
    if (this.#clusterId !== 0n) throw new Error('The members have already been bootstrapped')
    this.#clusterId = clusterId
    this.#backend.put(TABLE, CLUSTER_ID, MemberRecord.encode({ ID: clusterId }).finish())
    for (const record of records) this.#store(record)
  }

  add(record: MemberRecord): void {
    this.#store(record)
  }

  promote(id: bigint): void {
    this.#store({ ...this.#known(id), isLearner: false })
  }

  remove(id: bigint): void {
    this.#records.delete(id)
    this.#removed.add(id)
    this.#backend.delete(TABLE, MEMBER + idKey(id))
    this.#backend.put(TABLE, REMOVED + idKey(id), MemberRecord.encode({ ID: id }).finish())
  }

  updatePeerUrls(id: bigint, peerUrls: readonly string[]): void {
    this.#store({ ...this.#known(id), peerUrls: [...peerUrls] })
  }

  /** Stores the name and client URLs that a member has published. @throws memberNotFound */
  updateAttributes({ memberId, name, clientUrls }: MemberAttributes): void {
    this.#store({ ...this.#known(memberId), name, clientUrls: [...clientUrls] })
  }

  #known(id: bigint): MemberRecord {
    const record = this.#records.get(id)
    if (record === undefined) throw etcdErrors.memberNotFound.error()
    return record
  }

  #checkPeerUrls({ ID, peerUrls }: Pick<MemberRecord, 'ID' | 'peerUrls'>): void {
    const wanted = new Set(peerUrls)
    for (const other of this.#records.values())
      if (other.ID !== ID && other.peerUrls.some((url) => wanted.has(url)))
        throw etcdErrors.peerURLExist.error()
  }

  #store(record: MemberRecord): void {
    this.#remember(record)
    this.#backend.put(TABLE, MEMBER + idKey(record.ID), MemberRecord.encode(record).finish())
  }

  #remember(record: MemberRecord): void {
    this.#records.set(record.ID, record)
  }
}
