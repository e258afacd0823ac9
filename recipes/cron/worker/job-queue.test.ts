/** The order in which jobs are examined. */

import { expect, test } from '@jest/globals'
import fc from '../../../test/support/fast-check.js'
import { JobQueue } from './job-queue.js'

const FOREVER = Number.POSITIVE_INFINITY

function takeAll(queue: JobQueue, wallMs: number): string[] {
  const names: string[] = []
  for (let job = queue.take(wallMs, true, true); job; job = queue.take(wallMs, true, true))
    names.push(job.name)
  return names
}

test('jobs wake in the order of the times that were set last', async () => {
  const time = fc.oneof(fc.nat(50), fc.constant(FOREVER))
  const changes = fc.array(fc.tuple(fc.nat(30).map(String), time), { maxLength: 200, size: 'max' })
  const property = fc.property(changes, fc.nat(50), (list, wallMs) => {
    const queue = new JobQueue(() => [])
    for (const [name, atMs] of list) queue.wakeAt(queue.get(name), atMs)
    const times = new Map(list)
    const due = [...times.values()].filter((ms) => ms <= wallMs).sort((a, b) => a - b)
    expect(takeAll(queue, wallMs).map((name) => times.get(name))).toEqual(due)
    expect(queue.nextWakeMs).toBe(Math.min(...[...times.values()].filter((ms) => ms > wallMs)))
  })
  await fc.assert(property, { numRuns: 300 })
})

test('a due job does not wait for a pass over all jobs, which reaches each job once', () => {
  const names = Array.from({ length: 1_000 }, (_, i) => `job-${i}`)
  const queue = new JobQueue(() => names)
  queue.requestSweep()
  expect(takeAll(queue, 0)).toEqual(names)
  queue.requestSweep()
  queue.wakeAt(queue.get('job-999'), 5)
  const order = takeAll(queue, 5)
  expect(order.indexOf('job-999')).toBeLessThan(2)
  expect(order).toHaveLength(1_001)
})
