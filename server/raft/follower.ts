/**
 * Handles the append, heartbeat and snapshot messages that a follower receives (AppendEntries in
 * figure 2 of the Raft paper; Ongaro's thesis 5). Acknowledgments are sent once the entries and the
 * term are on disk, rejections immediately.
 */

import {
  type Message,
  MessageType,
  type SnapshotMetadata,
} from '../../client/wire/generated/raft.js'
import { collectMembers, isSupported } from './config-change.js'
import type { Core } from './core.js'

/**
 * Accepts the sender of an append, heartbeat or snapshot message as the leader of this term.
 * Returns false if this term already has another leader.
 */
export function followLeader(core: Core, from: bigint): boolean {
  if (core.role === 'leader' || (core.leader !== 0n && core.leader !== from)) {
    core.logger.error(
      'two leaders in one term: was a member started with an old copy of its data?',
      {
        term: core.term,
        leader: core.leader,
        other: from,
      },
    )
    return false
  }
  if (core.role !== 'follower') core.becomeFollower(core.term, from)
  core.leader = from
  core.electionElapsed = 0
  if (core.ignoredPreVotes.size > 0) core.ignoredPreVotes.clear()
  return true
}

/**
 * Appends entries if this log matches the leader's up to the entry before them. Otherwise, responds
 * with the last position at which the two logs may match.
 */
export function receiveAppend(core: Core, message: Message): void {
  if (!followLeader(core, message.from)) return
  const { log } = core
  const { index, logTerm, entries, from } = message
  if (!isWellFormed(message)) {
    core.logger.error('ignored an append message with invalid entries', { from, index })
    return
  }
  // The message is outdated, or starts before the first entry in memory. Committed entries are the
  // same on all members, so they can be acknowledged in any case.
  if (index + entries.length < log.commit || index < log.first - 1) {
    core.promise(MessageType.APPEND_RESPONSE, from, { index: log.commit })
    return
  }
  const last = log.appendAfter({ index, term: logTerm }, entries)
  if (last === undefined) {
    rejectAppend(core, message)
    return
  }
  log.commitTo(Math.min(message.commit, last))
  if (message.isCommitNotice) return
  core.promise(MessageType.APPEND_RESPONSE, from, { index: last })
}

function isWellFormed({ index, logTerm, term, entries }: Message): boolean {
  let expected = index
  let least = logTerm
  for (const entry of entries) {
    if (entry.index !== ++expected || entry.term < least || entry.term > term) return false
    least = entry.term
  }
  return true
}

function rejectAppend(core: Core, { index, logTerm, from }: Message): void {
  const hint = core.log.findConflictByTerm(Math.min(index, core.log.last), logTerm)
  core.send(MessageType.APPEND_RESPONSE, from, {
    index,
    reject: true,
    rejectHint: hint.index,
    logTerm: hint.term,
  })
}

/** Handles a heartbeat and responds with the number of its round. */
export function receiveHeartbeat(core: Core, { from, commit, context }: Message): void {
  if (!followLeader(core, from)) return
  core.log.commitTo(commit)
  core.send(MessageType.HEARTBEAT_RESPONSE, from, { context })
}

/**
 * Handles a snapshot whose data has been received. Ignores it if the log already has its entries.
 */
export function receiveSnapshot(core: Core, { from, snapshot }: Message): void {
  if (snapshot === undefined || !followLeader(core, from)) return
  restore(core, snapshot)
  const { log } = core
  // If the snapshot has replaced the log, `log.commit` is the snapshot's index.
  core.promise(MessageType.APPEND_RESPONSE, from, { index: log.commit })
}

function restore(core: Core, snapshot: SnapshotMetadata): void {
  const { log, logger } = core
  const { index, term, confState } = snapshot
  if (index <= log.commit) return
  if (log.term(index) === term) {
    log.commitTo(index)
    return
  }
  if (
    confState === undefined ||
    !isSupported(confState) ||
    !collectMembers(confState).has(core.id)
  ) {
    logger.warn('ignored a snapshot whose configuration does not include this member', {
      index,
      term,
    })
    return
  }
  log.restore(snapshot)
  core.tracker.setConfState(confState, log.last)
}
