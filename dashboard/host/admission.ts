/**
 * Bounds the calls in progress, and with them the memory for requests and responses. When the limit
 * is reached, a browser that does not send or read gives way, so it cannot lock the others out.
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock } from '../../client/index.js'
import { Refusal } from './responses.js'

const CALLS_MAX = 64
/** Unanswered requests on one connection. Browsers send one at a time. */
const PIPELINED_MAX = 4
/** A call gives way after it has waited this long for its browser. */
const PATIENCE_MS = 1_000

/** A call in progress. */
export interface Admitted {
  /** Aborts when the response has been sent, or its connection has closed. */
  readonly signal: AbortSignal
  /** Marks the call as waiting for its browser until the promise settles. */
  waitForBrowser<T>(promise: Promise<T>): Promise<T>
}

/** The requests in progress of one dashboard. */
export class Admission {
  readonly #calls = new Set<{ readonly socket: Socket; waitingSinceMs: number }>()
  readonly #pipelined = new WeakMap<Socket, number>()

  constructor(readonly clock: Clock) {}

  /** Counts a request on its connection. With too many, closes that and returns false. */
  acceptRequest({ socket }: IncomingMessage, response: ServerResponse): boolean {
    const add = (count: number) =>
      this.#pipelined.set(socket, (this.#pipelined.get(socket) ?? 0) + count)
    if (this.#pipelined.get(socket) === PIPELINED_MAX) socket.destroy()
    if (socket.destroyed) return false
    add(1)
    response.once('close', () => add(-1))
    return true
  }

  /**
   * Runs a call that sends a response. It counts until its work has ended and the response has been
   * taken, so hanging up frees no place for more work.
   *
   * @throws {Refusal} if too many calls are in progress.
   */
  async run(
    { socket }: IncomingMessage,
    response: ServerResponse,
    respond: (call: Admitted) => Promise<void>,
  ): Promise<void> {
    if (this.#calls.size >= CALLS_MAX) this.#makeRoom()
    const call = { socket, waitingSinceMs: Number.POSITIVE_INFINITY }
    this.#calls.add(call)
    const ended = new AbortController()
    const closed = new Promise<void>((resolve) => {
      const end = () => {
        socket.off('close', end)
        ended.abort()
        resolve()
      }
      // A response that waits behind another one on its connection never emits `close`.
      socket.once('close', end)
      response.once('close', end)
    })
    const waitForBrowser = <T>(promise: Promise<T>) => {
      call.waitingSinceMs = this.clock.now()
      return promise.finally(() => {
        call.waitingSinceMs = Number.POSITIVE_INFINITY
      })
    }
    try {
      await respond({ signal: ended.signal, waitForBrowser })
      await waitForBrowser(closed)
    } finally {
      this.#calls.delete(call)
    }
  }

  #makeRoom(): void {
    const oldest = [...this.#calls].reduce((a, b) => (b.waitingSinceMs < a.waitingSinceMs ? b : a))
    if (this.clock.now() - oldest.waitingSinceMs < PATIENCE_MS)
      throw new Refusal(503, `The dashboard is busy with ${CALLS_MAX} requests. Try again.`)
    this.#calls.delete(oldest)
    oldest.socket.destroy()
  }
}
