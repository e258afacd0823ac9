/**
 * Bounds the writes that wait for a silent cluster. While it responds, a burst may be larger: its
 * newest writes are refused only once the cluster has been silent for 2 s.
 */

import { ConclaveError, type Keyspace, type Timer } from '../../../client/index.js'
import { findLastResponseMs } from '../waiting/responses.js'
import type { WaitContext } from '../waiting/wait-context.js'

const CALLS_MAX = 10_000
const MEBIBYTES_MAX = 64
/** Silence is counted in checks, so that a blocked event loop adds only one. */
const CHECK_INTERVAL_MS = 250
const SILENT_CHECKS_MIN = 8

/** The pending writes of one coordinator or client. */
export class WaitingLimit {
  readonly #client: Keyspace
  readonly #bytesByCall = new Map<WaitContext, number>()
  #bytes = 0
  #silentChecks = 0
  #respondedAtMs: number | undefined
  #timer: Timer | undefined

  constructor(client: Keyspace) {
    this.#client = client
  }

  /** Counts a call until {@link remove}. Ends its wait with `too-many-requests` if it is refused. */
  add(waiting: WaitContext, bytes: number): void {
    this.#bytesByCall.set(waiting, bytes)
    this.#bytes += bytes
    if (this.#timer === undefined) this.#check()
    else if (this.#mustRefuse) this.#refuse(waiting, createRefusal())
  }

  /** Idempotent. */
  remove(waiting: WaitContext): void {
    this.#bytes -= this.#bytesByCall.get(waiting) ?? 0
    this.#bytesByCall.delete(waiting)
    if (this.#bytesByCall.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** A single call may have any size. */
  get #mustRefuse(): boolean {
    const { size } = this.#bytesByCall
    const isOver = size > CALLS_MAX || (size > 1 && this.#bytes > MEBIBYTES_MAX * 2 ** 20)
    return isOver && this.#silentChecks >= SILENT_CHECKS_MIN && !this.#hasNewResponse
  }

  get #hasNewResponse(): boolean {
    return this.#respondedAtMs !== findLastResponseMs(this.#client)
  }

  #check(): void {
    const isFirst = this.#timer === undefined
    this.#silentChecks = isFirst || this.#hasNewResponse ? 0 : this.#silentChecks + 1
    this.#respondedAtMs = findLastResponseMs(this.#client)
    this.#timer = this.#client.clock.after(CHECK_INTERVAL_MS, () => this.#check())
    if (!this.#mustRefuse) return
    const [calls, error] = [[...this.#bytesByCall.keys()], createRefusal()]
    while (this.#mustRefuse) this.#refuse(calls.pop()!, error)
  }

  #refuse(waiting: WaitContext, error: Error): void {
    this.remove(waiting)
    waiting.end(error)
  }
}

function createRefusal(): ConclaveError {
  return new ConclaveError(
    'too-many-requests',
    `The cluster does not respond, and the calls to enqueue and publish that wait for it have reached the limit of ${CALLS_MAX} calls or ${MEBIBYTES_MAX} MiB. Check the cluster, and try again later.`,
  )
}
