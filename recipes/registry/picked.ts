/** An instance picked for one request, and what the result of the request says about it. */

import type { Clock } from '../../client/index.js'
import { messageOf, readProperty } from '../../client/internal.js'
import { getSharedCopy } from '../core/cached-values.js'
import { checkInternalCall } from '../core/checks/values.js'
import { BalancerTarget } from './balancer-target.js'
import { hostPort, type Instance } from './instance.js'
import type { ResponseHistory } from './response-history.js'

/** Receives the results of requests to picked instances. */
export interface PickListener {
  readonly clock: Clock
  readonly responses: ResponseHistory
  /** Called when the target may have been ejected or readmitted. */
  onTargetChange(target: BalancerTarget): void
  /** Called when an instance has refused the connection of a call. */
  onRefused(instance: Instance): void
  /** Whether another instance may be ejected, according to the option `shareMax`. */
  canEject(): boolean
}

/** Passed to {@link PickedInstance.done} for a request that its caller has cancelled for any reason. */
export const CANCELLATION = { code: 'cancelled' } as const

/** gRPC's status `CANCELLED`. */
const GRPC_CANCELLED = 1

/**
 * An instance picked for one request. Call {@link done} when the request has finished. Until then,
 * the request counts as pending, unless this object is disposed.
 */
export class PickedInstance implements Disposable {
  readonly instance: Instance
  readonly #target: BalancerTarget
  readonly #listener: PickListener
  readonly #epoch: number
  readonly #startedAtMs: number
  readonly #responseCountAtStart: number
  #hasEnded = false

  /** @internal */
  constructor(target: BalancerTarget, listener: PickListener) {
    checkInternalCall(target instanceof BalancerTarget, 'PickedInstance', 'service.pick()')
    this.instance = getSharedCopy(target.instance)
    this.#target = target
    this.#listener = listener
    this.#startedAtMs = listener.clock.now()
    this.#responseCountAtStart = listener.responses.count
    this.#epoch = target.ejection.recordStart(this.#startedAtMs)
    target.pendingRequests++
    listener.onTargetChange(target)
  }

  /** `host:port` of the instance, with brackets around an IPv6 address. */
  get hostPort(): string {
    return hostPort(this.instance)
  }

  /**
   * Reports that the request has finished. Later calls have no effect.
   *
   * An instance seems to hang if the request waited at least 50 ms and 5 times as long as recent
   * responses took, the instance responded to nothing meanwhile, and other instances keep
   * responding.
   *
   * @param error the failure, if the instance caused it. A status such as 404 is not a failure. An
   *   error that says that the caller cancelled the request counts only if it is a timeout, or if
   *   the instance has been silent for much longer than others take to respond.
   */
  done(error?: unknown): void {
    if (this.#hasEnded) return
    const { clock, responses, canEject } = this.#listener
    const nowMs = clock.now()
    const elapsedMs = nowMs - this.#startedAtMs
    if (
      isCancellation(error) &&
      !responses.recordCancellation(this.#target, elapsedMs, this.#responseCountAtStart)
    )
      this[Symbol.dispose]()
    if (!this.#end()) return
    const { latency, ejection } = this.#target
    const hasFailed = error !== undefined && error !== null
    latency.record(elapsedMs, nowMs, hasFailed)
    if (!hasFailed) responses.recordResponse(this.#target, elapsedMs)
    if (hasFailed) ejection.recordFailure(this.#epoch, nowMs, canEject)
    else ejection.recordSuccess(this.#epoch, nowMs)
    this.#listener.onTargetChange(this.#target)
    if (hasFailed && isRefusal(error)) this.#listener.onRefused(this.instance)
  }

  /**
   * Ends the request without a result, for example because the caller aborted it. Has no effect
   * after {@link done}.
   */
  [Symbol.dispose](): void {
    if (!this.#end()) return
    this.#target.ejection.recordAbort(this.#epoch)
    this.#listener.onTargetChange(this.#target)
  }

  #end(): boolean {
    if (this.#hasEnded) return false
    this.#hasEnded = true
    this.#target.pendingRequests--
    return true
  }
}

/** Whether an error, or the reason of an abort signal, says that a time limit was exceeded. */
export function isTimeout(reason: unknown): boolean {
  return [reason, readProperty(reason, 'cause')].some(
    (one) =>
      readProperty(one, 'name') === 'TimeoutError' ||
      /timed? ?out|deadline/i.test(messageOf(one ?? '')),
  )
}

function isRefusal(error: unknown): boolean {
  return [error, readProperty(error, 'cause')].some(
    (one) => readProperty(one, 'code') === 'ECONNREFUSED',
  )
}

/** Whether an error says that the caller cancelled a request, and not because of a time limit. */
function isCancellation(error: unknown): boolean {
  if (error === undefined) return false
  const code = readProperty(error, 'code')
  const isAbort =
    readProperty(error, 'name') === 'AbortError' ||
    code === 'cancelled' ||
    (code === GRPC_CANCELLED && readProperty(error, 'details') !== undefined)
  return isAbort && !isTimeout(error)
}
