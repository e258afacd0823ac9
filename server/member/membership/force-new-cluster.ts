/**
 * `--force-new-cluster`: makes this member the only one in its cluster, without a majority.
 *
 * One append to the log adds the removals of all other members, commits all entries and raises the
 * term. After a crash, the member is therefore either unchanged or completes the change by replay.
 */

import type { Log } from '../../../client/host/log.js'
import { encodeBytes, NO_BYTES } from '../../../client/wire/codec.js'
import { ConfigChange, type Entry, EntryType, Kind } from '../../../client/wire/generated/raft.js'
import { changeConfig } from '../../raft/config-change.js'
import { computeForcedTerm } from '../../raft/term-fence.js'
import {
  createPromoteMemberChange,
  createRemoveMemberChange,
} from '../../state/members/member-change.js'
import type { Members } from '../../state/members/members.js'
import type { Wal, WalContents } from '../../storage/wal.js'
import type { MemberState } from '../member-state.js'

/** No caller waits for the forced changes. */
const NO_ORIGIN = { proposer: 0n, requestId: 0 }

/** Returns why a member cannot form a cluster from this state; undefined if it can. */
export function findForceProblem({ machine }: MemberState, selfId: bigint): string | undefined {
  if (machine.appliedIndex === 0) return 'has not received the data of its cluster yet'
  if (machine.members.isRemoved(selfId)) return 'has been removed from its cluster'
  return undefined
}

/**
 * Removes all other members, and returns the new contents of the log.
 *
 * Keeps the entries after the commit index, unlike etcd: the leader may have acknowledged them to
 * clients before this member learned that they were committed.
 *
 * @throws {WalFailed} or an error of the database.
 */
export async function forceNewCluster(
  log: Log,
  wal: Wal,
  state: MemberState,
  contents: WalContents,
): Promise<WalContents> {
  const { memberId, snapshot, entries } = contents
  const { members, appliedIndex } = state.machine
  const applied = entries.filter(({ index }) => index <= appliedIndex)
  const pending = entries.slice(applied.length).map((entry) => clearRemovalOf(memberId, entry))
  const others = listMemberIds(members, pending).filter((id) => id !== memberId)
  log.warn('forcing a cluster with this member only', {
    removedMembers: others.map((id) => id.toString(16)).join(),
    remedy: 'remove --force-new-cluster before the next start, or it removes new members as well',
  })
  if (others.length === 0) return contents

  const changes = others.map((id) => createRemoveMemberChange(NO_ORIGIN, id))
  if (members.get(memberId)?.isLearner)
    changes.unshift(createPromoteMemberChange(NO_ORIGIN, memberId))
  const term = computeForcedTerm(contents.hardState.term)
  let index = snapshot.index + entries.length
  for (const change of changes) {
    const data = encodeBytes(ConfigChange, change)
    pending.push({ index: ++index, term, type: EntryType.CONFIG_CHANGE, data })
  }
  const hardState = { term, vote: memberId, commit: index }
  await wal.appendDurably({ hardState, entries: pending })
  await applyEntries(state, pending)
  return { ...contents, hardState, entries: [...applied, ...pending] }
}

function readSteps({ type, data }: Entry): ConfigChange['steps'] {
  return type === EntryType.CONFIG_CHANGE ? ConfigChange.decode(data).steps : []
}

/** Returns an empty entry in place of one that removes the member `id`. */
function clearRemovalOf(id: bigint, entry: Entry): Entry {
  const isRemoval = readSteps(entry).some((step) => step.kind === Kind.REMOVE && step.member === id)
  return isRemoval ? { ...entry, type: EntryType.NORMAL, data: NO_BYTES } : entry
}

/** Lists the ids that can be members after these entries. Removing a non-member has no effect. */
function listMemberIds(members: Members, pending: readonly Entry[]): bigint[] {
  const changed = pending.flatMap(readSteps).map(({ member }) => member)
  return [...new Set([...members.list().map(({ ID }) => ID), ...changed])]
}

/** Applies the entries before the member starts, so that it never connects to the old members. */
async function applyEntries(state: MemberState, entries: readonly Entry[]): Promise<void> {
  const { machine } = state
  const applyChange = (change: ConfigChange) => {
    const result = changeConfig(machine.confState, change)
    return result.ok ? result.confState : machine.confState
  }
  for (const entry of entries) {
    if (entry.type === EntryType.CONFIG_CHANGE) machine.applyConfigChange(entry, applyChange)
    else machine.apply(entry)
    if (!state.hasRoom) await state.commit()
  }
  await state.commit()
}
