/** Calls the client's lease methods and records the responses for the lease checker. */

import { ConclaveError, type KeepAlive } from '../../../client/index.js'
import { LeaseTimeToLiveRequest } from '../../../client/wire/generated/rpc.js'
import { Lease } from '../../../client/wire/methods.js'
import type { LeaseAnswer, LeaseRecord } from '../../checkers/lease-record.js'
import type { Moment } from '../../checkers/lock-record.js'
import type { Answer } from '../../checkers/operation.js'
import type { Worker } from './worker.js'

/** A record that is still being written. */
type Pending = { -readonly [Field in keyof LeaseRecord]: LeaseRecord[Field] }

/** Maximum relative error of a client's clock while a response is in flight. */
const CLOCK_ERROR = 0.1

/** Makes and records the lease calls of one process. */
export class LeaseRecorder {
  readonly #worker: Worker

  constructor(worker: Worker) {
    this.#worker = worker
  }

  /** Grants a lease with an explicit id, so that the id is known even if the outcome is not. */
  grant(ID: bigint, TTL: number): Promise<LeaseAnswer> {
    return this.#recordCall('grant', ID, async (record) => {
      const operation = await this.#worker.perform({ kind: 'leaseGrant', request: { ID, TTL } })
      record.operation = operation.id
      return toLeaseAnswer(operation.answer)
    })
  }

  revoke(ID: bigint): Promise<LeaseAnswer> {
    return this.#recordCall('revoke', ID, async (record) => {
      const operation = await this.#worker.perform({ kind: 'leaseRevoke', request: { ID } })
      record.operation = operation.id
      return toLeaseAnswer(operation.answer)
    })
  }

  /** Renews a lease once. */
  keepAliveOnce(ID: bigint): Promise<LeaseAnswer> {
    const { client, timeoutMs } = this.#worker
    return this.#recordCall('keepAlive', ID, async () => {
      const ttlSeconds = await client.lease.keepAliveOnce(ID, { timeoutMs })
      return { kind: 'ok', ttlSeconds }
    })
  }

  /** Reads the remaining TTL and, optionally, the keys. */
  timeToLive(ID: bigint, keys: boolean): Promise<LeaseAnswer> {
    const { client, timeoutMs } = this.#worker
    return this.#recordCall('timeToLive', ID, async () => {
      const request = LeaseTimeToLiveRequest.create({ ID, keys })
      const options = { timeoutMs, intent: 'read' as const }
      const response = await client.rpc(Lease.leaseTimeToLive, request, options)
      if (response.TTL < 0) return { kind: 'gone' }
      return {
        kind: 'ok',
        ttlSeconds: response.TTL,
        grantedTtlSeconds: response.grantedTTL,
        ...(keys && { keys: response.keys }),
        revision: response.header!.revision,
        memberId: response.header!.memberId,
      }
    })
  }

  /**
   * Renews a lease until it is closed or lost, and records each renewal.
   *
   * @param onLost called when the lease is no longer renewed.
   */
  keepAlive(ID: bigint, onLost: () => void): KeepAlive {
    const { client, recorder } = this.#worker
    let began = recorder.nextMoment()
    return client.lease.keepAlive(ID, {
      onRenewed: (sentAtMs, ttlSeconds) => {
        const ended = recorder.nextMoment()
        const elapsedMs = (client.clock.now() - sentAtMs) * (1 + CLOCK_ERROR)
        const sent = { at: began.at, ms: Math.max(began.ms, ended.ms - elapsedMs) }
        this.#recordKeepAlive(ID, sent, ended, { kind: 'ok', ttlSeconds })
        began = ended
      },
      onLost: (error) => {
        this.#recordKeepAlive(ID, began, recorder.nextMoment(), toFailedAnswer(error))
        onLost()
      },
    })
  }

  #recordKeepAlive(leaseId: bigint, began: Moment, ended: Moment, answer: LeaseAnswer): void {
    const record = this.#createRecord('keepAlive', leaseId, began)
    this.#worker.material.leases.push(record)
    finish(record, ended, answer)
  }

  async #recordCall(
    kind: LeaseRecord['kind'],
    leaseId: bigint,
    call: (record: Pending) => Promise<LeaseAnswer>,
  ): Promise<LeaseAnswer> {
    const { recorder, material } = this.#worker
    const record = this.#createRecord(kind, leaseId, recorder.nextMoment())
    material.leases.push(record)
    const answer = await call(record).catch(toFailedAnswer)
    finish(record, recorder.nextMoment(), answer)
    return answer
  }

  #createRecord(kind: LeaseRecord['kind'], leaseId: bigint, began: Moment): Pending {
    return {
      process: this.#worker.process,
      leaseId,
      kind,
      began: began.at,
      beganMs: began.ms,
      ended: Number.POSITIVE_INFINITY,
      endedMs: undefined,
      answer: undefined,
    }
  }
}

function finish(record: Pending, ended: Moment, answer: LeaseAnswer): void {
  if (answer.kind !== 'unknown') record.ended = ended.at
  record.endedMs = ended.ms
  record.answer = answer
}

function toLeaseAnswer(answer: Answer): LeaseAnswer {
  if (answer.kind === 'rejected' && answer.error === 'leaseNotFound') return { kind: 'gone' }
  if (answer.kind !== 'ok') return answer
  const { header } = answer.response
  const ttlSeconds = 'TTL' in answer.response ? answer.response.TTL : 0
  return { kind: 'ok', ttlSeconds, revision: header!.revision, memberId: header!.memberId }
}

/** Converts an error to an outcome. A renewal that got no response may have been applied. */
function toFailedAnswer(error: unknown): LeaseAnswer {
  if (!(error instanceof ConclaveError)) throw error
  if (error.code === 'lease-not-found') return { kind: 'gone' }
  return { kind: 'unknown', reason: error.code }
}
