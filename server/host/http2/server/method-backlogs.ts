/**
 * The response backlogs of one connection. Each method has its own, so that large ranges do not
 * delay writes, lease calls, or the status call with which clients check that a member is alive.
 */

import type { AbuseMeter } from './abuse-meter.js'
import type { RequestHeaders } from './request-headers.js'
import { ResponseBacklog } from './response-backlog.js'

/** Creates the backlog of a method when one of its responses has to wait for the first time. */
export class MethodBacklogs {
  readonly #meter: AbuseMeter
  /** Keyed by the method's route. */
  readonly #backlogs = new Map<unknown, ResponseBacklog>()

  constructor(meter: AbuseMeter) {
    this.#meter = meter
  }

  /** Whether so many calls are delayed that further requests should be read slowly. */
  get hasLongQueue(): boolean {
    for (const backlog of this.#backlogs.values()) if (backlog.hasLongQueue) return true
    return false
  }

  /** Total size in bytes of the unary responses that have not been sent completely. */
  get responseBytes(): number {
    return [...this.#backlogs.values()].reduce((sum, backlog) => sum + backlog.responseBytes, 0)
  }

  /** Returns the backlog of a call's method, if it has one. */
  find({ route }: RequestHeaders): ResponseBacklog | undefined {
    return this.#backlogs.size === 0 ? undefined : this.#backlogs.get(route)
  }

  /** Returns the backlog of a call's method, and creates it if necessary. */
  open(headers: RequestHeaders): ResponseBacklog {
    return this.#backlogs.getOrInsertComputed(headers.route, () => new ResponseBacklog(this.#meter))
  }
}
