/** Counts the calls of clients. */

import type { Method } from '../../client/wire/method.js'
import { Status } from '../../client/wire/status.js'
import { DURATION_BOUNDS, Histogram } from './histogram.js'

/** Prometheus' default bounds in seconds, which etcd uses for gRPC methods. */
const HANDLING_BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/** The calls of one gRPC method. */
export class MethodStats {
  started = 0
  messagesReceived = 0
  messagesSent = 0
  /** Completed calls, indexed by status. */
  readonly handled = Object.values(Status).map(() => 0)
  readonly durations = new Histogram(HANDLING_BOUNDS)

  constructor(readonly method: Pick<Method<unknown, unknown>, 'path' | 'kind'>) {}

  /** Counts a completed call. */
  finish(status: Status, seconds: number): void {
    this.handled[status]!++
    this.durations.observe(seconds)
  }
}

/** The durations of one type of request, in seconds. */
export class RequestDurations {
  readonly succeeded = new Histogram(DURATION_BOUNDS)
  readonly failed = new Histogram(DURATION_BOUNDS)
}

/** The calls that one member has received. */
export class CallStats {
  /** By the path of the method. */
  readonly methods = new Map<string, MethodStats>()
  /** By etcd's name for the type of request. */
  readonly requests = new Map<string, RequestDurations>()
  /** Encoded size of the messages, without framing. */
  receivedBytes = 0
  sentBytes = 0
  /** Writes in pipelines that have no response yet. */
  pendingPipelineWrites = 0
  /** Writes that had no response when the member failed their pipeline. */
  failedPipelineWrites = 0

  /** Returns the counts of a method, and creates them on first use. */
  forMethod(method: MethodStats['method']): MethodStats {
    if (!this.methods.has(method.path)) this.methods.set(method.path, new MethodStats(method))
    return this.methods.get(method.path)!
  }

  /** Returns the durations of a type of request, and creates them on first use. */
  forRequestType(type: string): RequestDurations {
    if (!this.requests.has(type)) this.requests.set(type, new RequestDurations())
    return this.requests.get(type)!
  }
}
