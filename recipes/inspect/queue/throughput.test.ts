/** Tests the throughput of workers that join and leave. */

import { expect, test } from '@jest/globals'
import { computeThroughput } from './throughput.js'

test('a worker that leaves does not hide the work of the others', () => {
  const worker = (id: string, acked: number, failed = 0) => ({ id, acked, failed })
  const before = { atMs: 1_000, workers: [worker('leaves', 900), worker('stays', 10, 1)] }
  const after = { atMs: 3_000, workers: [worker('stays', 14, 2), worker('joins', 6)] }
  expect(computeThroughput(before, after)).toEqual({
    ackedPerSecond: 5,
    failedPerSecond: 0.5,
    spanMs: 2_000,
  })
})
