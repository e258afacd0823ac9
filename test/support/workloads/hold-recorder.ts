/** Records grants of locks and leaderships, and how they end. */

import { ConclaveError } from '../../../client/index.js'
import { LostError } from '../../../recipes/index.js'
import type { HoldEnd, LockRecord, Moment } from '../../checkers/lock-record.js'
import type { Worker } from './worker.js'

/** The fields that locks and leaderships have in common. */
export interface HeldLock {
  readonly fencingToken: number
  readonly key: string
  readonly signal: AbortSignal
}

/** What is known about a lock before it is granted. */
export type LockRequest = Pick<LockRecord, 'recipe' | 'name' | 'leaseId' | 'asked'>

/** A record that is still being written. */
type Pending = { -readonly [Field in keyof LockRecord]: LockRecord[Field] }

type Recording = Pick<Worker, 'process' | 'recorder' | 'material' | 'log'>

/** Records one grant. */
export class HoldRecorder {
  readonly #worker: Recording
  readonly #record: Pending
  #releaseBegan: Moment | undefined

  /** Must be called right after the lock has been granted. */
  constructor(worker: Recording, request: LockRequest, held: HeldLock) {
    this.#worker = worker
    const { process, recorder, material } = worker
    const { key, fencingToken, signal } = held
    const granted = recorder.nextMoment()
    this.#record = { process, ...request, key, fencingToken, granted, end: undefined }
    material.locks.grants.push(this.#record)
    worker.log(`${request.recipe} ${request.name} granted, token ${fencingToken}`)
    if (signal.aborted) this.#recordLoss(signal.reason)
    else signal.addEventListener('abort', () => this.#recordLoss(signal.reason), { once: true })
  }

  /** Calls `release` and records the result. */
  async release(release: () => Promise<void>): Promise<void> {
    const { recorder } = this.#worker
    const began = recorder.nextMoment()
    this.#releaseBegan = began
    try {
      await release()
      this.#recordEnd({ kind: 'released', began, moment: recorder.nextMoment() })
    } catch (error) {
      if (error instanceof LostError) this.#recordLoss(error)
      else if (error instanceof ConclaveError) this.#recordUnknown(error, recorder.nextMoment())
      else throw error
    }
  }

  /** Records that the holder's process is being killed. A pending release has ended the hold. */
  recordKill(): void {
    const moment = this.#releaseBegan ?? this.#worker.recorder.nextMoment()
    this.#recordEnd({ kind: 'lost', reason: 'killed', moment })
  }

  #recordUnknown({ code }: ConclaveError, moment: Moment): void {
    this.#recordEnd({ kind: 'unknown', reason: code, moment })
  }

  #recordLoss({ reason }: { readonly reason: string }): void {
    this.#recordEnd({ kind: 'lost', reason, moment: this.#worker.recorder.nextMoment() })
  }

  /** Records how the grant ended. Only the first call counts. */
  #recordEnd(end: HoldEnd): void {
    if (this.#record.end !== undefined) return
    this.#record.end = end
    const { name, fencingToken } = this.#record
    this.#worker.log(`${name} ${end.kind}, token ${fencingToken}`)
  }
}
