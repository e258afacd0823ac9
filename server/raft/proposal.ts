/**
 * Proposals, configuration changes and leadership transfers.
 *
 * A follower forwards requests to the leader. The leader may drop a forwarded request without a
 * response; the proposer can retry if the entry does not appear in its log.
 */

import { encodeBytes } from '../../client/wire/codec.js'
import {
  ConfigChange,
  type Entry,
  EntryType,
  type Message,
  MessageType,
} from '../../client/wire/generated/raft.js'
import { changeConfig } from './config-change.js'
import type { Core } from './core.js'
import { ProposalDropped } from './proposal-dropped.js'
import { appendOwnEntries, completeTransferIfReady } from './replication.js'

type ProposedEntry = Pick<Entry, 'type' | 'data'>

/** Proposes data. @throws {ProposalDropped} */
export function propose(core: Core, data: Uint8Array, ignoresLimit: boolean): void {
  submit(core, { type: EntryType.NORMAL, data }, ignoresLimit)
}

/** Proposes a configuration change. @throws {ProposalDropped} */
export function proposeConfigChange(core: Core, change: ConfigChange): void {
  submit(core, { type: EntryType.CONFIG_CHANGE, data: encodeBytes(ConfigChange, change) })
}

function submit(core: Core, proposed: ProposedEntry, ignoresLimit = false): void {
  if (core.role === 'leader') {
    appendProposal(core, proposed, ignoresLimit)
    return
  }
  const { leader, config } = core
  if (leader === 0n)
    throw new ProposalDropped('noLeader', 'no leader is known; retry when there is one')
  const entries = [{ term: 0, index: 0, ...proposed }]
  core.output.sendProposal(
    core.createMessage(MessageType.PROPOSE, leader, { entries }),
    config.appendBytesMax,
  )
}

/** Handles forwarded proposals. */
export function receiveProposals(core: Core, { from, entries }: Message): void {
  if (core.role !== 'leader') return
  for (const { type, data } of entries) {
    try {
      appendProposal(core, { type, data })
    } catch (error) {
      if (!(error instanceof ProposalDropped)) throw error
      core.logger.debug('dropped a forwarded proposal', { from, reason: error.reason })
    }
  }
}

/** Appends a proposal to the leader's log. @throws {ProposalDropped} */
function appendProposal(core: Core, proposed: ProposedEntry, ignoresLimit = false): void {
  if (!core.tracker.isMember(core.id))
    throw new ProposalDropped('removed', 'this member has been removed from the cluster')
  if (core.transferee !== 0n)
    throw new ProposalDropped('transferring', 'leadership is being transferred; retry shortly')
  const { uncommittedBytes, config } = core
  const bytes = ignoresLimit ? 0 : proposed.data.length
  if (bytes > 0 && uncommittedBytes > 0 && uncommittedBytes + bytes > config.uncommittedBytesMax)
    throw new ProposalDropped('overloaded', 'too many uncommitted entries; retry later')
  const isChange = proposed.type === EntryType.CONFIG_CHANGE
  if (isChange) checkChange(core, ConfigChange.decode(proposed.data))
  appendOwnEntries(core, [proposed])
  if (isChange) core.pendingConfigIndex = core.log.last
}

function checkChange(core: Core, change: ConfigChange): void {
  if (core.pendingConfigIndex > core.applied)
    throw new ProposalDropped(
      'pendingChange',
      'the previous configuration change has not been applied yet; retry later',
    )
  const result = changeConfig(core.confState, change)
  if (!result.ok) throw new ProposalDropped('illegalChange', result.problem)
}

/** Transfers leadership to `to`, or asks the leader to do so. @throws {ProposalDropped} */
export function transferLeadership(core: Core, to: bigint): void {
  if (core.role === 'leader') startTransfer(core, to)
  else if (core.leader === 0n)
    throw new ProposalDropped('noLeader', 'no leader is known; retry when there is one')
  else core.send(MessageType.TRANSFER_LEADER, core.leader, { transferee: to })
}

/** Handles another member's request to transfer leadership. */
export function receiveTransferLeader(core: Core, { from, transferee }: Message): void {
  const to = transferee === 0n ? from : transferee
  if (core.role === 'leader' && core.tracker.isVoter(to)) startTransfer(core, to)
}

function startTransfer(core: Core, to: bigint): void {
  if (to === core.id || to === core.transferee) return
  const progress = core.tracker.progress.get(to)
  if (progress === undefined || !core.tracker.isVoter(to))
    throw new ProposalDropped('notVoter', 'only a voting member can become leader')
  core.transferee = to
  core.transferElapsed = 0
  completeTransferIfReady(core, progress)
}
