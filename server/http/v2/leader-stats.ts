/** Serves `/v2/stats/leader`. Each request measures one round trip to each follower. */

import { Peer } from '../../../client/wire/methods.js'
import type { Member } from '../../member/member.js'
import type { PeerStats } from '../../metrics/peer-stats.js'
import { sendJson, sendMessage, type V2Exchange } from './v2-exchange.js'

const ROUND_TRIP_TIMEOUT_MS = 1_000
/** Round trips that are kept for each follower. */
const SAMPLES_MAX = 100

/** A leader's statistics about its followers. */
export class LeaderStats {
  readonly #samplesMs = new WeakMap<PeerStats, number[]>()
  /** Concurrent requests share one measurement. */
  #measuring: Promise<object> | undefined

  /** Responds to a request; on a follower with status 403. */
  async serve({ member, response }: V2Exchange): Promise<void> {
    if (!member.isLeader) return sendMessage(response, 403, 'not current leader')
    this.#measuring ??= Promise.all(
      member.monitored.peers.ids.map((id) => this.#measure(member, id)),
    )
      .then(Object.fromEntries)
      .finally(() => {
        this.#measuring = undefined
      })
    sendJson(
      response,
      200,
      { leader: member.id.toString(16), followers: await this.#measuring },
      '',
    )
  }

  async #measure({ monitored: { peers }, monitor: { now } }: Member, id: bigint) {
    const stats = peers.stats(id)!
    const samplesMs = this.#samplesMs.get(stats)?.slice(1 - SAMPLES_MAX) ?? []
    this.#samplesMs.set(stats, samplesMs)
    const startedAtMs = now()
    try {
      await peers.channel(id)!.call(Peer.describe, {}, { timeoutMs: ROUND_TRIP_TIMEOUT_MS })
      samplesMs.push(now() - startedAtMs)
    } catch {
      // The count of failures shows that a follower is unreachable.
    }
    const counts = { fail: stats.sendFailures, success: stats.sentAppends }
    return [id.toString(16), { latency: summarize(samplesMs.length ? samplesMs : [0]), counts }]
  }
}

function summarize(samples: readonly number[]) {
  const mean = (values: readonly number[]) => values.reduce((a, b) => a + b) / values.length
  const average = mean(samples)
  return {
    current: samples.at(-1),
    average,
    standardDeviation: Math.sqrt(mean(samples.map((sample) => (sample - average) ** 2))),
    minimum: Math.min(...samples),
    maximum: Math.max(...samples),
  }
}
