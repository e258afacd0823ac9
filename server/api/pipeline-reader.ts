/** Runs the reads of a pipeline stream: small ones at once, large ones in slices. */

import { toRpcError } from '../../client/host/calls/failure.js'
import type { CallContext } from '../../client/host/calls/service.js'
import { encodeBytes } from '../../client/wire/codec.js'
import { countBytes } from '../../client/wire/encoded-message.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { PipelineAnswer, type PipelineCall } from '../../client/wire/generated/pipeline.js'
import type { RangeRequest, TxnRequest } from '../../client/wire/generated/rpc.js'
import { RpcError } from '../../client/wire/status.js'
import { DatabaseDamaged } from '../host/database/database-damaged.js'
import type { Member } from '../member/member.js'
import type { RangePart } from '../member/pipeline/pipeline-call-queue.js'
import type { SlicedAnswer } from '../member/pipeline/server-pipeline-stream.js'
import { countRangeKeys, type EncodedRange, encodeRange } from '../mvcc/large-range.js'
import { storeAt } from '../mvcc/store-at.js'
import type { StoreView } from '../mvcc/store-view.js'
import { type Caller, findRejection, renewCaller } from '../state/auth/authorize.js'
import { callEffects } from '../state/auth/effects.js'
import { readTxn } from '../state/kv/txn.js'
import { encodeReadAnswer, encodeRefusal } from '../state/pipeline/pipeline-answer.js'
import { readRange } from './kv.js'
import { isSmallTxn, readLargeTxn, toRangePieces, toTxnPieces } from './large-reads.js'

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
      const answer = this.#refuse(revision, error)
      return this.#waitIfStopping(error)?.then(() => ({ answer })) ?? answer
    }
  }

  #readRange(request: RangeRequest, revision: number): ReadResult {
    const { machine, monitor } = this.#member
    const { store } = machine
    monitor.store.ranges++
    if (store.fitsInSlice(countRangeKeys(store, request, revision))) {
      const range = readRange(storeAt(store, revision), request)
      return encodeBytes(PipelineAnswer, { revision, range })
    }
    if (request.revision > revision) throw etcdErrors.futureRev.error()
    const viewRevision = request.revision > 0 ? request.revision : revision
    return this.#readInSlices(revision, viewRevision, async (view) => {
      const { rangeParts, ranges } = this.#splitOffParts([await encodeRange(view, request)])
      return { rangeParts, answer: encodeReadAnswer(revision, 'range', toRangePieces(ranges[0]!)) }
    })
  }

  #readTxn(request: TxnRequest, revision: number): ReadResult {
    const member = this.#member
    const { store } = member.machine
    if (isSmallTxn(store, request, revision)) {
      const { header: _, ...txn } = readTxn(storeAt(store, revision), request)
      member.monitor.store.countTxn(txn)
      return encodeBytes(PipelineAnswer, { revision, txn })
    }
    return this.#readInSlices(revision, revision, async (view) => {
      const result = await readLargeTxn(member, view, request, () => this.#context.signal)
      const { rangeParts, ranges } = this.#splitOffParts(result.ranges)
      const answer = encodeReadAnswer(revision, 'txn', toTxnPieces({ ...result, ranges }))
      return { rangeParts, answer }
    })
  }

  /** Moves the keys of ranges to parts, if they exceed one message and the client accepts parts. */
  #splitOffParts(ranges: readonly EncodedRange[]): {
    rangeParts: RangePart[]
    ranges: readonly EncodedRange[]
  } {
    const bytes = ranges.reduce((sum, { pieces }) => sum + countBytes(pieces), 0)
    if (!this.#acceptsRangeParts || bytes <= this.#member.pipelines.responseBytes)
      return { rangeParts: [], ranges }
    return {
      rangeParts: ranges.flatMap(({ pieces }, rangeIndex) =>
        pieces.map((rangePart) => ({ rangeIndex, rangePart })),
      ),
      ranges: ranges.map((range) => ({ ...range, pieces: [] })),
    }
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
      .catch(async (error: unknown) => {
        await this.#waitIfStopping(error)
        return { answer: this.#refuse(revision, error) }
      })
      .finally(() => view.close())
  }

  /** After damage, the member stops and ends the stream, so that the client asks another member. */
  #waitIfStopping(error: unknown): Promise<void> | undefined {
    return error instanceof DatabaseDamaged ? this.#member.nextTurn() : undefined
  }

  #refuse(revision: number, error: unknown): Uint8Array {
    if (!(error instanceof RpcError)) this.#member.log.error('pipeline read failed', { error })
    return encodeRefusal(revision, toRpcError(error))
  }
}
