/**
 * Builds histories for tests of the checkers: processes make calls, and the model responds.
 *
 * An operation begins, is executed, and ends in separate steps, so that operations can overlap.
 * Executed calls are written to a log, from which the reference history is derived.
 */

import type { etcdErrors } from '../../client/wire/etcd-errors.js'
import { Command } from '../../client/wire/generated/command.js'
import type { ApplyResult } from '../../server/state/applied.js'
import type { Call, Outcome } from '../support/model/call.js'
import { Model } from '../support/model/model.js'
import { isRead } from './call-parts.js'
import type { CommittedEntry } from './committed.js'
import { replayLog } from './log-replay.js'
import type { Answer, Operation } from './operation.js'
import type { StoreHistory } from './store-history.js'

/** An operation that a test can modify. */
export type MutableOperation = { -readonly [Field in keyof Operation]: Operation[Field] }

/** Builds one history. */
export class HistoryBuilder {
  readonly operations: MutableOperation[] = []
  readonly model = new Model()
  readonly log: CommittedEntry[] = []
  #position = 0

  /** The reference history. */
  get storeHistory(): StoreHistory {
    return replayLog(this.log).storeHistory
  }

  /** Begins, executes and ends a call without overlap. */
  perform(process: string, call: Call): MutableOperation {
    const operation = this.begin(process, call)
    return this.end(operation, toAnswer(this.execute(call)))
  }

  begin(process: string, call: Call): MutableOperation {
    const operation: MutableOperation = {
      id: this.operations.length,
      process,
      call,
      began: this.#position++,
      beganMs: this.#position,
      ended: Number.POSITIVE_INFINITY,
      endedMs: undefined,
      answer: undefined,
    }
    this.operations.push(operation)
    return operation
  }

  /** Executes a call on the model and logs it. */
  execute(call: Call): Outcome {
    const outcome = this.model.execute(call)
    if (!outcome.ok || isRead(call)) return outcome
    const index = this.log.length + 1
    const command = Command.create({ [call.kind]: call.request })
    const result: ApplyResult = { ok: true, response: outcome.response }
    const times = { startedAtMs: this.#position, atMs: this.#position }
    const rest = { change: undefined, overQuota: false, ...times, member: 'm1' }
    this.log.push({ index, term: 1, command, result, ...rest })
    return outcome
  }

  /**
   * Records the answer. After an unknown outcome, `ended` stays Infinity, because the call may
   * still take effect.
   */
  end(operation: MutableOperation, answer: Answer): MutableOperation {
    const position = this.#position++
    if (answer.kind !== 'unknown') operation.ended = position
    operation.endedMs = position
    operation.answer = answer
    return operation
  }
}

/** Converts an outcome from the model to the answer that a client records. */
export function toAnswer(outcome: Outcome): Answer {
  if (outcome.ok) return { kind: 'ok', response: outcome.response }
  return { kind: 'rejected', error: outcome.error }
}

/** Answer for a call whose outcome is unknown. */
export const UNKNOWN: Answer = { kind: 'unknown', reason: 'deadline' }
/** Answer for a call that was certainly not executed. */
export const FAILED: Answer = { kind: 'failed', reason: 'no leader' }

/** Creates the answer for a call that etcd's rules reject. */
export function createRejection(error: keyof typeof etcdErrors): Answer {
  return { kind: 'rejected', error }
}
