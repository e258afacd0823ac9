/**
 * Holds back transactions that add to a backlog: while the client checks for room, and while a
 * member asks it to slow down. They keep their order, and all other calls pass them.
 */

import { computeBackoffMs } from '../backoff.js'
import type { Calls, InternalRequestOptions } from '../calls/calls.js'
import type { Connection } from '../connection/connection.js'
import { type ConclaveError, createAbortError, createError, type Intent } from '../errors.js'
import { sleep } from '../host/clock.js'
import type { Init } from '../wire/codec.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import type { TxnRequest, TxnResponse } from '../wire/generated/rpc.js'
import type { Method } from '../wire/method.js'
import { KV } from '../wire/methods.js'
import { BacklogRoom } from './backlog-room.js'

const BACKOFF = { minMs: 5, maxMs: 200 }

type Dependencies = Pick<Connection, 'clock' | 'random' | 'timeoutMs'>

interface Write {
  readonly sequence: number
  readonly txn: Init<TxnRequest>
  readonly options: InternalRequestOptions
  readonly deadlineMs: number
  /** Set while the write is held. */
  stopWaiting?: () => void
  resolve(response: TxnResponse): void
  reject(error: unknown): void
}

/** Sends the calls of one client. */
export class BacklogCalls implements Calls {
  readonly #calls: Calls
  readonly #deps: Dependencies
  readonly #room: BacklogRoom
  /** Each write leaves at its deadline. */
  readonly #held = new Set<Write>()
  readonly #sent = new Set<Promise<void>>()
  #lastSequence = 0
  #isSendingHeld = false
  /** Whether a member has returned a write in this round. */
  #wasBusy = false

  constructor(calls: Calls, deps: Dependencies) {
    this.#calls = calls
    this.#deps = deps
    this.#room = new BacklogRoom(calls, deps.clock, deps.random)
  }

  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    intent: Intent,
    options?: InternalRequestOptions,
  ): Promise<Response> {
    const txn = request as Init<TxnRequest>
    if (method.path !== KV.txn.path || !txn?.backlogPrefix?.length)
      return this.#calls.call(method, request, intent, options)
    return this.#write(txn, options ?? {}) as Promise<Response>
  }

  #write(txn: Init<TxnRequest>, options: InternalRequestOptions): Promise<TxnResponse> {
    const deadlineMs = this.#deps.clock.now() + (options.timeoutMs ?? this.#deps.timeoutMs)
    return new Promise((resolve, reject) => {
      const write = { sequence: ++this.#lastSequence, txn, options, deadlineMs, resolve, reject }
      if (this.#held.size === 0 && this.#room.take(txn)) this.#send(write)
      else this.#hold(write)
    })
  }

  #send(write: Write): void {
    this.#unhold(write)
    const sent = this.#calls.call(KV.txn, write.txn, 'write', write.options).then(
      (response) => {
        this.#sent.delete(sent)
        write.resolve(response)
      },
      (error: ConclaveError) => {
        this.#sent.delete(sent)
        const isBusy = error.etcd?.text === etcdErrors.requestTooManyRequests.text
        if (!isBusy || error.outcomeUnknown) return write.reject(error)
        this.#wasBusy = true
        this.#hold(write)
      },
    )
    this.#sent.add(sent)
  }

  #hold(write: Write): void {
    const { clock } = this.#deps
    const { signal } = write.options
    const onAbort = () => this.#fail(write, createAbortError(signal?.reason))
    const onLate = () => this.#fail(write, createError('deadline-exceeded'))
    const leftMs = Math.max(0, write.deadlineMs - clock.now())
    const timer = Number.isFinite(leftMs) ? clock.after(leftMs, onLate) : undefined
    signal?.addEventListener('abort', onAbort)
    write.stopWaiting = () => {
      timer?.cancel()
      signal?.removeEventListener('abort', onAbort)
    }
    this.#held.add(write)
    if (signal?.aborted) onAbort()
    if (!this.#isSendingHeld) void this.#sendHeld()
  }

  #unhold(write: Write): void {
    if (this.#held.delete(write)) write.stopWaiting?.()
  }

  #fail(write: Write, error: unknown): void {
    this.#unhold(write)
    write.reject(error)
  }

  /** After a member was busy, a round has one write, and each further round twice as many. */
  async #sendHeld(): Promise<void> {
    const { clock, random } = this.#deps
    this.#isSendingHeld = true
    let busyRounds = 0
    for (let countMax = Number.POSITIVE_INFINITY; this.#held.size > 0; countMax *= 2) {
      await Promise.all(this.#sent)
      busyRounds = this.#wasBusy ? busyRounds + 1 : 0
      this.#wasBusy = false
      if (busyRounds > 0) {
        countMax = 1
        await sleep(clock, computeBackoffMs(BACKOFF, busyRounds, 'centered', random))
      }
      await this.#sendRound(countMax)
    }
    this.#isSendingHeld = false
  }

  async #sendRound(countMax: number): Promise<void> {
    const [first] = this.#listHeld()
    if (first === undefined) return
    try {
      if (!this.#room.take(first.txn)) await this.#room.check(first.txn)
    } catch (error) {
      for (const write of this.#held)
        if (Buffer.compare(write.txn.backlogPrefix!, first.txn.backlogPrefix!) === 0)
          this.#fail(write, error)
      return
    }
    for (const write of this.#listHeld().slice(0, countMax)) {
      if (write !== first && !this.#room.take(write.txn)) return
      this.#send(write)
    }
  }

  #listHeld(): Write[] {
    return [...this.#held].sort((a, b) => a.sequence - b.sequence)
  }
}
