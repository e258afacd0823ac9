/** Serves `/v2/stats/self` and `/v2/stats/store`. */

import { formatDuration } from '../../config/go-values.js'
import { formatUtcTime } from '../../host/log/utc-time.js'
import type { V2Event } from '../../v2/layout.js'
import { sendJson, type V2Exchange } from './v2-exchange.js'

const COUNTED = ['gets', 'sets', 'delete', 'update', 'create', 'compareAndSwap', 'compareAndDelete']

/** Counts the v2 requests that one member has served. */
export class OperationCounts {
  /** Open watches. */
  watchers = 0
  readonly #counts = Object.fromEntries(
    COUNTED.flatMap((name) => [
      [`${name}Success`, 0],
      [`${name}Fail`, 0],
    ]),
  )

  /** Counts the outcome of an operation, and returns the operation. */
  count(action: V2Event['action'], operation: Promise<V2Event>): Promise<V2Event> {
    const name = COUNTED.includes(action) ? action : `${action}s`
    operation.then(
      () => this.#counts[`${name}Success`]!++,
      () => this.#counts[`${name}Fail`]!++,
    )
    return operation
  }

  /** Serves `/v2/stats/store`. */
  serve({ member, response }: V2Exchange): void {
    const expireCount = member.monitor.store.leasesExpired
    sendJson(response, 200, { ...this.#counts, expireCount, watchers: this.watchers }, '')
  }
}

/** Serves `/v2/stats/self`. Both times are in milliseconds since 1970. */
export function serveSelfStats(
  { member, response }: V2Exchange,
  startedAtMs: number,
  nowMs: number,
): void {
  const { now, leaderSinceMs = now() } = member.monitor
  const uptimeMs = now() - leaderSinceMs
  const { peers } = member.monitored
  const sum = (name: 'sentAppends' | 'receivedAppends') =>
    peers.ids.reduce((total, id) => total + peers.stats(id)![name], 0)
  const stats = {
    name: member.config.name,
    id: member.id.toString(16),
    state: member.isLeader ? 'StateLeader' : 'StateFollower',
    startTime: formatUtcTime(startedAtMs),
    leaderInfo: {
      leader: member.raft.leader.toString(16),
      uptime: formatDuration(uptimeMs),
      startTime: formatUtcTime(nowMs - uptimeMs),
    },
    recvAppendRequestCnt: sum('receivedAppends'),
    sendAppendRequestCnt: sum('sentAppends'),
  }
  sendJson(response, 200, stats, '')
}
