/**
 * Holds back transactions that add to a backlog: while the client checks for room, and while a
 * member asks it to slow down. They keep their order, and all other calls pass them.
 */

import { computeBackoffMs } from '../backoff.js'
import type { Calls, InternalRequestOptions } from '../calls/calls.js'
import type { Connection } from '../connection/connection.js'
import { ConclaveError, createAbortError, createError, type Intent } from '../errors.js'
import { sleep } from '../host/clock.js'
import type { BacklogTxn } from '../wire/backlog.js'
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
  readonly startMs: number
  readonly timeoutMs: number
  /** Set while the write is held. */
  stopWaiting?: () => void
  resolve(response: TxnResponse): void
  reject(error: unknown): void
}

/** Whether a write was not applied because a member asked the client to wait. */
export function isBusy(error: unknown): boolean {
  if (!(error instanceof ConclaveError) || error.outcomeUnknown) return false
  return error.etcd?.text === etcdErrors.requestTooManyRequests.text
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
  #lastBusy: { readonly error: ConclaveError; readonly atMs: number } | undefined

  constructor(calls: Calls, deps: Dependencies) {
    this.#calls = calls
    this.#deps = deps
    this.#room = new BacklogRoom(calls, deps.clock, deps.random)
  }

  /** See {@link BacklogRoom.quotaBytes}. */
  get quotaBytes(): number | undefined {
    return this.#room.quotaBytes
  }

  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    intent: Intent,
    options?: InternalRequestOptions,
  ): Promise<Response> {
    const txn = method.path === KV.txn.path ? (request as BacklogTxn) : undefined
    if (txn?.backlogPrefix?.length) {
      if (!txn.skipsWait) return this.#write(txn, options ?? {}) as Promise<Response>
      if (!this.#room.takeOrPrepare(txn))
        return Promise.reject(ConclaveError.from(etcdErrors.requestTooManyRequests.error()))
    } else if (txn) this.#room.spend(txn)
    return this.#calls.call(method, request, intent, options)
  }

  #write(txn: Init<TxnRequest>, options: InternalRequestOptions): Promise<TxnResponse> {
    const startMs = this.#deps.clock.now()
    const timeoutMs = options.timeoutMs ?? this.#deps.timeoutMs
    const sequence = ++this.#lastSequence
    return new Promise((resolve, reject) => {
      const write = { sequence, txn, options, startMs, timeoutMs, resolve, reject }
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
        if (!isBusy(error)) return write.reject(error)
        this.#lastBusy = { error, atMs: this.#deps.clock.now() }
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
    const onLate = () => this.#fail(write, this.#createLateError(write))
    const leftMs = Math.max(0, write.startMs + write.timeoutMs - clock.now())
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

  #createLateError({ startMs, timeoutMs }: Write): ConclaveError {
    const busy = this.#lastBusy
    if (busy === undefined || busy.atMs < startMs) return createError('deadline-exceeded')
    const text = `The write has waited ${timeoutMs} ms for room in the store, and was not applied. Try again, or raise --quota-backend-bytes.`
    return new ConclaveError('deadline-exceeded', text, { etcd: busy.error.etcd! })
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
    const timeLeftShare = Math.max(
      0,
      1 - (this.#deps.clock.now() - first.startMs) / first.timeoutMs,
    )
    try {
      if (!this.#room.take(first.txn)) await this.#room.check(first.txn, timeLeftShare)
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
