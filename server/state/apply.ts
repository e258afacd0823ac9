/**
 * Dispatches commands to the functions that apply them, and defines which alarms forbid which
 * commands. Batches of writes from a session are applied in apply-pipeline.ts.
 */

import { ConclaveError } from '../../client/errors.js'
import type { Init } from '../../client/wire/codec.js'
import type { Command } from '../../client/wire/generated/command.js'
import type { Entry } from '../../client/wire/generated/raft.js'
import {
  AlarmAction,
  type AlarmMember,
  type AlarmRequest,
  type AlarmResponse,
} from '../../client/wire/generated/rpc.js'
import type { Steps } from '../mvcc/steps.js'
import type { ApplicationState } from './application-state.js'
import type { ApplyResponse } from './applied.js'
import type { AppliedState } from './applied-state.js'
import { applyAuth } from './auth/apply-auth.js'
import type { AuthStore } from './auth/auth-store.js'
import { applyCompaction, applyDeleteRange, applyPut, type KvState } from './kv/apply-kv.js'
import type { CheckedTxns } from './kv/checked-txns.js'
import { applyTxn } from './kv/txn.js'
import { applyLeaseCheckpoint, applyLeaseGrant, applyLeaseRevoke } from './leases/apply-lease.js'
import type { Members } from './members/members.js'
import type { Sessions } from './pipeline/sessions.js'
import type { Alarms } from './space/alarms.js'
import { cost } from './space/quota.js'
import type { WriteObserver, WriteRequest } from './write-observer.js'

/** State that commands change, except for the applied index. */
export interface ReplicatedState extends KvState {
  readonly sessions: Sessions
  readonly members: Members
  readonly alarms: Alarms
  readonly auth: AuthStore
  readonly application?: ApplicationState | undefined
  /** Not replicated. */
  readonly checkedTxns: CheckedTxns
  /** Receives each write. Not replicated. */
  readonly writeObserver?: WriteObserver | undefined
}

/** Whether the alarm CORRUPT forbids the command. It forbids all client writes. */
export function isClientWrite(command: WriteRequest): boolean {
  const { put, deleteRange, txn, compaction, leaseGrant, leaseRevoke } = command
  return Boolean(put || deleteRange || txn || compaction || leaseGrant || leaseRevoke)
}

/**
 * Whether the alarm NOSPACE forbids the command. It forbids puts, transactions with a put, and
 * lease grants.
 */
export function needsSpace(command: Command): boolean {
  return cost(command) > 0
}

/**
 * Runs a command.
 *
 * @param entry log entry that contains the command.
 * @throws {RpcError} if the command is rejected. It then has no effect.
 * @throws {Error} if this version does not know the command.
 */
export function* runCommand(
  state: ReplicatedState,
  applied: AppliedState,
  command: Command,
  { index, term }: Pick<Entry, 'index' | 'term'>,
): Steps<ApplyResponse> {
  if (command.put) return applyPut(state, command.put)
  if (command.txn) return yield* applyTxn(state, command.txn)
  if (command.deleteRange) return yield* applyDeleteRange(state, command.deleteRange)
  if (command.compaction) return applyCompaction(state, command.compaction)
  if (command.leaseGrant) return applyLeaseGrant(state, command.leaseGrant, index, command.username)
  if (command.leaseRevoke) return yield* applyLeaseRevoke(state, command.leaseRevoke, command, term)
  if (command.leaseCheckpoint) return applyLeaseCheckpoint(state, command.leaseCheckpoint, command)
  if (command.alarm) return applyAlarm(state, command.alarm)
  if (command.auth) return applyAuth(state, command.auth, index)
  if (command.memberAttributes) {
    state.members.updateAttributes(command.memberAttributes)
    return {}
  }
  if (command.clusterVersion) {
    applied.setClusterVersion(command.clusterVersion.version)
    return {}
  }
  if (command.application && state.application)
    return { outcome: yield* state.application.apply(command.application.data, index) }
  throw new ConclaveError(
    'unimplemented',
    'Unknown command in the log: was it written by a newer version?',
  )
}

/**
 * Applies an alarm request. GET returns all alarms of a kind; ACTIVATE and DEACTIVATE return the
 * affected alarm, if there is one.
 */
function applyAlarm(
  { alarms, store }: ReplicatedState,
  request: AlarmRequest,
): Init<AlarmResponse> {
  const { action, memberID, alarm } = request
  const header = { revision: store.revision }
  if (action === AlarmAction.GET) return { header, alarms: alarms.get(alarm) }
  let affected: AlarmMember | undefined
  if (action === AlarmAction.ACTIVATE) affected = alarms.activate({ memberID, alarm })
  else if (action === AlarmAction.DEACTIVATE) affected = alarms.deactivate({ memberID, alarm })
  return { header, alarms: affected ? [affected] : [] }
}
