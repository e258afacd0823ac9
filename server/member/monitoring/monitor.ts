/** Counts a member's work in plain numbers, and warns about slow work. */

import type { Log } from '../../../client/host/log.js'
import type { Entry } from '../../../client/wire/generated/raft.js'
import type { LeaseGrantResponse, TxnResponse } from '../../../client/wire/generated/rpc.js'
import { RpcError } from '../../../client/wire/status.js'
import type { MemberConfig } from '../../config/config.js'
import type { Host } from '../../host/host.js'
import type { AuditFile } from '../../host/log/audit-file.js'
import { RepeatedWarning } from '../../host/log/repeated-warning.js'
import { CallStats } from '../../metrics/call-stats.js'
import type { Histogram } from '../../metrics/histogram.js'
import { StoreStats } from '../../metrics/store-stats.js'
import type { RaftStatus } from '../../raft/raft.js'
import type { ApplyResponse } from '../../state/applied.js'
import type { WriteObserver, WriteRequest } from '../../state/write-observer.js'
import { AuditLog } from './audit-log.js'
import { describeFirstKey, nameAppliedOperation, unwrapWrite } from './describe-request.js'

/** The measurements of one member. */
export class Monitor implements WriteObserver {
  /** Monotonic milliseconds; always 0 on a host without meters. */
  readonly now: () => number
  readonly calls = new CallStats()
  readonly store = new StoreStats()
  readonly slowRequestWarning: RepeatedWarning
  /** Undefined without `--audit-log`. */
  readonly audit: AuditLog | undefined
  slowApplies = 0
  lateHeartbeats = 0
  leaderChanges = 0
  /** Learners that were promoted while this member was the leader. */
  promotions = 0
  /** Monotonic time of the last change. */
  leaderSinceMs: number | undefined
  readonly #config: MemberConfig
  readonly #slowApplyWarning: RepeatedWarning
  readonly #lateHeartbeatWarning: RepeatedWarning
  /** The last write in the entry that is being applied. */
  #lastWrite: WriteRequest | undefined
  /** The histogram of each write in that entry. They share its duration, to read the time once. */
  readonly #durations: Histogram[] = []
  #lastTickMs = Number.POSITIVE_INFINITY
  #leader = 0n

  constructor(host: Pick<Host, 'meters'>, config: MemberConfig, log: Log, auditFile?: AuditFile) {
    this.audit = auditFile && new AuditLog(auditFile)
    this.now = host.meters?.now ?? (() => 0)
    this.#config = config
    this.slowRequestWarning = new RepeatedWarning(log, 'request took too long')
    this.#slowApplyWarning = new RepeatedWarning(log, 'apply request took too long')
    this.#lateHeartbeatWarning = new RepeatedWarning(log, 'leader sent a heartbeat late')
  }

  onWrite(
    request: WriteRequest,
    outcome: ApplyResponse | RpcError,
    user: string,
    index: number,
  ): void {
    this.audit?.onWrite(request, outcome, user, index)
    this.#lastWrite = request
    const { store } = this
    const { succeeded, failed } = store.forApplied(nameAppliedOperation(request))
    const isRejected = outcome instanceof RpcError
    this.#durations.push(isRejected ? failed : succeeded)
    if (isRejected) return
    if (request.put) store.countPut(request.put)
    else if (request.txn) store.countTxn(outcome as TxnResponse, request.txn)
    else if (request.deleteRange) store.deletes++
    else if (request.leaseGrant) {
      store.leasesGranted++
      store.leaseTtls.observe((outcome as LeaseGrantResponse).TTL)
    } else if (request.leaseRevoke) {
      store.leasesRevoked++
      if (request.leaseRevoke.leaderTerm) store.leasesExpired++
    }
  }

  /** Times an applied entry, and warns if it was slow. @param startedAtMs a result of {@link now}. */
  onApplied(entry: Entry, startedAtMs: number): void {
    const write = this.#lastWrite
    this.#lastWrite = undefined
    const tookMs = this.now() - startedAtMs
    const seconds = tookMs / 1000 / this.#durations.length
    while (this.#durations.length > 0) this.#durations.pop()!.observe(seconds)
    if (tookMs > this.#config.warningApplyDurationMs) this.#reportSlowApply(entry, write, tookMs)
  }

  /** Counts a new leader. @param leader 0n if there is none. */
  onLeader(leader: bigint): void {
    if (leader !== 0n && leader !== this.#leader) {
      this.leaderChanges++
      this.leaderSinceMs = this.now()
    }
    this.#leader = leader
  }

  /** Counts heartbeats that a leader sends more than two intervals after the previous ones. */
  onTick(raft: Pick<RaftStatus, 'progress'>): void {
    const nowMs = this.now()
    const tookMs = nowMs - this.#lastTickMs
    this.#lastTickMs = nowMs
    const expectedMs = 2 * this.#config.heartbeatIntervalMs
    if (tookMs <= expectedMs || raft.progress.size < 2) return
    this.lateHeartbeats += raft.progress.size - 1
    this.#lateHeartbeatWarning.report({ tookMs: Math.round(tookMs), expectedMs })
  }

  #reportSlowApply({ index, data }: Entry, write: WriteRequest | undefined, tookMs: number): void {
    this.slowApplies++
    const unwrapped = write && unwrapWrite(write)
    this.#slowApplyWarning.report({
      tookMs: Math.round(tookMs),
      expectedMs: this.#config.warningApplyDurationMs,
      index,
      bytes: data.length,
      operation: unwrapped?.operation,
      ...describeFirstKey(unwrapped?.request),
    })
  }
}
