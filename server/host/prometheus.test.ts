/** The metrics of the process. */

import { afterAll, beforeAll, beforeEach, expect, jest, test } from '@jest/globals'
import { MetricsRegistry } from './prometheus.js'

let registry: MetricsRegistry
let stalledMs = 0
let activeMs = 1

// A process has one sampler, so the tests share one clock.
beforeAll(() => {
  jest.useFakeTimers({ doNotFake: ['performance', 'nextTick'] })
  jest.spyOn(performance, 'now').mockImplementation(() => jest.now() + stalledMs)
  jest
    .spyOn(performance, 'eventLoopUtilization')
    .mockImplementation(() => ({ active: activeMs, idle: 0, utilization: 0 }))
  registry = new MetricsRegistry()
})
beforeEach(async () => {
  await scrapeAfter(80_000)
})
afterAll(() => {
  jest.useRealTimers()
})

async function scrapeAfter(ms: number, figure = 'max'): Promise<number> {
  jest.advanceTimersByTime(ms)
  const pattern = new RegExp(`^nodejs_eventloop_lag_${figure}_seconds (.+)$`, 'm')
  return Number(pattern.exec(await registry.format([]))![1])
}

/** Blocks the event loop right after a sample, for `ms` or until the next sample is due. */
function block(ms: number): void {
  jest.advanceTimersToNextTimer()
  const startMs = jest.now()
  jest.advanceTimersToNextTimer()
  stalledMs += Math.max(0, ms - (jest.now() - startMs))
  activeMs += ms
  jest.advanceTimersToNextTimer()
}

test('every scrape reports a stall of the event loop for a minute', async () => {
  expect(await scrapeAfter(5_000)).toBe(0)
  stalledMs += 90_000
  expect(await scrapeAfter(100)).toBe(90)
  expect(await scrapeAfter(0)).toBe(90)
  expect(await scrapeAfter(60_000)).toBe(90)
  expect(await scrapeAfter(11_000)).toBe(0)
})

test('one block of an idle process shows in full, but not in the percentiles', async () => {
  block(1_050)
  expect(await scrapeAfter(5_000, 'p99')).toBeCloseTo(0.01)
  expect(await scrapeAfter(0)).toBe(1.05)
})

test('the percentiles show the short blocks of a busy process, until the next scrape', async () => {
  for (let i = 0; i < 100; i++) block(50)
  expect(await scrapeAfter(0, 'p90')).toBeCloseTo(0.05)
  expect(await scrapeAfter(1_000, 'p90')).toBeCloseTo(0.01)
})

test('sampling wakes a process ten times a second once it is idle again', () => {
  block(2_000)
  jest.advanceTimersByTime(2_000)
  const startMs = jest.now()
  jest.advanceTimersToNextTimer(101)
  expect(jest.now() - startMs).toBeGreaterThanOrEqual(10_000)
})
