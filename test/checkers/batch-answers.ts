/** Compares the responses to the calls in a pipeline batch with the model's. */

import { PipelineAnswer } from '../../client/wire/generated/pipeline.js'
import { RpcError, type Status } from '../../client/wire/status.js'
import type { ApplyResponse, ApplyResult } from '../../server/state/applied.js'
import type { NumberedCall, SessionAnswer } from '../support/model/sessions.js'
import { findDifference } from './difference.js'

/**
 * Initial nesting depth for decoding a `PipelineAnswer`, so that the response inside it starts at
 * depth 0, as if it were decoded on its own.
 */
const ANSWER_DEPTH = -1

/**
 * Converts the answer to a call in a batch to the result that the call would have had in a log
 * entry of its own.
 */
export function toApplyResult(answer: SessionAnswer): ApplyResult {
  if (answer.ok) return { ok: true, response: answer.response as ApplyResponse }
  const { status, text } = answer.error
  return { ok: false, error: new RpcError(status as Status, text) }
}

/** Compares a member's answers with the model's. Returns the first difference. */
export function findAnswerDifference(
  response: object,
  ran: readonly NumberedCall[],
): string | undefined {
  const { answers } = response as { readonly answers?: readonly Uint8Array[] }
  if (answers === undefined) return 'has no answers for its calls'
  if (answers.length !== ran.length)
    return `executed ${answers.length} calls instead of ${ran.length}`
  for (const [i, one] of ran.entries()) {
    const found = compareAnswer(PipelineAnswer.decode(answers[i]!, undefined, ANSWER_DEPTH), one)
    if (found !== undefined) return `call ${one.sequence}: ${found}`
  }
  return undefined
}

function compareAnswer(got: PipelineAnswer, { call, answer }: NumberedCall): string | undefined {
  const { revision, error, ...kinds } = got
  if (!answer.ok) return findDifference(error, answer.error, 'error')
  if (error !== undefined) return `was rejected with "${error.text}", but should have been executed`
  const { header, ...response } = answer.response
  if (revision !== header?.revision) return `revision is ${revision}, should be ${header?.revision}`
  const received = kinds[call!.kind]
  if (received === undefined) return `has no response to a ${call!.kind}`
  return findDifference({ ...received, header: undefined }, { ...response, header: undefined })
}
