/**
 * Model of pipeline sessions: the sequential model of the store, and for each lease a list of all
 * answers.
 *
 * The model has no limits and no alarms, so tests must not reach the limits or raise alarms.
 */

import { encodeBytes } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { PipelineAnswer } from '../../../client/wire/generated/pipeline.js'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import { sessionErrors } from '../../../server/state/pipeline/pipeline-answer.js'
import type { Call } from '../model/call.js'
import { Model } from '../model/model.js'

/** A call in a session, or undefined for bytes that cannot be decoded. */
export type SessionCall = Call | undefined

/** A session in the model. */
export interface ModelSession {
  readonly grantedIndex: number
  /** Encoded answers. The answer to write n is at index n - 1. */
  readonly answers: Uint8Array[]
  acknowledged: number
}

/** A batch with decoded calls. */
export interface ModelBatch {
  readonly session: bigint
  readonly grantedIndex: number
  readonly acknowledged: number
  readonly first: number
  readonly calls: readonly SessionCall[]
}

/** A store with sessions. */
export class SessionModel {
  readonly store: Model = new Model({
    txnOpsMax: Number.POSITIVE_INFINITY,
    leaseTtlSecondsMin: 1,
  })
  /** One session for each existing lease. */
  readonly sessions = new Map<bigint, ModelSession>()

  /** Executes a call outside of sessions as the entry at `index`. */
  execute(index: number, call: Call): void {
    this.#run(index, call, [])
  }

  /**
   * Executes a batch as the entry at `index`. Returns the notifications that observers of the
   * sessions must get.
   */
  batch(index: number, batch: ModelBatch): string[] {
    const received: string[] = []
    const session = this.sessions.get(batch.session)
    if (session?.grantedIndex !== batch.grantedIndex) return received
    const observed = new Set(this.sessions.keys())
    const { answers } = session
    const acknowledged = Math.min(batch.acknowledged, answers.length)
    session.acknowledged = Math.max(session.acknowledged, acknowledged)
    for (const [i, call] of batch.calls.entries()) {
      if (batch.first + i !== answers.length + 1) continue
      const lost: bigint[] = []
      answers.push(this.#run(index, call, lost))
      const reported = lost.filter((id) => observed.delete(id))
      // The last answer of a session is sent before its end is reported.
      const ended = lost.includes(batch.session)
      received.push(...reported.filter((id) => id !== batch.session).map((id) => `${id}: lost`))
      received.push(`${batch.session}: ${answers.length}`)
      if (!ended) continue
      received.push(`${batch.session}: lost`)
      break
    }
    return received
  }

  #run(index: number, call: SessionCall, lost: bigint[]): Uint8Array {
    if (call === undefined) return this.#rejection(sessionErrors.invalidCall)
    if (call.kind === 'range' || (call.kind === 'txn' && onlyReads(call.request)))
      return this.#rejection(sessionErrors.numberedRead)
    const outcome = this.store.execute(call)
    if (!outcome.ok) return this.#rejection(etcdErrors[outcome.error])
    if (call.kind === 'leaseGrant') {
      const session = { grantedIndex: index, answers: [], acknowledged: 0 }
      this.sessions.set(call.request.ID, session)
    } else if (call.kind === 'leaseRevoke') {
      this.sessions.delete(call.request.ID)
      lost.push(call.request.ID)
    }
    const { header, ...response } = outcome.response
    return encodeBytes(PipelineAnswer, { revision: header!.revision, [call.kind]: response })
  }

  #rejection({ code, text }: { code: number; text: string }): Uint8Array {
    const error = { status: code, text }
    return encodeBytes(PipelineAnswer, { revision: this.store.revision, error })
  }
}

function onlyReads({ success, failure }: TxnRequest): boolean {
  const writes = ({ requestRange }: (typeof success)[number]) => requestRange === undefined
  return !success.some(writes) && !failure.some(writes)
}
