/** The times at which a member without a leader logs a warning. */

import { expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import { LeaderAbsenceWarning } from './leader-absence-warning.js'

test('warns after five election timeouts, then every minute, and starts over once there has been a leader', async () => {
  const clock = new VirtualClock()
  const warnedAfter: unknown[] = []
  let hasLeader = false
  const warning = new LeaderAbsenceWarning({
    clock,
    log: { ...silentLog, warn: (_message, fields) => warnedAfter.push(fields?.forSeconds) },
    electionTimeoutMs: 1_000,
    hasLeader: () => hasLeader,
    peerProblems: () => [],
  })
  const run = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await clock.run(1_000)
      warning.check()
    }
  }
  await run(5)
  expect(warnedAfter).toEqual([])
  await run(61)
  expect(warnedAfter).toEqual([5, 65])
  hasLeader = true
  await run(100)
  hasLeader = false
  await run(6)
  expect(warnedAfter).toEqual([5, 65, 5])
})
