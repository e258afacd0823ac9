/** Which of etcd's three timeout errors a request gets. */

import { expect, test } from '@jest/globals'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { LeaderHistory } from './leader-history.js'

const ELECTION_MS = 1000

test('a request that times out without a leader gets the error for a lost connection', () => {
  const history = new LeaderHistory(ELECTION_MS)
  expect(history.timeoutError(0)).toEqual(etcdErrors.timeoutDueToConnectionLost.error())
  history.recordLeader(1n, 100)
  history.recordLeader(0n, 200)
  expect(history.timeoutError(150)).toEqual(etcdErrors.timeoutDueToConnectionLost.error())
})

test('a request started up to two election timeouts before the current leader was elected gets the error for a failed leader', () => {
  const history = new LeaderHistory(ELECTION_MS)
  history.recordLeader(1n, 1_000)
  history.recordLeader(0n, 9_000)
  history.recordLeader(2n, 10_000)
  const startedAtMs = [7_999, 8_000, 8_001, 10_000, 10_001]
  expect(startedAtMs.map((ms) => history.timeoutError(ms).details)).toEqual([
    etcdErrors.timeout.text,
    etcdErrors.timeout.text,
    etcdErrors.timeoutDueToLeaderFail.text,
    etcdErrors.timeoutDueToLeaderFail.text,
    etcdErrors.timeout.text,
  ])
})

test('reporting the same leader again changes nothing', () => {
  const history = new LeaderHistory(ELECTION_MS)
  history.recordLeader(1n, 1_000)
  expect([history.leader, history.leaderlessSinceMs]).toEqual([1n, undefined])
  history.recordLeader(1n, 50_000)
  expect(history.timeoutError(49_500)).toEqual(etcdErrors.timeout.error())
  history.recordLeader(0n, 60_000)
  history.recordLeader(0n, 61_000)
  expect([history.leader, history.leaderlessSinceMs]).toEqual([0n, 60_000])
})
