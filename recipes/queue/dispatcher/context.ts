/** What the parts of a dispatcher share: its limits, and the requests and tasks that end with it. */

import { setMaxListeners } from 'node:events'
import {
  type Compare,
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  type OpResult,
  type Timer,
} from '../../../client/index.js'
import { getDelayClock } from '../../../client/internal.js'
import { commit } from '../../core/commits/commit.js'
import { onAbort } from '../../core/retry/abort.js'
import type { Session } from '../../core/session/session.js'
import { isTooLarge, limitToSession } from '../store/guarded.js'
import type { QueueKeys } from '../store/keys.js'
import { parseLimits, type QueueLimits } from '../store/limits.js'
import { hasSucceeded } from '../store/responses.js'
import { isUnchanged } from '../store/stored-item.js'
import { getWindowSizes, type WindowSizes } from './window-sizes.js'

/** Items that one transaction moves. Each needs a nested transaction. */
export const MOVES_PER_TXN = 64
const TIMER_MS_MAX = 3_600_000

/** Work that runs again on request, but never twice at a time. */
export interface Task {
  request(): void
}

/** Lasts from an election until the role is lost, or a retry cannot resolve a failure. */
export class DispatcherContext {
  readonly client: Keyspace
  readonly session: Session
  readonly keys: QueueKeys
  /** The key `control/dispatcher`. Its mod revision identifies the election. */
  readonly role: KeyValue
  /** Holds until the next election. */
  readonly guard: Compare
  readonly signal: AbortSignal
  readonly sizes: WindowSizes
  limits: QueueLimits = {}
  limitsRevision = 0
  /** Hold until the next election, while the limits are unchanged. */
  claimConditions: readonly Compare[] = []
  /** Called when more items may have become available. */
  onChange = () => {}
  readonly #controller = new AbortController()
  #revision = 0
  #onRevision: (() => void)[] = []

  constructor(session: Session, keys: QueueKeys, role: KeyValue) {
    this.client = session.client
    this.session = session
    this.keys = keys
    this.role = role
    this.sizes = getWindowSizes(session.client)
    this.guard = compare(role.key).modRevision('=', role.modRevision)
    this.signal = this.#controller.signal
    setMaxListeners(0, this.signal)
  }

  /** The revision up to which the watch has reported ready and delayed items. */
  get revision(): number {
    return this.#revision
  }

  set revision(revision: number) {
    this.#revision = revision
    for (const resolve of this.#onRevision.splice(0)) resolve()
  }

  /** Holds while the limits are unchanged. */
  get hasLimits(): Compare {
    return isUnchanged({ key: this.keys.one('status/limits'), modRevision: this.limitsRevision })
  }

  setLimits(kv: KeyValue | undefined): void {
    this.limits = parseLimits(kv)
    this.limitsRevision = kv?.modRevision ?? 0
    this.claimConditions = [this.guard, this.hasLimits]
  }

  /** @param failure becomes the reason of the signal. */
  end(failure: unknown = null): void {
    this.#controller.abort(failure)
  }

  /** Stops the dispatcher if the work fails. */
  run(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.end(error))
  }

  /** @param step returns after how many milliseconds it is to run again without a request. */
  createTask(step: () => Promise<number | undefined>): Task {
    let [isRunning, isRequested] = [false, false]
    let timer: Timer | undefined
    const repeat = async () => {
      isRunning = true
      while (isRequested && !this.signal.aborted) {
        isRequested = false
        timer?.cancel()
        const waitMs = await step()
        if (this.signal.aborted) return
        if (waitMs !== undefined && waitMs <= 0) isRequested = true
        else if (waitMs !== undefined)
          timer = getDelayClock(this.client.clock).after(
            Math.min(Math.ceil(waitMs), TIMER_MS_MAX),
            request,
          )
        this.onChange()
      }
      isRunning = false
    }
    const request = () => {
      isRequested = true
      if (!isRunning) this.run(repeat())
    }
    onAbort(this.signal, () => timer?.cancel())
    return { request }
  }

  /** Retries a request that is safe to repeat. */
  retry<T>(send: () => Promise<T>): Promise<T> {
    return commit({ client: this.client, signal: this.signal }, send)
  }

  /**
   * Applies operations that are independent of each other, and safe to repeat. They have their own
   * conditions, so they need no {@link guard}: a replaced dispatcher does no harm with them.
   */
  async commit(ops: readonly Op[]): Promise<{ result: OpResult; revision: number }[]> {
    if (ops.length === 0) return []
    try {
      const txn = this.client.txn().then(...ops)
      const { responses, revision } = await this.retry(() =>
        txn.commit(limitToSession(this.session)),
      )
      return responses.map((result) => ({ result, revision }))
    } catch (error) {
      if (!isTooLarge(error) || ops.length === 1) throw error
      const half = ops.length >> 1
      return [...(await this.commit(ops.slice(0, half))), ...(await this.commit(ops.slice(half)))]
    }
  }

  /**
   * Applies nested transactions that each make an item ready or delayed, and waits until the watch
   * has reported them. Returns which have succeeded.
   */
  async move(ops: readonly Op[]): Promise<boolean[]> {
    const all = await this.commit(ops)
    const last = all.findLast(({ result }) => hasSucceeded(result))?.revision ?? 0
    while (this.#revision < last)
      await new Promise<void>((resolve) => this.#onRevision.push(resolve))
    return all.map(({ result }) => hasSucceeded(result))
  }
}
