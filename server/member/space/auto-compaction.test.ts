/** Automatic compaction: when it runs, and to which revision. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import { resolveConfig } from '../../config/config.js'
import { AutoCompaction } from './auto-compaction.js'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

const compactions: { stop(): void }[] = []

afterEach(() => {
  for (const compaction of compactions.splice(0)) compaction.stop()
})

/** Starts automatic compaction of a store that gets a new revision each minute, starting with 1. */
function startCompaction(
  autoCompactionMode: 'periodic' | 'revision',
  autoCompactionRetention: string,
) {
  const clock = new VirtualClock()
  const minutes = () => Math.floor(clock.now() / MINUTE_MS)
  const harness = {
    clock,
    isLeader: true,
    refuse: undefined as Error | undefined,
    /** Minute and revision of each compaction. */
    done: [] as [minute: number, revision: number][],
  }
  const compaction = new AutoCompaction({
    clock,
    log: silentLog,
    config: resolveConfig({ autoCompactionMode, autoCompactionRetention }),
    isLeader: () => harness.isLeader,
    revision: () => minutes() + 1,
    compact: async (revision) => {
      harness.done.push([minutes(), revision])
      if (harness.refuse !== undefined) throw harness.refuse
    },
  })
  compaction.start()
  compactions.push(compaction)
  return harness
}

describe('periodic', () => {
  test('with a retention of up to an hour: runs once per retention period, to the revision of 1.1 periods ago', async () => {
    const harness = startCompaction('periodic', '10m')
    await harness.clock.run(35 * MINUTE_MS)
    expect(harness.done).toEqual([
      [10, 1],
      [20, 10],
      [30, 20],
    ])
  })

  test('with a longer retention: runs after a full period, then every hour', async () => {
    const harness = startCompaction('periodic', '3')
    await harness.clock.run(5.5 * HOUR_MS)
    expect(harness.done).toEqual([
      [180, 1],
      [240, 55],
      [300, 115],
    ])
  })

  test('a failed compaction is retried after a tenth of the period; the error `compacted` counts as success', async () => {
    const harness = startCompaction('periodic', '10m')
    harness.refuse = etcdErrors.timeout.error()
    await harness.clock.run(12 * MINUTE_MS)
    expect(harness.done.map(([minute]) => minute)).toEqual([10, 11, 12])
    harness.refuse = etcdErrors.compacted.error()
    await harness.clock.run(12 * MINUTE_MS)
    expect(harness.done.map(([minute]) => minute)).toEqual([10, 11, 12, 13, 23])
  })

  test('a new leader compacts immediately if a compaction is due', async () => {
    const harness = startCompaction('periodic', '10m')
    harness.isLeader = false
    await harness.clock.run(25.5 * MINUTE_MS)
    expect(harness.done).toEqual([])
    harness.isLeader = true
    await harness.clock.run(MINUTE_MS)
    expect(harness.done).toEqual([[26, 16]])
  })
})

describe('revision', () => {
  test('runs every five minutes, to the newest revision minus the retention, and never twice to the same one', async () => {
    const harness = startCompaction('revision', '8')
    await harness.clock.run(17 * MINUTE_MS)
    expect(harness.done).toEqual([
      [10, 3],
      [15, 8],
    ])
  })
})

test('without a retention, compaction never runs', async () => {
  const harness = startCompaction('periodic', '0')
  expect(harness.clock.timerCount).toBe(0)
})
