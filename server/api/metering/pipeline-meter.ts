/** Counts the calls in a pipeline as calls of the equivalent unary methods. */

import type { PipelineCall } from '../../../client/wire/generated/pipeline.js'
import { KV, Lease } from '../../../client/wire/methods.js'
import { Status } from '../../../client/wire/status.js'
import type { Member } from '../../member/member.js'
import type { Monitor } from '../../member/monitoring/monitor.js'
import { decodeCall } from '../../state/pipeline/apply-pipeline.js'
import { readAnswerStatus } from '../../state/pipeline/pipeline-answer.js'
import { RequestMeter } from './request-meter.js'

/** The calls of one message. */
interface Batch {
  readonly startedAtMs: number
  readonly calls: readonly Uint8Array[]
  /** The meter of each call; undefined for a call that this version does not know. */
  readonly meters: (RequestMeter | undefined)[]
  /** Number of calls that have a response. */
  answered: number
  next: Batch | undefined
}

/** Creates the meters that the pipelines of a member share. */
export function createCallMeters(member: Member) {
  return {
    range: new RequestMeter(member, KV.range),
    readOnlyTxn: new RequestMeter(member, KV.txn, 'ReadonlyTxn'),
    put: new RequestMeter(member, KV.put),
    txn: new RequestMeter(member, KV.txn),
    deleteRange: new RequestMeter(member, KV.deleteRange),
    compaction: new RequestMeter(member, KV.compact),
    leaseGrant: new RequestMeter(member, Lease.leaseGrant),
    leaseRevoke: new RequestMeter(member, Lease.leaseRevoke),
  }
}

type CallMeters = ReturnType<typeof createCallMeters>

/**
 * Matches the responses of one pipeline to its calls, by their order. Reads the time once for each
 * message. The pipeline's flow control limits the number of calls that it keeps.
 */
export class PipelineMeter {
  readonly #monitor: Monitor
  readonly #meters: CallMeters
  readonly #remote: string
  #first: Batch | undefined
  #last: Batch | undefined

  /** @param remote address of the client. */
  constructor(monitor: Monitor, meters: CallMeters, remote: string) {
    this.#monitor = monitor
    this.#meters = meters
    this.#remote = remote
  }

  /** Starts a message. {@link onCall} must follow for each of its calls. */
  onMessage(calls: readonly Uint8Array[]): void {
    if (calls.length === 0) return
    const startedAtMs = this.#monitor.now()
    const batch = { startedAtMs, calls, meters: [], answered: 0, next: undefined }
    if (this.#last === undefined) this.#first = batch
    else this.#last.next = batch
    this.#last = batch
  }

  onCall(call: PipelineCall): void {
    const meter = this.#findMeter(call)
    this.#last!.meters.push(meter)
    meter?.start()
    if (this.#isWrite(meter)) this.#monitor.calls.pendingPipelineWrites++
  }

  /** Completes the oldest calls. */
  onAnswers(answers: readonly Uint8Array[]): void {
    const nowMs = this.#monitor.now()
    for (const answer of answers) this.#finishOldest(readAnswerStatus(answer), nowMs)
  }

  /** Completes all remaining calls with the status of the stream. */
  onClose(status: Status): void {
    const { calls, now } = this.#monitor
    const nowMs = now()
    const pending = calls.pendingPipelineWrites
    while (this.#first !== undefined) this.#finishOldest(status, nowMs)
    if (status === Status.UNAVAILABLE)
      calls.failedPipelineWrites += pending - calls.pendingPipelineWrites
  }

  #finishOldest(status: Status, nowMs: number): void {
    const batch = this.#first
    if (batch === undefined) return
    const i = batch.answered++
    if (batch.answered === batch.calls.length) {
      this.#first = batch.next
      if (batch.next === undefined) this.#last = undefined
    }
    const meter = batch.meters[i]
    if (meter === undefined) return
    if (this.#isWrite(meter)) this.#monitor.calls.pendingPipelineWrites--
    const tookMs = nowMs - batch.startedAtMs
    meter.finish(status, tookMs)
    if (tookMs > meter.slowMs) this.#warn(meter, status, tookMs, batch.calls[i]!)
  }

  #warn(meter: RequestMeter, status: Status, tookMs: number, call: Uint8Array): void {
    meter.warn(status, tookMs, this.#remote, () => {
      const { range, put, txn, deleteRange } = decodeCall(call)
      return range ?? put ?? txn ?? deleteRange
    })
  }

  #isWrite(meter: RequestMeter | undefined): boolean {
    return meter !== undefined && meter !== this.#meters.range && meter !== this.#meters.readOnlyTxn
  }

  #findMeter(call: PipelineCall): RequestMeter | undefined {
    const meters = this.#meters
    if (call.put) return meters.put
    if (call.range) return meters.range
    if (call.txn) return call.sequence > 0 ? meters.txn : meters.readOnlyTxn
    if (call.deleteRange) return meters.deleteRange
    if (call.leaseGrant) return meters.leaseGrant
    if (call.leaseRevoke) return meters.leaseRevoke
    return call.compaction && meters.compaction
  }
}
