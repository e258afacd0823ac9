/**
 * Mutations that make one response in a correct history wrong, for tests of the checkers.
 *
 * The result is always an invalid history: a mutation that cannot guarantee this for an operation
 * does not apply to it. Mutations rely on the unique values in generated histories.
 */

import type { RangeResponse, TxnResponse } from '../../client/wire/generated/rpc.js'
import { bytesOf } from '../support/model/requests.js'
import { hasChangedKeys, isRead, isSerializable } from './call-parts.js'
import { FAILED, type HistoryBuilder, type MutableOperation } from './history-builder.js'

/** Modifies an operation in place. @returns false if the mutation does not apply. */
export type HistoryMutation = (operation: MutableOperation, builder: HistoryBuilder) => boolean

/**
 * Returns a copy of the operation's response that can be modified, or undefined if there is none.
 */
function copyResponse(operation: MutableOperation) {
  if (operation.answer?.kind !== 'ok') return undefined
  const response = structuredClone(operation.answer.response)
  operation.answer = { kind: 'ok', response }
  return response
}

/** Returns the revision of an acknowledged change, or undefined for other operations. */
function getChangeRevision({ call, answer }: MutableOperation): number | undefined {
  if (answer?.kind !== 'ok' || !hasChangedKeys(call, answer.response)) return undefined
  return answer.response.header?.revision
}

function shiftRevision(by: number): HistoryMutation {
  return (operation) => {
    const revision = getChangeRevision(operation)
    if (revision === undefined) return false
    copyResponse(operation)!.header!.revision = revision + by
    return true
  }
}

/** All mutations by name. */
export const historyMutations: Readonly<Record<string, HistoryMutation>> = {
  'a change with the next revision': shiftRevision(1),
  'a change with the previous revision': shiftRevision(-1),

  'an applied write is reported as failed': (operation) => {
    const { call } = operation
    if (call.kind !== 'put' || call.request.value.length === 0) return false
    if (getChangeRevision(operation) === undefined) return false
    operation.answer = FAILED
    return true
  },

  'a wrong value': (operation) => {
    if (operation.call.kind !== 'range') return false
    const [first] = (copyResponse(operation) as RangeResponse | undefined)?.kvs ?? []
    if (first !== undefined) first.value = bytesOf(`not ${first.value.length}`)
    return first !== undefined
  },

  'a missing key': (operation) => {
    if (operation.call.kind !== 'range') return false
    return (copyResponse(operation) as RangeResponse | undefined)?.kvs.pop() !== undefined
  },

  'the wrong branch of a transaction': (operation) => {
    if (operation.call.kind !== 'txn') return false
    const response = copyResponse(operation) as TxnResponse | undefined
    if (response === undefined) return false
    response.succeeded = !response.succeeded
    return true
  },

  'a missing previous value': (operation) => {
    if (operation.call.kind !== 'put') return false
    const response = copyResponse(operation) as { prevKv: object | undefined } | undefined
    if (response?.prevKv === undefined) return false
    response.prevKv = undefined
    return true
  },

  'a change that starts last, but has an earlier revision than another call': (
    operation,
    { operations, model },
  ) => {
    const revision = getChangeRevision(operation)
    const later = operations.some((each) => {
      const { call, answer } = each
      const there = answer?.kind === 'ok' ? (answer.response.header?.revision ?? 0) : 0
      return there > (revision ?? model.revision) && !isSerializable(call)
    })
    if (revision === undefined || !later) return false
    const end = Math.max(...operations.map(({ ended }) => (ended < Infinity ? ended : 0)))
    return Boolean(Object.assign(operation, { began: end + 1, ended: end + 2 }))
  },

  'a read that misses an earlier write': (operation, { operations }) => {
    const { call, answer, began } = operation
    if (!isRead(call) || isSerializable(call) || answer?.kind !== 'ok') return false
    const over = operations
      .filter(({ ended }) => ended < began)
      .map((each) => getChangeRevision(each) ?? 0)
    const newest = Math.max(0, ...over)
    if (newest === 0) return false
    copyResponse(operation)!.header!.revision = newest - 1
    return true
  },
}
