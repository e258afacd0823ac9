/** Logs changes that operators look for, in etcd's words: members, peers and compactions. */

import type { Log } from '../../client/host/log.js'
import type { MemberRecord } from '../../client/wire/generated/command.js'
import type { Peers } from '../cluster/peers.js'
import type { StateMachine } from '../state/machine.js'

/** Options for {@link EventLog}. */
export interface EventLogOptions {
  readonly log: Log
  readonly peers: Pick<Peers, 'ids' | 'activeSinceMs' | 'findFailure' | 'stats'>
  readonly machine: () => StateMachine
}

/** Compares the member's state with the one that it saw last, and logs the differences. */
export class EventLog {
  readonly #options: EventLogOptions
  #members: ReadonlyMap<bigint, MemberRecord>
  #activePeers: ReadonlySet<bigint> = new Set()
  #compactedRevision: number

  constructor(options: EventLogOptions) {
    this.#options = options
    this.#members = this.#readMembers()
    this.#compactedRevision = options.machine().store.finishedCompactRevision
  }

  /** Logs peers that were lost or found, and a finished compaction. */
  onTick(): void {
    this.#checkPeers()
    const revision = this.#options.machine().store.finishedCompactRevision
    if (revision <= this.#compactedRevision) return
    this.#compactedRevision = revision
    this.#options.log.info('finished scheduled compaction', { 'compact-revision': revision })
  }

  /** Logs the members that an entry or a snapshot has added, promoted, updated or removed. */
  onMembersChanged(): void {
    const { log } = this.#options
    const before = this.#members
    this.#members = this.#readMembers()
    for (const [id, { peerUrls, isLearner }] of this.#members) {
      const old = before.get(id)
      const hex = id.toString(16)
      if (old === undefined) {
        log.info('added member', {
          'added-peer-id': hex,
          'added-peer-peer-urls': peerUrls,
          'added-peer-is-learner': isLearner,
        })
        continue
      }
      if (old.isLearner && !isLearner) log.info('promote member', { 'promoted-peer-id': hex })
      if (old.peerUrls.join() !== peerUrls.join())
        log.info('updated member', {
          'updated-remote-peer-id': hex,
          'updated-remote-peer-urls': peerUrls,
        })
    }
    for (const [id, { peerUrls }] of before)
      if (!this.#members.has(id))
        log.info('removed member', {
          'removed-remote-peer-id': id.toString(16),
          'removed-remote-peer-urls': peerUrls,
        })
  }

  #checkPeers(): void {
    const { log, peers } = this.#options
    const before = this.#activePeers
    const { ids } = peers
    this.#activePeers = new Set(ids.filter((id) => peers.activeSinceMs(id) !== undefined))
    for (const id of ids) {
      if (this.#activePeers.has(id) === before.has(id)) continue
      if (before.has(id)) peers.stats(id)!.disconnections++
      const fields = { 'peer-id': id.toString(16) }
      if (this.#activePeers.has(id)) log.info('peer became active', fields)
      else
        log.warn('peer became inactive (message send to peer failed)', {
          ...fields,
          error: peers.findFailure(id) ?? 'the peer has stopped sending messages',
        })
    }
  }

  #readMembers(): Map<bigint, MemberRecord> {
    const members = this.#options.machine().members.list()
    return new Map(members.map((member) => [member.ID, member]))
  }
}
