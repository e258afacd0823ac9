/** The service that a member offers on its peer URLs. It refuses members of other clusters. */

import { toRpcError } from '../../client/host/calls/failure.js'
import {
  type CallContext,
  type ServiceTable,
  streaming,
  unary,
} from '../../client/host/calls/service.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type {
  DescribeResponse,
  PeerAck,
  PeerBatch,
  PeerHashRequest,
  PeerHashResponse,
  SnapshotChunk,
  SnapshotHeader,
  SnapshotReceipt,
} from '../../client/wire/generated/peer.js'
import { MessageType } from '../../client/wire/generated/raft.js'
import type {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
  MemberPromoteRequest,
  MemberPromoteResponse,
} from '../../client/wire/generated/rpc.js'
import { Peer } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { countDecoded } from '../metrics/counting-codec.js'
import type { PeerStats } from '../metrics/peer-stats.js'
import { createClusterMismatchError } from './cluster-mismatch.js'
import { createRemovedError } from './removed.js'

/** Receives one snapshot. */
export interface IncomingSnapshot {
  write(data: Uint8Array): Promise<void>
  /** Makes the data durable and passes the snapshot message to Raft. */
  finish(): Promise<void>
  abort(): Promise<void>
}

/** Handles the requests of peers. */
export interface PeerTarget {
  readonly clusterId: bigint
  readonly memberId: bigint
  step(batch: PeerBatch): void
  /** Returns the traffic counts of a peer; undefined if it is not a member. */
  findStats?(peer: bigint): PeerStats | undefined
  /** Called for the first batch of a stream. Returns a function to call when the stream is closed. */
  recordStream(from: bigint): () => void
  /** Called for a batch from another cluster. `address` is the remote address of the connection. */
  onClusterMismatch(batch: PeerBatch, address: string): void
  /** Whether the removal of member `id` is durable on this member's disk. */
  isRemovalDurable(id: bigint): boolean
  /** @throws {RpcError} if this member cannot accept a snapshot now. */
  receiveSnapshot(header: SnapshotHeader): Promise<IncomingSnapshot>
  /** Renews a lease. @throws {RpcError} `not leader` */
  leaseKeepAlive(request: LeaseKeepAliveRequest): Promise<Init<LeaseKeepAliveResponse>>
  /** @throws {RpcError} `not leader` */
  leaseTimeToLive(request: LeaseTimeToLiveRequest): Promise<Init<LeaseTimeToLiveResponse>>
  /** @throws {RpcError} `not leader` */
  memberPromote(request: MemberPromoteRequest): Promise<Init<MemberPromoteResponse>>
  /** Returns the members of the cluster. @throws {RpcError} if the state is not readable. */
  describe(): Init<DescribeResponse>
  /** Hashes the history for a corruption check. @throws {RpcError} if it cannot be compared. */
  hash(request: PeerHashRequest): Promise<Init<PeerHashResponse>>
  /** Waits for the end of this member's lifeline of a pair. Returns whether it was hung up. */
  awaitHangUp(pair: bigint): Promise<boolean>
}

/** Creates the handlers of the Peer service. */
export function createPeerService(target: PeerTarget): ServiceTable {
  const batchCodec = countDecoded(Peer.exchange.request, (bytes, { from, messages }) => {
    const stats = target.findStats?.(from)
    if (stats === undefined) return
    stats.receivedBytes += bytes
    for (const { type } of messages) if (type === MessageType.APPEND) stats.receivedAppends++
  })
  return [
    streaming({ ...Peer.exchange, request: batchCodec }, (stream, { peer }) =>
      exchange(target, stream, peer),
    ),
    streaming(Peer.sendSnapshot, (stream) => receiveSnapshotStream(target, stream)),
    unary(Peer.leaseKeepAlive, (request: LeaseKeepAliveRequest, _context: CallContext) =>
      target.leaseKeepAlive(request),
    ),
    unary(Peer.leaseTimeToLive, (request: LeaseTimeToLiveRequest) =>
      target.leaseTimeToLive(request),
    ),
    unary(Peer.memberPromote, (request: MemberPromoteRequest) => target.memberPromote(request)),
    unary(Peer.describe, () => target.describe()),
    unary(Peer.hash, (request: PeerHashRequest) => target.hash(request)),
    unary(Peer.awaitHangUp, async ({ pair }) => ({ isHungUp: await target.awaitHangUp(pair) })),
  ]
}

function exchange(
  target: PeerTarget,
  stream: MessageStream<PeerBatch, Init<PeerAck>>,
  address: string,
): void {
  let onClose: (() => void) | undefined
  stream.receive({
    message(batch) {
      if (batch.clusterId !== target.clusterId) {
        target.onClusterMismatch(batch, address)
        stream.fail(createClusterMismatchError(target.clusterId))
      } else if (target.isRemovalDurable(batch.from)) stream.fail(createRemovedError())
      else if (batch.messages.some(({ to }) => to !== target.memberId))
        stream.fail(createWrongMemberError())
      else {
        onClose ??= target.recordStream(batch.from)
        target.step(batch)
      }
    },
    end() {
      stream.send({})
      stream.end()
    },
    close: () => onClose?.(),
  })
}

/** Receives a snapshot. The stream is paused while a chunk is written. */
function receiveSnapshotStream(
  target: PeerTarget,
  stream: MessageStream<SnapshotChunk, Init<SnapshotReceipt>>,
): void {
  let incoming: IncomingSnapshot | undefined
  let isOver = false
  let lastStep: Promise<void> = Promise.resolve()

  const enqueue = (step: () => Promise<void>): void => {
    stream.pause()
    lastStep = lastStep.then(async () => {
      if (isOver) return
      try {
        await step()
        stream.resume()
      } catch (error) {
        isOver = true
        await incoming?.abort()
        stream.fail(toRpcError(error))
      }
    })
  }

  stream.receive({
    message: (chunk) => enqueue(() => receiveChunk(chunk)),
    end: () =>
      enqueue(async () => {
        if (incoming === undefined) throw createMalformedStreamError('it has no header')
        await incoming.finish()
        isOver = true
        stream.send({})
        stream.end()
      }),
    close() {
      lastStep = lastStep.then(async () => {
        if (isOver) return
        isOver = true
        await incoming?.abort()
      })
    },
  })

  async function receiveChunk(chunk: SnapshotChunk): Promise<void> {
    if (chunk.header !== undefined) {
      if (incoming !== undefined) throw createMalformedStreamError('it has two headers')
      if (chunk.header.clusterId !== target.clusterId) throw etcdErrors.clusterIDMismatch.error()
      incoming = await target.receiveSnapshot(chunk.header)
    } else if (chunk.data !== undefined) {
      if (incoming === undefined) throw createMalformedStreamError('it starts without a header')
      await incoming.write(chunk.data)
    }
  }
}

/**
 * Creates the error for a message to another member, which previously used this address. The sender
 * then tries that member's next URL.
 */
function createWrongMemberError(): RpcError {
  return new RpcError(Status.FAILED_PRECONDITION, 'another member uses this address')
}

function createMalformedStreamError(reason: string): RpcError {
  return new RpcError(Status.INVALID_ARGUMENT, `malformed snapshot stream: ${reason}`)
}
