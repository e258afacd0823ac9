/**
 * Fake members with a pipeline, whose responses a test controls. They run in the same process as
 * the client, in virtual time.
 *
 * They share one replicated state: leases, sessions, and the applied writes in order. The test
 * decides how a member handles its streams: whether it responds to calls, applies them without
 * responding, ignores them, or rejects them.
 */

import { type ServiceTable, streaming, unary } from '../../../client/host/calls/service.js'
import type { ConnectOptions } from '../../../client/options/connect-options.js'
import { encodeBytes, type Init } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import {
  PipelineAnswer,
  PipelineCall,
  type PipelineRequest,
  type PipelineResponse,
} from '../../../client/wire/generated/pipeline.js'
import type { StatusResponse } from '../../../client/wire/generated/rpc.js'
import { KV, Lease, Maintenance, Pipeline } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { SeededRandom } from '../random.js'
import { MemberStream } from './fake-members.js'
import { createClient } from './named-members.js'

type Stream = MemberStream<PipelineRequest, PipelineResponse>

/** A session as the cluster stores it. */
export interface FakeSession {
  applied: number
  acknowledged: number
  readonly answers: Map<number, Uint8Array>
}

/** The replicated state. */
export class FakeCluster {
  /** The applied writes in order: `put k=v`, `delete k`, `empty`, …. */
  readonly applied: string[] = []
  readonly leases = new Map<bigint, number>()
  readonly sessions = new Map<bigint, FakeSession>()
  /** Returns the error with which a write is rejected, or undefined to apply the write. */
  reject: (call: PipelineCall) => RpcError | undefined = () => undefined

  /** Returns the answer to a call. Writes are applied at most once. */
  answer(call: PipelineCall, sessionId: bigint): Uint8Array {
    if (call.sequence === 0) return encodeBytes(PipelineAnswer, this.#read(call))
    const session = this.sessions.get(sessionId)
    if (session === undefined) throw etcdErrors.leaseNotFound.error()
    if (call.sequence > session.applied) {
      if (call.sequence !== session.applied + 1)
        throw new RpcError(Status.INVALID_ARGUMENT, `a gap before write ${call.sequence}`)
      session.applied++
      session.answers.set(call.sequence, encodeBytes(PipelineAnswer, this.#write(call)))
    }
    const kept = session.answers.get(call.sequence)
    if (kept === undefined)
      throw new RpcError(Status.INVALID_ARGUMENT, 'this answer was already acknowledged')
    return kept
  }

  acknowledge(sessionId: bigint, upTo: number): void {
    const session = this.sessions.get(sessionId)
    if (session === undefined || upTo === 0) return
    session.acknowledged = upTo
    for (const sequence of session.answers.keys())
      if (sequence <= upTo) session.answers.delete(sequence)
  }

  grant(id: bigint, ttlSeconds: number): void {
    if (this.leases.has(id)) throw etcdErrors.leaseExist.error()
    this.leases.set(id, ttlSeconds)
  }

  revoke(id: bigint): void {
    if (!this.leases.delete(id)) throw etcdErrors.leaseNotFound.error()
    this.sessions.delete(id)
  }

  #read(call: PipelineCall): Init<PipelineAnswer> {
    const revision = this.applied.length + 1
    if (call.txn) return { revision, txn: { succeeded: true } }
    return { revision, range: { kvs: [{ key: call.range!.key, version: revision }], count: 1 } }
  }

  #write(call: PipelineCall): Init<PipelineAnswer> {
    const rejection = this.reject(call)
    if (rejection !== undefined)
      return { error: { status: rejection.code, text: rejection.details } }
    this.applied.push(describeCall(call))
    const revision = this.applied.length + 1
    if (call.put) return { revision, put: {} }
    if (call.deleteRange) return { revision, deleteRange: { deleted: 1 } }
    if (call.txn) return { revision, txn: { succeeded: true } }
    if (call.compaction) return { revision, compaction: {} }
    if (call.leaseRevoke) return { revision, leaseRevoke: {} }
    if (call.leaseGrant)
      return { revision, leaseGrant: { ID: call.leaseGrant.ID, TTL: call.leaseGrant.TTL } }
    return { error: { status: Status.UNIMPLEMENTED, text: 'no such call' } }
  }
}

function describeCall(call: PipelineCall): string {
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
  if (call.put) return `put ${text(call.put.key)}=${text(call.put.value)}`
  if (call.deleteRange) return `delete ${text(call.deleteRange.key)}`
  if (call.txn) return `txn of ${call.txn.success.length}`
  if (call.compaction) return `compact ${call.compaction.revision}`
  if (call.leaseGrant) return `grant ${call.leaseGrant.ID}`
  return call.leaseRevoke ? `revoke ${call.leaseRevoke.ID}` : 'empty'
}

/**
 * How a member handles its pipeline. `mute` applies calls without responding; `deaf` does not even
 * apply them.
 */
export type PipelineBehavior = 'answers' | 'mute' | 'deaf' | 'without-pipeline'

/** The member's side of a pipeline stream. */
export interface OpenStream {
  readonly stream: Stream
  readonly session: bigint
  /** Every received call, in order. */
  readonly calls: PipelineCall[]
  /** The number of calls in each message that had any. */
  readonly batches: number[]
  /** Answers that a mute member has not sent. */
  readonly withheld: Uint8Array[]
}

/** A fake member. */
export class PipelineMember {
  isUp = true
  /** Header fields of the messages on a pipeline. By default, the welcome has none. */
  header: Init<PipelineResponse> = {}
  onStatus: () => Init<StatusResponse> | Promise<Init<StatusResponse>> = () => ({})
  behavior: PipelineBehavior = 'answers'
  window = { callsMax: 1_000, bytesMax: 1_000_000 }
  /**
   * Returns the number of the last applied write that the welcome message contains. Default: the
   * real one.
   */
  applied = (applied: number) => applied
  /**
   * Returns the error with which a hello message is rejected, or undefined to accept the message.
   */
  rejectHello: () => RpcError | undefined = () => undefined
  onGrant: () => Promise<void> | void = () => {}
  /** The TTL in the response to a keep-alive, or undefined for no response. */
  keepAliveTtl: (id: bigint) => number | undefined
  readonly streams: OpenStream[] = []
  /** The unary calls that were received, as text. */
  readonly unaryCalls: string[] = []
  readonly #cluster: FakeCluster

  constructor(cluster: FakeCluster) {
    this.#cluster = cluster
    this.keepAliveTtl = (id) => cluster.leases.get(id) ?? 0
  }

  /** The newest stream. */
  get stream(): OpenStream {
    return this.streams[this.streams.length - 1]!
  }

  /** Breaks all streams, like a lost connection. */
  breakStreams(error = new RpcError(Status.UNAVAILABLE, 'the connection broke')): void {
    for (const { stream } of this.streams) stream.fail(error)
  }

  /** Sends the withheld answers on the newest stream. */
  sendWithheld(): void {
    this.behavior = 'answers'
    this.#send(this.stream, this.stream.withheld.splice(0))
  }

  get services(): ServiceTable {
    return this.behavior === 'without-pipeline' ? this.#unaryServices : this.#allServices
  }

  readonly #unaryServices: ServiceTable = [
    unary(KV.put, (request) => {
      this.unaryCalls.push(`put ${Buffer.from(request.key)}`)
      return {}
    }),
    unary(KV.range, () => {
      this.unaryCalls.push('range')
      return {}
    }),
    unary(KV.compact, () => {
      this.unaryCalls.push('compact')
      return {}
    }),
    unary(Maintenance.status, () => {
      this.unaryCalls.push('status')
      return this.onStatus()
    }),
    unary(Lease.leaseGrant, async ({ ID, TTL }) => {
      this.unaryCalls.push(`grant ${ID}`)
      await this.onGrant()
      this.#cluster.grant(ID, TTL)
      return { ID, TTL }
    }),
    unary(Lease.leaseRevoke, ({ ID }) => {
      this.unaryCalls.push(`revoke ${ID}`)
      this.#cluster.revoke(ID)
      return {}
    }),
    streaming(Lease.leaseKeepAlive, (stream) => {
      stream.receive({
        message: ({ ID }) => {
          const TTL = this.keepAliveTtl(ID)
          if (TTL !== undefined) stream.send({ ID, TTL })
        },
        close() {},
      })
    }),
  ]

  readonly #allServices: ServiceTable = [
    ...this.#unaryServices,
    streaming(Pipeline.open, (stream) => {
      const mine: Stream = new MemberStream(stream, (request) => this.#handleRequest(mine, request))
    }),
  ]

  #handleRequest(stream: Stream, request: PipelineRequest): void {
    try {
      if (request.hello !== undefined) this.#handleHello(stream, request.hello.session)
      else this.#handleCalls(this.streams.find((one) => one.stream === stream)!, request)
    } catch (error) {
      stream.fail(error as RpcError)
    }
  }

  #handleHello(stream: Stream, session: bigint): void {
    const rejection = this.rejectHello()
    if (rejection !== undefined) throw rejection
    this.streams.push({ stream, session, calls: [], batches: [], withheld: [] })
    if (this.behavior === 'deaf') return
    const { leases, sessions } = this.#cluster
    if (session !== 0n && !leases.has(session)) throw etcdErrors.leaseNotFound.error()
    if (session !== 0n && !sessions.has(session))
      sessions.set(session, { applied: 0, acknowledged: 0, answers: new Map() })
    const applied = this.applied(sessions.get(session)?.applied ?? 0)
    stream.send({ welcome: { applied, ...this.window }, ...this.header })
  }

  #handleCalls(open: OpenStream, { calls, acknowledged }: PipelineRequest): void {
    if (calls.length > 0) open.batches.push(calls.length)
    const decoded = calls.map((bytes) => PipelineCall.decode(bytes))
    open.calls.push(...decoded)
    if (this.behavior === 'deaf') return
    this.#cluster.acknowledge(open.session, acknowledged)
    const answers = decoded.map((call) => this.#cluster.answer(call, open.session))
    if (this.behavior === 'mute') open.withheld.push(...answers)
    else if (answers.length > 0) this.#send(open, answers)
  }

  #send({ stream }: OpenStream, answers: Uint8Array[]): void {
    stream.send({ answers, clusterId: 7n, memberId: 8n, raftTerm: 9, ...this.header })
  }
}

/** A client and its members `a`, `b`, …; the client uses `a` first. */
export function createFakePipeline(count = 1, options: Partial<ConnectOptions> = {}) {
  const cluster = new FakeCluster()
  const members = Array.from({ length: count }, () => new PipelineMember(cluster))
  const seeded = new SeededRandom(1)
  const random = { next: () => 0, bytes: (length: number) => seeded.bytes(length) }
  const { client, clock } = createClient(members, { random, ...options })
  return { client, clock, cluster, members, first: members[0]! }
}
