/**
 * Log replication by the leader (figure 2 of the Raft paper; Ongaro's thesis 3.5, 5, 10.2).
 *
 * Message handlers only update the progress of a member. `flushAppends` sends all due messages once
 * per Ready, so that all proposals since the last Ready share a message.
 */

import { type Entry, type Message, MessageType } from '../../client/wire/generated/raft.js'
import type { Core } from './core.js'
import { entriesBytes } from './log.js'
import type { Progress } from './progress.js'
import { confirmRounds } from './read-index.js'

/** Sends all due appends and snapshots. */
export function flushAppends(core: Core): void {
  for (const progress of core.tracker.progress.values()) {
    if (progress.id === core.id) continue
    // Stops when the window is full, the probe has been sent or no entries are left.
    while (sendAppend(core, progress)) {}
  }
}

/** Sends an append or a snapshot. Returns whether there may be more to send. */
function sendAppend(core: Core, progress: Progress): boolean {
  if (progress.isPaused) return false
  const { log, config } = core
  const { next } = progress
  const logTerm = log.term(next - 1)
  if (logTerm === undefined || next < log.first) {
    sendSnapshot(core, progress)
    return false
  }
  const windowFull = progress.state === 'replicate' && progress.inflights.full
  const entries =
    windowFull || next > log.last ? [] : log.slice(next, log.last, config.appendBytesMax)
  if (entries.length === 0 && !isEmptyAppendDue(core, progress)) return false
  const { commit } = log
  const isCommitNotice =
    entries.length === 0 && progress.state === 'replicate' && !progress.isAppendDue
  const fields = { index: next - 1, logTerm, entries, commit, isCommitNotice }
  core.send(MessageType.APPEND, progress.id, fields)
  progress.sent(entries.length, entriesBytes(entries), commit)
  return entries.length > 0
}

/** Whether an append without entries is useful: to probe, or to report the commit index. */
function isEmptyAppendDue(
  { log }: Core,
  { state, isAppendDue, sentCommit, next }: Progress,
): boolean {
  if (state === 'probe' || isAppendDue) return true
  return sentCommit < log.commit && sentCommit < next - 1
}

/** Sends the metadata of a snapshot. The driver adds the state of its state machine. */
function sendSnapshot(core: Core, progress: Progress): void {
  // Sending a snapshot to a member that is down would be wasted work.
  if (!progress.recentActive) return
  const { log } = core
  const snapshot = {
    index: log.applied,
    term: log.term(log.applied)!,
    confState: core.confState,
  }
  progress.becomeSnapshot(snapshot.index)
  core.send(MessageType.SNAPSHOT, progress.id, { snapshot })
}

/** Appends entries in the current term. Does not copy their data. */
export function appendOwnEntries(
  core: Core,
  proposed: readonly Pick<Entry, 'type' | 'data'>[],
): void {
  const { log, term } = core
  let index = log.last
  for (const { type, data } of proposed) {
    log.push({ term, index: ++index, type, data })
    core.uncommittedBytes += data.length
  }
}

/**
 * Commits the entries that a majority has on disk, if the last of them is from this term. Entries
 * from earlier terms cannot be committed by counting replicas (Raft paper, 5.4.2 and figure 8).
 */
export function advanceCommit(core: Core): void {
  const { log } = core
  const index = core.tracker.committedIndex()
  if (index <= log.commit || log.term(index) !== core.term) return
  core.uncommittedBytes -= log.dataBytes(log.commit + 1, index, core.term)
  const isFirst = !core.committedInTerm
  log.commitTo(index)
  if (isFirst) confirmRounds(core)
}

/** Updates the leader's own progress. The leader counts itself only for entries on its disk. */
export function acknowledgeSelf(core: Core): void {
  const self = core.tracker.progress.get(core.id)
  if (self?.acknowledged(core.log.durable)) advanceCommit(core)
}

/** Handles the response to an append or a snapshot. */
export function receiveAppendResponse(core: Core, message: Message): void {
  const progress = core.tracker.progress.get(message.from)
  if (core.role !== 'leader' || progress === undefined || progress.id === core.id) return
  progress.recentActive = true
  if (message.reject) {
    receiveRejection(core, progress, message)
    return
  }
  if (message.index > core.log.last) {
    core.logger.error('ignored an acknowledgment of an entry that does not exist', {
      from: message.from,
      index: message.index,
      lastIndex: core.log.last,
    })
    return
  }
  const isProgress = progress.acknowledged(message.index)
  if (progress.state === 'replicate') progress.inflights.freeTo(message.index)
  else if (isCaughtUp(core, progress, message.index)) progress.becomeReplicate()
  if (isProgress) advanceCommit(core)
  completeTransferIfReady(core, progress)
}

/**
 * Whether the logs match up to a position after which the leader still has all entries in memory.
 */
function isCaughtUp({ log }: Core, { match }: Progress, acknowledged: number): boolean {
  return acknowledged === match && match + 1 >= log.first
}

function receiveRejection(core: Core, progress: Progress, message: Message): void {
  const { index, rejectHint, logTerm } = message
  const hint = logTerm > 0 ? core.log.findConflictByTerm(rejectHint, logTerm).index : rejectHint
  progress.rejected(index, hint)
}

/** Handles the response to a heartbeat. */
export function receiveHeartbeatResponse(core: Core, message: Message): void {
  const progress = core.tracker.progress.get(message.from)
  if (core.role !== 'leader' || progress === undefined || progress.id === core.id) return
  progress.recentActive = true
  progress.probeSent = false
  if (progress.match < core.log.last) progress.isAppendDue = true
  if (message.context > progress.answeredRound && message.context <= core.reads.newestRound) {
    progress.answeredRound = message.context
    confirmRounds(core)
  }
}

/** Handles a connection failure. Messages in flight are probably lost. */
export function reportUnreachable(core: Core, id: bigint): void {
  const progress = core.progress.get(id)
  if (progress?.state === 'replicate') progress.becomeProbe()
}

/** Handles the end of a snapshot transfer. */
export function reportSnapshot(core: Core, id: bigint, ok: boolean): void {
  const progress = core.progress.get(id)
  if (progress?.state !== 'snapshot') return
  if (!ok) progress.pendingSnapshot = 0
  progress.becomeProbe()
  // Wait for the follower's response after a success, or for the next heartbeat after a failure.
  progress.probeSent = true
}

/** Tells the target of a leadership transfer to campaign when it has the whole log. */
export function completeTransferIfReady(core: Core, progress: Progress): void {
  if (progress.id !== core.transferee || progress.match !== core.log.last) return
  core.send(MessageType.TIMEOUT_NOW, progress.id)
}
