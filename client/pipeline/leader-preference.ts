/** Decides when the pipeline moves from a follower to the leader, and finds the leader's endpoint. */

import type { Connection } from '../connection/connection.js'
import { type Endpoint, STATUS_TIMEOUT_MS } from '../connection/endpoint.js'
import { createError } from '../errors.js'
import type { PipelineResponse } from '../wire/generated/pipeline.js'
import { Maintenance } from '../wire/methods.js'

/**
 * Number of consecutive responses to writes that must name the same leader before the client moves.
 * For fewer writes, another connection costs more than it saves.
 */
export const FORWARDED_RESPONSES_MIN = 16
/** Interval after the first attempt to move, in milliseconds. It doubles with each attempt. */
export const MOVE_INTERVAL_MS_MIN = 5_000
/** Longest interval between attempts to move, in milliseconds. */
export const MOVE_INTERVAL_MS_MAX = 300_000

/** The leader, and the endpoint at which it has responded. */
export interface LeaderEndpoint {
  readonly endpoint: Endpoint
  readonly memberId: bigint
}

/**
 * Counts the writes that a follower forwards, and limits how often the client tries to move.
 * Successful attempts lengthen the interval too, since the link to the leader may break again.
 */
export class LeaderPreference {
  readonly #connection: Connection
  #leaderId = 0n
  #forwardedCount = 0
  #intervalMs = MOVE_INTERVAL_MS_MIN
  #nextAttemptAtMs = Number.NEGATIVE_INFINITY

  constructor(connection: Connection) {
    this.#connection = connection
  }

  /** Records a message with responses to writes. Returns whether to try to move now. */
  recordWrites({ leaderId }: PipelineResponse): boolean {
    if (leaderId !== this.#leaderId) this.#forwardedCount = 0
    this.#leaderId = leaderId
    if (leaderId === 0n || ++this.#forwardedCount < FORWARDED_RESPONSES_MIN) return false
    const { clock, endpoints } = this.#connection
    const nowMs = clock.now()
    if (nowMs < this.#nextAttemptAtMs || endpoints.all.length === 1) return false
    if (nowMs - this.#nextAttemptAtMs > MOVE_INTERVAL_MS_MAX)
      this.#intervalMs = MOVE_INTERVAL_MS_MIN
    this.#nextAttemptAtMs = nowMs + this.#intervalMs
    this.#intervalMs = Math.min(2 * this.#intervalMs, MOVE_INTERVAL_MS_MAX)
    return true
  }

  /**
   * Finds the leader that a follower has named; undefined if it responds at no endpoint. Asks the
   * endpoints, because the URLs that members advertise may differ from the client's addresses.
   */
  findLeader(
    followerAddress: string,
    { clusterId, leaderId }: PipelineResponse,
  ): Promise<LeaderEndpoint | undefined> {
    const checks = this.#connection.endpoints.all
      .filter(({ address, avoidMs }) => address !== followerAddress && avoidMs === 0)
      .map(async (endpoint) => {
        const options = { timeoutMs: STATUS_TIMEOUT_MS }
        const { header, leader } = await endpoint.channel.call(Maintenance.status, {}, options)
        if (header?.clusterId !== clusterId || header.memberId !== leaderId || leader !== leaderId)
          throw createError('not-leader')
        return { endpoint, memberId: leaderId }
      })
    return Promise.any(checks).catch(() => undefined)
  }
}
