/**
 * Sequential behavior of the whole store, as defined by the model. Suitable for small histories.
 *
 * Keys cannot be checked independently here, because revisions order all keys and transactions span
 * them. Leases must not expire, and there must be no unrecorded clients.
 */

import type { EtcdErrorName } from '../../../client/wire/etcd-errors.js'
import type { Call, Calls } from '../../support/model/call.js'
import type { Change } from '../../support/model/history.js'
import { Model } from '../../support/model/model.js'
import { isRead, isSerializable } from '../call-parts.js'
import { describeValue } from '../describe-value.js'
import { findDifference } from '../difference.js'
import type { Operation } from '../operation.js'
import { mayHaveHappened } from '../revisions/claim.js'
import type { SequentialSpec, TimedCall } from './spec.js'

/** Outcome of a call to the store. */
export type StoreOutput =
  | { readonly ok: true; readonly response: Calls[Call['kind']][1] }
  | { readonly ok: false; readonly error: EtcdErrorName }

/** The sequential behavior of the store. Each state is a model that must not be modified. */
export const storeSpec: SequentialSpec<Model, Call, StoreOutput> = {
  init: () => new Model(),

  step(state, call, output) {
    const model = isRead(call) ? state : state.fork()
    const outcome = model.execute(call)
    if (output === undefined) return [outcome.ok ? model : state]
    if (outcome.ok && output.ok)
      return findDifference(output.response, outcome.response) === undefined ? [model] : []
    return !outcome.ok && !output.ok && outcome.error === output.error ? [state] : []
  },

  equals: (a, b) =>
    a.revision === b.revision &&
    a.compactRevision === b.compactRevision &&
    findDifference([...a.leases].sort(), [...b.leases].sort()) === undefined &&
    findDifference(a.history, b.history) === undefined,

  hash: ({ history, revision, compactRevision, leases }) =>
    hashChange(history.at(-1)) ^
    Math.imul(revision, 0x9e3b) ^
    (compactRevision << 16) ^
    leases.size,

  describe: ({ kind, request }, output) => {
    const outcome =
      output === undefined ? 'unknown' : describeValue(output.ok ? output.response : output.error)
    return `${kind} ${describeValue(request)} -> ${outcome}`
  },
}

/** Rejections that follow from keys and revisions alone. */
const CHECKED_ERRORS: ReadonlySet<EtcdErrorName> = new Set([
  'compacted',
  'futureRev',
  'keyNotFound',
])

/**
 * Converts operations on a new store to calls. Serializable reads are skipped because they are not
 * linearizable, and so are rejections that do not follow from keys and revisions.
 */
export function toStoreCalls(operations: readonly Operation[]): TimedCall<Call, StoreOutput>[] {
  return operations.flatMap((operation): TimedCall<Call, StoreOutput>[] => {
    const { id, call, began, ended, answer } = operation
    if (isSerializable(call)) return []
    if (answer?.kind === 'ok') {
      const output = { ok: true, response: answer.response } as const
      return [{ id, input: call, output, began, ended }]
    }
    if (mayHaveHappened(operation))
      return isRead(call) ? [] : [{ id, input: call, output: undefined, began, ended }]
    if (answer?.kind !== 'rejected' || !CHECKED_ERRORS.has(answer.error)) return []
    return [{ id, input: call, output: { ok: false, error: answer.error }, began, ended }]
  })
}

/**
 * Hashes the last change, because most states differ in it: it depends on the order of the calls.
 */
function hashChange(change: Change | undefined): number {
  if (change === undefined) return 0
  const { key, value, version } = change.kv
  let hash = version
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash, 31) + key.charCodeAt(i)
  for (const byte of value) hash = Math.imul(hash, 31) + byte
  return hash | 0
}
