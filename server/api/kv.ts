/** The KV service. */

import type { CallContext, ServiceTable } from '../../client/host/calls/service.js'
import type { Clock } from '../../client/host/clock.js'
import { type Codec, encodeLarge, type Init } from '../../client/wire/codec.js'
import { EncodedMessage } from '../../client/wire/encoded-message.js'
import { answerTooLarge } from '../../client/wire/etcd-errors.js'
import type {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from '../../client/wire/generated/rpc.js'
import { KV } from '../../client/wire/methods.js'
import { isReadOnly } from '../../client/wire/txn-shape.js'
import type { Member } from '../member/member.js'
import { countRangeKeys, encodeRange } from '../mvcc/large-range.js'
import { executeRange, type RangeSource } from '../mvcc/range-query.js'
import { toWire } from '../mvcc/store.js'
import type { StoreView } from '../mvcc/store-view.js'
import { type AnyResponse, isLargeResponse } from '../state/kv/response-budget.js'
import { isSerializable, readTxn } from '../state/kv/txn.js'
import { createCheckedStreamRoute, createCheckedUnaryRoute } from './checked-routes.js'
import { isSmallTxn, readLargeTxn, toRangePieces, toTxnPieces } from './large-reads.js'
import { proposeCommand } from './propose-command.js'
import { serveRangeStream } from './range-stream.js'
import { ReadPacer } from './read-pacer.js'
import { validateRequest } from './validate-request.js'

/** Creates the routes for the KV service. */
export function createKvService(member: Member, clock: Clock): ServiceTable {
  const pacer = new ReadPacer(clock)
  return [
    createCheckedUnaryRoute(member, KV.range, (request, context) =>
      range(member, pacer, request, context),
    ),
    createCheckedStreamRoute(member, clock, KV.rangeStream, (stream, context) =>
      serveRangeStream(member, clock, stream, context),
    ),
    createCheckedUnaryRoute(member, KV.put, (request, context) => put(member, request, context)),
    createCheckedUnaryRoute(member, KV.deleteRange, async (request, context) => {
      validateRequest.deleteRange(member, request)
      return toResponse(
        KV.deleteRange.response,
        await proposeCommand<DeleteRangeResponse>(member, { deleteRange: request }, context),
      )
    }),
    createCheckedUnaryRoute(member, KV.txn, (request, context) => txn(member, request, context)),
    createCheckedUnaryRoute(member, KV.compact, (request, context) =>
      compact(member, request, context),
    ),
  ]
}

async function range(
  member: Member,
  pacer: ReadPacer,
  request: RangeRequest,
  context: CallContext,
): Promise<Init<RangeResponse>> {
  validateRequest.range(member, request)
  if (!request.serializable) await member.readBarrier()
  for (let pause = pacer.findPause(context); pause; pause = pacer.findPause(context)) await pause
  member.assertReadable()
  const { store } = member.machine
  const { now, store: stats } = member.monitor
  stats.ranges++
  const header = member.header()
  const startedAtMs = now()
  let durations = stats.rangeDurations.succeeded
  let view: StoreView | undefined
  try {
    if (store.fitsInSlice(countRangeKeys(store, request, store.revision))) {
      const response = readRange(store, request)
      pacer.record(response.kvs!.reduce((sum, { value }) => sum + value!.length, 0))
      return { header, ...response }
    }
    view = store.view(request.revision, () => context.signal)
    return EncodedMessage.of(toRangePieces(await encodeRange(view, request), header))
  } catch (error) {
    durations = stats.rangeDurations.failed
    throw error
  } finally {
    view?.close()
    durations.observe((now() - startedAtMs) / 1000)
  }
}

/** Reads a range. The response has no header. @throws compacted, futureRev */
export function readRange(store: RangeSource, request: RangeRequest): Init<RangeResponse> {
  const { kvs, more, count } = executeRange(store, request)
  return { kvs: kvs.map(toWire), more, count }
}

function put(
  member: Member,
  request: PutRequest,
  context: CallContext,
): Promise<Init<PutResponse>> {
  validateRequest.put(member, request)
  return proposeCommand(member, { put: request }, context)
}

/** Runs a transaction. A read-only transaction needs no log entry. */
function txn(
  member: Member,
  request: TxnRequest,
  context: CallContext,
): Promise<Init<TxnResponse>> {
  validateRequest.txn(member, request)
  if (isReadOnly(request)) return readOnlyTxn(member, request, context)
  return proposeCommand<TxnResponse>(member, { txn: request }, context).then(toTxnResponse)
}

function toTxnResponse(response: Init<TxnResponse>): Init<TxnResponse> {
  return toResponse(KV.txn.response, response)
}

async function readOnlyTxn(
  member: Member,
  request: TxnRequest,
  context: CallContext,
): Promise<Init<TxnResponse>> {
  if (!isSerializable(request)) await member.readBarrier()
  member.assertReadable()
  const { store } = member.machine
  if (isSmallTxn(store, request, store.revision)) {
    const response = readTxn(store, request)
    member.monitor.store.countTxn(response)
    return { ...response, header: member.header(store.revision) }
  }
  const view = store.view(0, () => context.signal)
  try {
    const result = await readLargeTxn(member, view, request, () => context.signal)
    return EncodedMessage.of(toTxnPieces(result, member.header(view.revision)))
  } finally {
    view.close()
  }
}

/** Encodes the response to a write if it is large. @throws answerTooLarge */
function toResponse<T>(codec: Codec<T>, response: Init<T> & AnyResponse): Init<T> {
  if (response.isIncomplete) throw answerTooLarge.error()
  return isLargeResponse(response) ? EncodedMessage.of([encodeLarge(codec, response)]) : response
}

/** Compacts the history. With `physical`, resolves only once the database has been cleaned up. */
async function compact(
  member: Member,
  request: CompactionRequest,
  context: CallContext,
): Promise<Init<CompactionResponse>> {
  const command = { compaction: request }
  const response = await proposeCommand<CompactionResponse>(member, command, context)
  if (request.physical) {
    await member.machine.store.compactionDone
    await member.commit()
  }
  return response
}
