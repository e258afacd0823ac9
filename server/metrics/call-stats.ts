/** Counts the calls of clients. */

import type { Method } from '../../client/wire/method.js'
import { Maintenance } from '../../client/wire/methods.js'
import { Status } from '../../client/wire/status.js'
import { DURATION_BOUNDS, doublingBounds, Histogram, OutcomeDurations } from './histogram.js'

/** Prometheus' default bounds in seconds, which etcd uses for gRPC methods. */
const HANDLING_BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/** Bounds in seconds for the methods that have a histogram of their own in etcd. */
const MAINTENANCE_BOUNDS = new Map([
  [Maintenance.defragment.path, doublingBounds(0.1, 13)],
  [Maintenance.snapshot.path, doublingBounds(0.01, 17)],
  [Maintenance.hash.path, doublingBounds(0.01, 15)],
  [Maintenance.hashKV.path, doublingBounds(0.01, 15)],
])

/** Upper bound on the counted API versions. Clients choose them, so others count as `unknown`. */
const API_VERSIONS_MAX = 32

/** The calls of one gRPC method. */
export class MethodStats {
  started = 0
  messagesReceived = 0
  messagesSent = 0
  /** Completed calls, indexed by status. */
  readonly handled = Object.values(Status).map(() => 0)
  readonly durations = new Histogram(HANDLING_BOUNDS)
  /** Durations of successful calls, for Defragment, Snapshot, Hash and HashKV. */
  readonly maintenanceDurations: Histogram | undefined

  constructor(readonly method: Pick<Method<unknown, unknown>, 'path' | 'kind'>) {
    const bounds = MAINTENANCE_BOUNDS.get(method.path)
    this.maintenanceDurations = bounds && new Histogram(bounds)
  }

  /** Counts a completed call. */
  finish(status: Status, seconds: number): void {
    this.handled[status]!++
    this.durations.observe(seconds)
    if (status === Status.OK) this.maintenanceDurations?.observe(seconds)
  }
}

/** The calls that one member has received. */
export class CallStats {
  /** By the path of the method. */
  readonly methods = new Map<string, MethodStats>()
  /** By etcd's name for the type of request. */
  readonly requests = new Map<string, OutcomeDurations>()
  /** Started calls, by the client's API version. */
  readonly apiVersions = new Map([['unknown', { unary: 0, stream: 0 }]])
  /** Encoded size of the messages, without framing. */
  receivedBytes = 0
  sentBytes = 0
  /** Writes in pipelines that have no response yet. */
  pendingPipelineWrites = 0
  /** Writes that had no response when the member failed their pipeline. */
  failedPipelineWrites = 0

  /** Counts a call. @param version the metadata `client-api-version`. */
  countApiVersion(type: 'unary' | 'stream', version = 'unknown'): void {
    const { apiVersions } = this
    const known = apiVersions.get(version)
    if (known !== undefined) known[type]++
    else if (apiVersions.size < API_VERSIONS_MAX && /^[\w.-]{1,32}$/.test(version))
      apiVersions.set(version, { unary: 0, stream: 0, [type]: 1 })
    else this.countApiVersion(type)
  }

  /** Returns the counts of a method, and creates them on first use. */
  forMethod(method: MethodStats['method']): MethodStats {
    if (!this.methods.has(method.path)) this.methods.set(method.path, new MethodStats(method))
    return this.methods.get(method.path)!
  }

  /** Returns the durations of a type of request, and creates them on first use. */
  forRequestType(type: string): OutcomeDurations {
    if (!this.requests.has(type)) this.requests.set(type, new OutcomeDurations(DURATION_BOUNDS))
    return this.requests.get(type)!
  }
}
