/** Measures requests that get one response: unary calls, and the calls in pipelines. */

import { formatStatus, Status } from '../../../client/wire/status.js'
import type { Member } from '../../member/member.js'
import { describeFirstKey } from '../../member/monitoring/describe-request.js'
import type { MethodStats } from '../../metrics/call-stats.js'
import type { OutcomeDurations } from '../../metrics/histogram.js'
import { getRpc } from '../rpc-table.js'

/** Measures one type of request. */
export class RequestMeter {
  /** A request that takes more milliseconds is slow. */
  readonly slowMs: number
  readonly #member: Member
  readonly #stats: MethodStats
  readonly #type: string | undefined
  #durations: OutcomeDurations | undefined

  /** @param type label in `etcd_server_request_duration_seconds`. Default: that of the method. */
  constructor(member: Member, method: MethodStats['method'], type = findRequestType(method.path)) {
    this.#member = member
    this.#stats = member.monitor.calls.forMethod(method)
    this.#type = type
    this.slowMs = getRpc(method).acquires
      ? Number.POSITIVE_INFINITY
      : member.config.warningUnaryRequestDurationMs
  }

  start(): void {
    this.#stats.started++
    this.#stats.messagesReceived++
  }

  finish(status: Status, tookMs: number): void {
    const seconds = tookMs / 1000
    this.#stats.finish(status, seconds)
    if (status === Status.OK) this.#stats.messagesSent++
    if (this.#type === undefined) return
    this.#durations ??= this.#member.monitor.calls.forRequestType(this.#type)
    if (status === Status.OK) this.#durations.succeeded.observe(seconds)
    else this.#durations.failed.observe(seconds)
  }

  /** Warns about a slow request. @param getRequest called only if the warning is logged. */
  warn(status: Status, tookMs: number, remote: string, getRequest: () => object | undefined): void {
    this.#member.monitor.slowRequestWarning.report(() => ({
      tookMs: Math.round(tookMs),
      expectedMs: this.slowMs,
      method: this.#stats.method.path,
      status: formatStatus(status),
      remote,
      ...describeFirstKey(getRequest()),
    }))
  }
}

/** Returns etcd's name for the requests of a method; undefined if etcd does not measure them. */
function findRequestType(path: string): string | undefined {
  const [, service, name = ''] = path.split('/')
  if (service === 'etcdserverpb.KV') return name === 'Compact' ? 'Compaction' : name
  if (service === 'etcdserverpb.Auth') return name.startsWith('Auth') ? name : `Auth${name}`
  return ['LeaseGrant', 'LeaseRevoke', 'Alarm'].includes(name) ? name : undefined
}
