/**
 * A register that checks fencing tokens: it rejects a write if it has already accepted one with a
 * higher token.
 *
 * It consists of two keys, `<register>/token` (ten decimal digits) and `<register>/value`. Both are
 * written in one transaction:
 *
 *     if there is no token      put token and value
 *     else if token < mine + 1  put token and value
 */

import {
  CompareResult,
  CompareTarget,
  type TxnResponse,
} from '../../../client/wire/generated/rpc.js'
import type { Answer } from '../../checkers/operation.js'
import { bytesOf, compare, op, txn } from '../model/requests.js'
import type { Worker } from './worker.js'

const TOKEN_DIGITS = 10

/** Writes a unique value with a fencing token, and records whether the register accepted it. */
export async function writeFenced(
  worker: Worker,
  register: string,
  fencingToken: number,
): Promise<void> {
  const value = worker.createUniqueValue()
  const { id, answer } = await worker.perform({
    kind: 'txn',
    request: fencedTxn(register, fencingToken, value),
  })
  const accepted = isAccepted(answer)
  const { process } = worker
  worker.material.locks.writes.push({
    process,
    register,
    fencingToken,
    value,
    operation: id,
    accepted,
  })
}

function fencedTxn(register: string, fencingToken: number, value: string) {
  const tokenKey = `${register}/token`
  const puts = [op.put(tokenKey, formatToken(fencingToken)), op.put(`${register}/value`, value)]
  const isNew = compare(tokenKey, { target: CompareTarget.CREATE, createRevision: 0 })
  const isNotSmaller = compare(tokenKey, {
    target: CompareTarget.VALUE,
    result: CompareResult.LESS,
    value: bytesOf(formatToken(fencingToken + 1)),
  })
  return txn([isNew], puts, [op.txn([isNotSmaller], puts)])
}

function isAccepted(answer: Answer): boolean | undefined {
  if (answer.kind === 'unknown') return undefined
  if (answer.kind !== 'ok') return false
  const { succeeded, responses } = answer.response as TxnResponse
  return succeeded || responses[0]?.responseTxn?.succeeded === true
}

function formatToken(token: number): string {
  return String(token).padStart(TOKEN_DIGITS, '0')
}
