/**
 * Replays the committed commands on the model and compares the results.
 *
 * The model covers keys and leases. This module adds:
 *
 * - alarms: while CORRUPT is raised, all client commands are rejected; while NOSPACE is raised,
 *   those that need space are rejected;
 * - a revocation by a leader (`leader_term`) takes effect only in that leader's term, and only on
 *   the lease that existed at `applied_index`, not on a later one with the same id;
 * - users and roles: a write is executed if and only if its caller has permission at its log index;
 * - checkpoints, member attributes and the cluster version do not change keys;
 * - a pipeline batch is replaced by its calls, except for those that had already been applied or
 *   come after a gap (test/support/model/sessions.ts), so that other checkers do not need to know about
 *   batches.
 *
 * A member over its quota reports "space exceeded" even though it has applied the command, so the
 * model applies it too.
 *
 * The result is the reference history of the run.
 */

import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { type AuthCommand, Command } from '../../client/wire/generated/command.js'
import { AlarmType } from '../../client/wire/generated/rpc.js'
import { SESSION_ANSWERS_MAX, SESSION_REFUSALS_MAX } from '../../server/config/limits.js'
import type { ApplyResult } from '../../server/state/applied.js'
import type { Call, Outcome } from '../support/model/call.js'
import { Model } from '../support/model/model.js'
import { isReadOnlyCall, ModelSessions } from '../support/model/sessions.js'
import { ModelUsers } from '../support/model/users.js'
import { AlarmModel } from './alarm-model.js'
import { findAnswerDifference, toApplyResult } from './batch-answers.js'
import { collectPuts } from './call-parts.js'
import type { CommittedEntry } from './committed.js'
import { describeValue } from './describe-value.js'
import { findDifference } from './difference.js'
import type { Violation } from './operation.js'
import { findDenial } from './replay-access.js'
import type { Compaction, StoreHistory } from './store-history.js'

/** Maximum number of reported violations, because one difference can cause many. */
const VIOLATIONS_MAX = 10

/** Result of {@link replayLog}. */
export interface LogReplay {
  readonly storeHistory: StoreHistory
  /** Differences between the members and the model. */
  readonly violations: Violation[]
  /** The entry that created each revision. */
  readonly applied: readonly CommittedEntry[]
}

/** Replays commands in log order, from the first entry of the cluster. */
export function replayLog(committed: readonly CommittedEntry[]): LogReplay {
  const replay = new LogReplayer()
  const violations: Violation[] = []
  const applied: CommittedEntry[] = []
  for (const entry of committed) {
    const message = replay.replayEntry(entry)
    while (applied.length <= replay.revision) applied.push(entry)
    if (message === undefined || violations.length === VIOLATIONS_MAX) continue
    const at = `entry ${entry.index} of term ${entry.term}`
    violations.push({
      rule: 'replay',
      message: `${at}: ${describeValue(entry.command)}: ${message}`,
    })
  }
  return { storeHistory: replay.storeHistory, violations, applied }
}

/** Replays entries one by one. */
class LogReplayer {
  /**
   * The model has no limits of its own, because committed commands have passed validation and
   * contain the TTL that the member granted.
   */
  readonly #model = new Model({ txnOpsMax: Number.POSITIVE_INFINITY, leaseTtlSecondsMin: 1 })
  readonly #alarms = new AlarmModel()
  readonly #users = new ModelUsers()
  readonly #compactions: Compaction[] = []
  /** Index of the last grant of each lease. */
  readonly #grants = new Map<bigint, number>()
  readonly #sessions = new ModelSessions({
    answersMax: SESSION_ANSWERS_MAX,
    refusalsMax: SESSION_REFUSALS_MAX,
  })
  /** The entries, with calls instead of batches. */
  readonly #log: CommittedEntry[] = []
  #index = 0

  /** Executes an entry. @returns the difference in its result, if any. */
  replayEntry(entry: CommittedEntry): string | undefined {
    const { index, term, command, result, overQuota } = entry
    if (index <= this.#index) return `comes after entry ${this.#index}`
    this.#index = index
    if (command?.pipeline) return this.#replayBatch(entry)
    this.#log.push(entry)
    // Membership changes and member attributes are checked by the agreement checker.
    if (command === undefined || command.memberAttributes !== undefined) return undefined
    const expected = this.#run(command, term)
    if (result === undefined) return 'has no result'
    // The model does not create tokens.
    if (command.auth?.login && result.ok && expected.ok) return undefined
    if (!overQuota) return compareResults(result, expected)
    if (!expected.ok)
      return `was rejected because of the quota, but should have been rejected as ${expected.error}`
    return compareResults(result, { ok: false, error: 'noSpace' })
  }

  get revision(): number {
    return this.#model.revision
  }

  get storeHistory(): StoreHistory {
    return {
      events: this.#model.events(0, Number.POSITIVE_INFINITY, '', '\0'),
      revision: this.#model.revision,
      compactions: this.#compactions,
      compactRevision: this.#model.compactRevision,
      log: this.#log,
    }
  }

  /** Executes the calls in a batch. @returns the difference in their answers, if any. */
  #replayBatch(entry: CommittedEntry): string | undefined {
    const { command, result } = entry
    const batch = command!.pipeline!
    const ran = this.#sessions.run(batch, (call) => this.#runNumbered(command!, call))
    const { session: id, grantedIndex } = batch
    for (const { sequence, call, answer } of ran ?? [])
      this.#log.push({
        ...entry,
        command: call && Command.create({ [call.kind]: call.request }),
        result: toApplyResult(answer),
        overQuota: false,
        session: { id, grantedIndex, sequence },
      })
    if (result === undefined) return 'has no result'
    if (ran === undefined) return compareResults(result, { ok: false, error: 'leaseNotFound' })
    if (!result.ok)
      return `was rejected with "${result.error.details}", but should have been executed`
    return findAnswerDifference(result.response, ran)
  }

  /** Executes a session's write. Returns undefined if the call is not a write. */
  #runNumbered(command: Command, call: Call | undefined): Outcome | undefined {
    const rejection = this.#rejectForAlarm(call) ?? this.#rejectCaller(command, call)
    if (rejection !== undefined) return rejection
    return call === undefined || isReadOnlyCall(call) ? undefined : this.#execute(call)
  }

  #run(command: Command, term: number): Outcome<object> {
    const call = toCall(command)
    if (command.auth) return this.#runAuth(command, command.auth)
    if (call === undefined) return this.#runOther(command)
    const rejection = this.#rejectForAlarm(call) ?? this.#rejectCaller(command, call)
    if (rejection !== undefined) return rejection
    const leaderTerm = command.leaseRevoke?.leaderTerm ?? 0
    if (leaderTerm !== 0 && leaderTerm !== term) return { ok: false, error: 'notLeader' }
    const { appliedIndex } = command
    if (call.kind === 'leaseRevoke' && appliedIndex !== 0) {
      const isLater = (this.#grants.get(call.request.ID) ?? 0) > appliedIndex
      if (isLater) return { ok: false, error: 'leaseNotFound' }
    }
    return this.#execute(call)
  }

  #rejectForAlarm(call: Call | undefined): Outcome | undefined {
    if (this.#alarms.isActive(AlarmType.CORRUPT)) return { ok: false, error: 'corrupt' }
    const isFull =
      this.#alarms.isActive(AlarmType.NOSPACE) && call !== undefined && needsSpace(call)
    return isFull ? { ok: false, error: 'noSpace' } : undefined
  }

  #rejectCaller(command: Command, call: Call | undefined): Outcome | undefined {
    const error = findDenial(this.#users, this.#model, command, call)
    return error && { ok: false, error }
  }

  #runAuth(command: Command, auth: AuthCommand): Outcome<object> {
    const rejection = auth.login ? undefined : this.#rejectCaller(command, undefined)
    if (rejection !== undefined) return rejection
    const error = this.#users.execute(auth)
    if (error !== undefined) return { ok: false, error }
    return { ok: true, response: { header: { revision: this.#model.revision } } }
  }

  #execute(call: Call): Outcome {
    if (call.kind === 'leaseGrant' && call.request.ID === 0n)
      return { ok: false, error: 'leaseNotFound' }
    const outcome = this.#model.execute(call)
    if (!outcome.ok) return outcome
    if (call.kind === 'leaseGrant') {
      this.#grants.set(call.request.ID, this.#index)
      this.#sessions.addSession(call.request.ID, this.#index)
    } else if (call.kind === 'leaseRevoke') this.#sessions.removeSession(call.request.ID)
    else if (call.kind === 'compaction')
      this.#compactions.push({ revision: call.request.revision, at: this.#model.revision })
    return outcome
  }

  /** Executes commands that do not affect clients' keys. */
  #runOther({ alarm, leaseCheckpoint }: Command): Outcome<object> {
    const header = { revision: this.#model.revision }
    if (alarm) return { ok: true, response: { header, alarms: this.#alarms.run(alarm) } }
    return { ok: true, response: leaseCheckpoint ? { header } : {} }
  }
}

/** Converts a command to the client's call, if there is one. */
export function toCall(command: Command): Call | undefined {
  const { put, deleteRange, txn, compaction, leaseGrant, leaseRevoke } = command
  if (put) return { kind: 'put', request: put }
  if (deleteRange) return { kind: 'deleteRange', request: deleteRange }
  if (txn) return { kind: 'txn', request: txn }
  if (compaction) return { kind: 'compaction', request: compaction }
  if (leaseGrant) return { kind: 'leaseGrant', request: leaseGrant }
  if (leaseRevoke) return { kind: 'leaseRevoke', request: { ID: leaseRevoke.ID } }
  return undefined
}

/** Whether a call may need space: it puts a key in some branch, or grants a lease. */
function needsSpace(call: Call): boolean {
  return call.kind === 'leaseGrant' || collectPuts(call).length > 0
}

function compareResults(result: ApplyResult, expected: Outcome<object>): string | undefined {
  if (result.ok && expected.ok) return findDifference(result.response, expected.response)
  if (result.ok && !expected.ok)
    return `was executed, but should have been rejected as ${expected.error}`
  if (result.ok || expected.ok) {
    const text = result.ok ? '' : result.error.details
    return `was rejected with "${text}", but should have been executed`
  }
  const { code, text } = etcdErrors[expected.error]
  if (result.error.code === code && result.error.details === text) return undefined
  return `was rejected with "${result.error.details}" instead of "${text}"`
}
