/**
 * Counts the requests in the log that cannot be identified by their values: deletions, and writes
 * without unique values.
 *
 * Among identical requests, the number of executed commands is at least the number of acknowledged
 * operations, and at most that number plus the operations with an unknown outcome.
 */

import { encodeBytes } from '../../../client/wire/codec.js'
import { DeleteRangeRequest, PutRequest, TxnRequest } from '../../../client/wire/generated/rpc.js'
import type { Call } from '../../support/model/call.js'
import { latin1 } from '../../support/model/history.js'
import { collectPuts, isRead } from '../call-parts.js'
import type { CommittedEntry } from '../committed.js'
import { describeOperation } from '../describe-value.js'
import { toCall } from '../log-replay.js'
import type { Operation, Violation } from '../operation.js'
import { mayHaveHappened } from './claim.js'
import type { ValueWriters } from './unclaimed.js'

/** All operations with the same request. */
interface RequestCount {
  readonly example: Operation
  answered: number
  unsure: number
  /** Number of executed log entries. */
  executed: number
}

/** Compares the operations with the log. */
export function checkRepeats(
  operations: readonly Operation[],
  writers: ValueWriters,
  log: readonly CommittedEntry[],
): Violation[] {
  const same = new Map<string, RequestCount>()
  for (const operation of operations) {
    const name = toRequestKey(operation.call, writers)
    if (name === undefined) continue
    const entry = same.get(name) ?? { example: operation, answered: 0, unsure: 0, executed: 0 }
    same.set(name, entry)
    if (operation.answer?.kind === 'ok') entry.answered++
    else if (mayHaveHappened(operation)) entry.unsure++
  }
  for (const { command, result, overQuota } of log) {
    const call = command && toCall(command)
    const name = call && (result?.ok || overQuota) ? toRequestKey(call, writers) : undefined
    const entry = name === undefined ? undefined : same.get(name)
    if (entry !== undefined) entry.executed++
  }
  return [...same.values()].flatMap((each) => checkCount(each) ?? [])
}

function checkCount({ example, answered, unsure, executed }: RequestCount): Violation | undefined {
  if (executed >= answered && executed <= answered + unsure) return undefined
  const known = `${answered} were acknowledged and ${unsure} have an unknown outcome`
  const message = `the log has ${executed} executions, but ${known}: ${describeOperation(example)}`
  return { rule: executed < answered ? 'lost' : 'once', message }
}

/**
 * The request as text, or undefined if it is not a write, has a unique value, or may come from an
 * unrecorded client.
 */
function toRequestKey(call: Call, writers: ValueWriters): string | undefined {
  if (isRead(call)) return undefined
  const unique = collectPuts(call).some(
    ({ key, value }) => value.length > 0 && writers.find(latin1(key), latin1(value)).length === 1,
  )
  if (unique) return undefined
  if (call.kind === 'put') return `p${latin1(encodeBytes(PutRequest, call.request))}`
  if (call.kind === 'txn') return `t${latin1(encodeBytes(TxnRequest, call.request))}`
  if (call.kind !== 'deleteRange' || !isOwnKey(call.request, writers)) return undefined
  return `d${latin1(encodeBytes(DeleteRangeRequest, call.request))}`
}

/**
 * Whether only recorded clients delete the key. Keys without recorded puts, such as those of locks,
 * may be deleted by other clients.
 */
function isOwnKey({ key, rangeEnd }: DeleteRangeRequest, writers: ValueWriters): boolean {
  return rangeEnd.length > 0 || writers.hasKey(latin1(key))
}
