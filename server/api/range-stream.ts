/**
 * RangeStream: sends a range of any size in pages, all at the revision of the first page.
 *
 * The number of keys in a page is doubled or halved, so that the size of a page approaches
 * `--max-request-bytes`. Only the last page has the header, `count` and `more`, as in etcd 3.7.
 */

import { toRpcError } from '../../client/host/calls/failure.js'
import type { CallContext } from '../../client/host/calls/service.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import { type Clock, nextTurn } from '../../client/host/clock.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import {
  type RangeRequest,
  type RangeStreamResponse,
  SortOrder,
  SortTarget,
} from '../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { Member } from '../member/member.js'
import { canLimitEarly, RangePages } from '../mvcc/range-query.js'
import { toWire } from '../mvcc/store.js'
import { callEffects } from '../state/auth/effects.js'
import { checkRange } from '../state/kv/check.js'
import { authorizeRead } from './authorize-read.js'

type RangeMessageStream = MessageStream<RangeRequest, Init<RangeStreamResponse>>

/** Serves the first request on the stream, and ignores any others. */
export function serveRangeStream(
  member: Member,
  clock: Clock,
  stream: RangeMessageStream,
  context: CallContext,
): void {
  let onDrain: (() => void) | undefined
  let hasRequest = false
  stream.receive({
    message(request) {
      if (hasRequest) return
      hasRequest = true
      const waitForDrain = () =>
        new Promise<void>((resolve) => {
          onDrain = resolve
        })
      serve(member, clock, request, stream, context, waitForDrain).catch((error: unknown) =>
        stream.fail(toRpcError(error)),
      )
    },
    end() {
      if (!hasRequest)
        stream.fail(new RpcError(Status.INVALID_ARGUMENT, 'the stream ended without a request'))
    },
    drain: () => onDrain?.(),
    close: () => onDrain?.(),
  })
}

async function serve(
  member: Member,
  clock: Clock,
  request: RangeRequest,
  stream: RangeMessageStream,
  context: CallContext,
  waitForDrain: () => Promise<void>,
): Promise<void> {
  checkRange(request)
  assertStreamable(request)
  if (!request.serializable) await member.readBarrier()
  const permit = await authorizeRead(member, context, callEffects({ range: request }))
  member.assertReadable()
  member.monitor.store.ranges++
  const { store } = member.machine
  // Get the revision before the first page, so that a watch from the next one on misses no change.
  const { revision } = store
  const pages = new RangePages(store, request, member.config.maxRequestBytes)
  for (;;) {
    member.assertReadable()
    // A snapshot has replaced the store that the previous pages came from.
    if (member.machine.store !== store) throw etcdErrors.timeout.error()
    member.historyUse.recordRead(revision)
    const page = pages.next()
    const kvs = page.kvs.map(toWire)
    permit.confirm()
    const { last } = page
    const rangeResponse =
      last === undefined ? { kvs } : { header: member.header(revision), kvs, ...last }
    const mayContinue = stream.send({ rangeResponse })
    if (last !== undefined || context.signal.aborted) break
    if (mayContinue) await nextTurn(clock)
    else await waitForDrain()
    if (context.signal.aborted) break
  }
  stream.end()
}

function assertStreamable(request: RangeRequest): void {
  if (canLimitEarly(request)) return
  const feature = hasCustomOrder(request) ? 'custom sort orders' : 'revision filters'
  throw new RpcError(Status.UNIMPLEMENTED, `RangeStream does not support ${feature}`)
}

function hasCustomOrder({ sortOrder, sortTarget }: RangeRequest): boolean {
  if (sortOrder === SortOrder.NONE) return false
  return sortTarget !== SortTarget.KEY || sortOrder === SortOrder.DESCEND
}
