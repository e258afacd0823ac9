/**
 * Linearizable reads without a log entry (ReadIndex; Ongaro's thesis, 6.4).
 *
 * The leader notes its commit index, confirms with a round of heartbeats that it is still the
 * leader, and returns the index. The commit index of a new leader may be outdated until an entry
 * from its own term is committed. It confirms its leadership in the meantime, and then returns the
 * index of that entry.
 *
 * A follower's request proves what its response to a heartbeat would prove: it was in the leader's
 * term after the read began. If the two are a majority, the leader responds without heartbeats.
 */

import { type Message, MessageType } from '../../client/wire/generated/raft.js'
import type { Core } from './core.js'
import { ProposalDropped } from './proposal-dropped.js'
import type { ReadRequest } from './read-queue.js'

/** Requests a read index for this member. @throws {ProposalDropped} */
export function readIndex(core: Core, context: number): void {
  if (core.role === 'leader') core.reads.add({ from: core.id, context })
  else if (core.leader !== 0n) {
    const number = core.reads.trackForwarded(context)
    core.send(MessageType.READ_INDEX, core.leader, { context: number })
  } else throw new ProposalDropped('noLeader', 'no leader is known; retry when there is one')
}

/** Handles a follower's request. The follower retries if it gets no response. */
export function receiveReadIndex(core: Core, { from, context }: Message): void {
  if (core.role !== 'leader') return
  if (core.committedInTerm && core.tracker.isMajority([core.id, from])) {
    answerReadRequest(core, { from, context }, core.commit)
    return
  }
  try {
    core.reads.add({ from, context })
  } catch (error) {
    core.logger.warn('dropped a read request', { from, error })
  }
}

/** Handles the leader's response. */
export function receiveReadIndexResponse(core: Core, { context, index }: Message): void {
  const requested = core.reads.takeForwardedContext(context)
  if (requested !== undefined) core.output.answerRead({ context: requested, index })
}

/** Starts a heartbeat round for the reads that were requested since the last Ready. */
export function flushReads(core: Core): void {
  if (!core.reads.hasWaiting) return
  const index = Math.max(core.commit, core.firstIndexInTerm)
  if (core.reads.openRound(index)) broadcastHeartbeat(core)
}

/** Sends heartbeats with the number of the newest round, which repeats it if messages were lost. */
export function broadcastHeartbeat(core: Core): void {
  for (const progress of core.tracker.progress.values()) {
    if (progress.id === core.id) progress.answeredRound = core.reads.newestRound
    else
      core.send(MessageType.HEARTBEAT, progress.id, {
        // Beyond `match`, the follower's log might differ from the leader's.
        commit: Math.min(progress.match, core.commit),
        context: core.reads.newestRound,
      })
  }
  confirmRounds(core)
}

/**
 * Sends the read index to the members whose reads belong to a round that a majority has confirmed.
 * Call it when a round is confirmed, and when the first entry of the leader's term is committed.
 */
export function confirmRounds(core: Core): void {
  if (!core.committedInTerm) return
  for (const { index, requests } of core.reads.takeConfirmedRounds(core.tracker.confirmedRound()))
    for (const request of requests) answerReadRequest(core, request, index)
}

function answerReadRequest(core: Core, { from, context }: ReadRequest, index: number): void {
  if (from === core.id) core.output.answerRead({ context, index })
  else core.send(MessageType.READ_INDEX_RESPONSE, from, { context, index })
}
