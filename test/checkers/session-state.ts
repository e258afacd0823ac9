/**
 * Checks the pipeline sessions of members after each applied batch.
 *
 * The applied sequence number and the unacknowledged answers follow from the log
 * (test/support/model/sessions.ts), and a member must keep exactly these answers: a client may still
 * request one that was dropped, and one that is kept too long wastes memory. This also detects
 * errors that all members have in common.
 */

import { PipelineAnswer } from '../../client/wire/generated/pipeline.js'
import { SESSION_ANSWERS_MAX, SESSION_REFUSALS_MAX } from '../../server/config/limits.js'
import type { BatchResponse } from '../../server/state/applied.js'
import type { SessionView } from '../../server/state/pipeline/sessions.js'
import type { Call, Outcome } from '../support/model/call.js'
import { ModelSessions } from '../support/model/sessions.js'
import type { CommittedEntry } from './committed.js'
import type { Violation } from './operation.js'

/** The parts of a member's sessions that are compared. */
export interface ComparedSessions {
  get(id: bigint): SessionView | undefined
  answer(id: bigint, sequence: number): Uint8Array | undefined
}

/** Expected session after an entry, or undefined if it does not exist. */
interface ExpectedSession {
  readonly id: bigint
  readonly applied: number
  readonly acknowledged: number
}

/**
 * Initial nesting depth for decoding a `PipelineAnswer`, so that the response inside it starts at
 * depth 0, as if it were decoded on its own.
 */
const ANSWER_DEPTH = -1

/** Compares the sessions of members with the log. */
export class SessionStateChecker {
  readonly #sessions = new ModelSessions({
    answersMax: SESSION_ANSWERS_MAX,
    refusalsMax: SESSION_REFUSALS_MAX,
  })
  /** Expected sessions by the index of a batch. */
  readonly #expected = new Map<number, ExpectedSession | undefined>()
  #violation: Violation | undefined
  #checkCount = 0

  /** The first violation. */
  get violation(): Violation | undefined {
    return this.#violation
  }

  /** Number of comparisons. */
  get checkCount(): number {
    return this.#checkCount
  }

  /** Adds committed entries, each index once and in order. */
  addCommitted({ index, command, result, overQuota }: CommittedEntry): void {
    if (command === undefined) return
    const { pipeline, leaseGrant, leaseRevoke } = command
    if (pipeline) {
      const answers = result?.ok ? (result.response as BatchResponse).answers : []
      // Answers are found by sequence number, because calls that cannot be decoded have one as
      // well.
      const before = this.#sessions.active.get(pipeline.session)?.applied ?? 0
      this.#sessions.run(pipeline, (call, sequence) =>
        this.#runCall(call, answers[sequence - before - 1], index),
      )
      const session = this.#sessions.active.get(pipeline.session)
      this.#expected.set(index, session && { id: pipeline.session, ...session })
    } else if (leaseGrant && (result?.ok || overQuota))
      this.#sessions.addSession(leaseGrant.ID, index)
    else if (leaseRevoke && result?.ok) this.#sessions.removeSession(leaseRevoke.ID)
  }

  /** Checks a member that has applied exactly the entries up to this index. */
  applied(member: string, index: number, kept: ComparedSessions): void {
    const expected = this.#expected.get(index)
    if (expected === undefined || this.#violation !== undefined) return
    this.#checkCount++
    const wrong = findSessionDifference(expected, kept)
    if (wrong === undefined) return
    const message = `${member} at entry ${index}, session ${expected.id}: ${wrong}`
    this.#violation = { rule: 'session state', message }
  }

  /** Applies the effect of a call on leases. Its other effects are irrelevant here. */
  #runCall(
    call: Call | undefined,
    answer: Uint8Array | undefined,
    index: number,
  ): Outcome | undefined {
    if (call === undefined || answer === undefined) return undefined
    const isDone = PipelineAnswer.decode(answer, undefined, ANSWER_DEPTH).error === undefined
    if (isDone && call.kind === 'leaseGrant') this.#sessions.addSession(call.request.ID, index)
    if (isDone && call.kind === 'leaseRevoke') this.#sessions.removeSession(call.request.ID)
    return undefined
  }
}

function findSessionDifference(
  { id, applied, acknowledged }: ExpectedSession,
  kept: ComparedSessions,
): string | undefined {
  const view = kept.get(id)
  if (view === undefined) return 'the session is missing'
  if (view.applied !== applied) return `applied ${view.applied}, should be ${applied}`
  if (view.acknowledged !== acknowledged)
    return `acknowledged ${view.acknowledged}, should be ${acknowledged}`
  const count = applied - acknowledged
  if (view.answerCount !== count) return `has ${view.answerCount} answers, should be ${count}`
  if (count > SESSION_ANSWERS_MAX + SESSION_REFUSALS_MAX)
    return `has ${count} answers, more than the limit`
  for (const sequence of [acknowledged + 1, applied])
    if (count > 0 && kept.answer(id, sequence) === undefined) return `answer ${sequence} is missing`
  return undefined
}
