/** Runs the reads of a pipeline stream: small ones at once, large ones in slices. */

import { toRpcError } from '../../client/host/failure.js'
import type { CallContext } from '../../client/host/service.js'
import { encodeBytes, type Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { PipelineAnswer, type PipelineCall } from '../../client/wire/generated/pipeline.js'
import {
  type RangeRequest,
  RangeResponse,
  type TxnRequest,
  type TxnResponse,
} from '../../client/wire/generated/rpc.js'
import { RpcError } from '../../client/wire/status.js'
import type { Member } from '../member/member.js'
import type { SlicedAnswer } from '../member/server-pipeline-stream.js'
import { encodeRange, isSmallRange } from '../mvcc/large-range.js'
import { runInTurns } from '../mvcc/steps.js'
import { storeAt } from '../mvcc/store-at.js'
import type { StoreView } from '../mvcc/store-view.js'
import { type Caller, findRejection, renewCaller } from '../state/authorize.js'
import { callEffects } from '../state/effects.js'
import { encodeRangeAnswer, encodeRefusal } from '../state/pipeline-answer.js'
import { readTxnSteps } from '../state/txn.js'
import { readRange } from './kv.js'

type ReadResult = Uint8Array | Promise<SlicedAnswer>

/** Reads for the user of one stream. */
export class PipelineReader {
  readonly #member: Member
  readonly #caller: Caller
  readonly #acceptsRangeParts: boolean
  readonly #context: CallContext

  /** @param context its signal ends the reads that run in slices. */
  constructor(member: Member, caller: Caller, acceptsRangeParts: boolean, context: CallContext) {
    this.#member = member
    this.#caller = caller
    this.#acceptsRangeParts = acceptsRangeParts
    this.#context = context
  }

  /**
   * Runs a read. Errors become answers, because it may run while a log entry is being applied.
   *
   * @param revision revision to read at. Default: the current one.
   */
  read(call: PipelineCall, revision = this.#member.machine.store.revision): ReadResult {
    const { machine } = this.#member
    const { auth, store } = machine
    const rejection = auth.isEnabled
      ? findRejection(machine, renewCaller(auth, this.#caller), callEffects(call))
      : undefined
    if (rejection !== undefined) return encodeRefusal(store.revision, rejection.error())
    if (revision < store.compactRevision)
      return encodeRefusal(revision, etcdErrors.requestTooManyRequests.error())
    try {
      const { range, txn } = call
      return range === undefined ? this.#readTxn(txn!, revision) : this.#readRange(range, revision)
    } catch (error) {
      return this.#refuse(revision, error)
    }
  }

  #readRange(request: RangeRequest, revision: number): ReadResult {
    const { machine, monitor, pipelines } = this.#member
    const { store } = machine
    monitor.store.ranges++
    const isCurrent = revision === store.revision
    if (isCurrent ? isSmallRange(store, request) : request.rangeEnd.length === 0) {
      const range = readRange(isCurrent ? store : storeAt(store, revision), request)
      return encodeBytes(PipelineAnswer, { revision, range })
    }
    if (request.revision > revision) throw etcdErrors.futureRev.error()
    const viewRevision = request.revision > 0 ? request.revision : revision
    return this.#readInSlices(revision, viewRevision, async (view) => {
      const { pieces, ...totals } = await encodeRange(view, request)
      const end = encodeBytes(RangeResponse, totals)
      const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0)
      if (this.#acceptsRangeParts && bytes > pipelines.responseBytes)
        return { rangeParts: pieces, answer: encodeRangeAnswer(revision, [end]) }
      return { answer: encodeRangeAnswer(revision, [...pieces, end]) }
    })
  }

  #readTxn(request: TxnRequest, revision: number): ReadResult {
    const { store } = this.#member.machine
    const steps = readTxnSteps(storeAt(store, revision), request, store.sliceRecords)
    const { done, value } = steps.next()
    if (done) return this.#answerTxn(revision, value)
    return this.#readInSlices(revision, revision, async (view) => {
      await view.pause()
      return { answer: this.#answerTxn(revision, await runInTurns(steps, () => view.pause())) }
    })
  }

  #answerTxn(revision: number, { succeeded, responses }: Init<TxnResponse>): Uint8Array {
    const txn = { succeeded, responses }
    this.#member.monitor.store.countTxn(txn)
    return encodeBytes(PipelineAnswer, { revision, txn })
  }

  /**
   * @param revision revision of the answer.
   * @param viewRevision revision of the data.
   */
  #readInSlices(
    revision: number,
    viewRevision: number,
    read: (view: StoreView) => Promise<SlicedAnswer>,
  ): Promise<SlicedAnswer> {
    const view = this.#member.machine.store.view(viewRevision, () => this.#context.signal)
    return read(view)
      .catch((error: unknown) => ({ answer: this.#refuse(revision, error) }))
      .finally(() => view.close())
  }

  #refuse(revision: number, error: unknown): Uint8Array {
    if (!(error instanceof RpcError)) this.#member.log.error('pipeline read failed', { error })
    return encodeRefusal(revision, toRpcError(error))
  }
}
