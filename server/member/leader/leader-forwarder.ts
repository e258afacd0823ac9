/** Runs requests on the leader: locally if this is the leader, otherwise through a peer call. */

import type { Clock } from '../../../client/host/clock.js'
import type { Init } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { Method } from '../../../client/wire/method.js'
import { RpcError } from '../../../client/wire/status.js'
import type { Peers } from '../../cluster/peers.js'

/** Options for {@link LeaderForwarder}. */
export interface LeaderForwarderOptions {
  readonly clock: Clock
  readonly peers: Pick<Peers, 'channel'>
  readonly selfId: bigint
  readonly leader: () => bigint
  readonly timeoutMs: number
}

/** Delay in milliseconds between two attempts. */
const RETRY_MS = 50

/** Finds the leader for requests that only it can handle, and retries while the leader changes. */
export class LeaderForwarder {
  readonly #options: LeaderForwarderOptions
  /** Callbacks that end the delay of waiting requests. */
  readonly #waiting = new Set<() => void>()
  #stopError: RpcError | undefined

  constructor(options: LeaderForwarderOptions) {
    this.#options = options
  }

  /**
   * Runs `runLocally` if this member is the leader, otherwise `callLeader`.
   *
   * @param mayRetry whether another attempt can succeed after this error.
   * @throws {RpcError} an error that must not be retried, or `timeout`.
   */
  async runOnLeader<T>(
    runLocally: () => Promise<T>,
    callLeader: (leader: bigint) => Promise<T>,
    mayRetry: (error: RpcError) => boolean,
  ): Promise<T> {
    const { clock, selfId, leader, timeoutMs } = this.#options
    const untilMs = clock.now() + timeoutMs
    for (;;) {
      if (this.#stopError !== undefined) throw this.#stopError
      const id = leader()
      try {
        if (id === selfId) return await runLocally()
        if (id !== 0n) return await callLeader(id)
      } catch (error) {
        if (!(error instanceof RpcError && mayRetry(error))) throw error
      }
      if (clock.now() >= untilMs) throw etcdErrors.timeout.error()
      await this.#waitForRetry()
    }
  }

  /** Calls the leader once. */
  callLeader<Request, Response>(
    leader: bigint,
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    timeoutMs: number,
  ): Promise<Response> {
    const channel = this.#options.peers.channel(leader)
    if (channel === undefined) return Promise.reject(etcdErrors.notLeader.error())
    return channel.call(method, request, { timeoutMs })
  }

  /** Fails waiting and later requests with this error. */
  stop(error: RpcError): void {
    this.#stopError = error
    for (const wake of [...this.#waiting]) wake()
  }

  /** Resolves after the delay, or on a stop. */
  #waitForRetry(): Promise<void> {
    if (this.#stopError !== undefined) return Promise.resolve()
    return new Promise((resolve) => {
      const wake = () => {
        timer.cancel()
        this.#waiting.delete(wake)
        resolve()
      }
      const timer = this.#options.clock.after(RETRY_MS, wake)
      this.#waiting.add(wake)
    })
  }
}
