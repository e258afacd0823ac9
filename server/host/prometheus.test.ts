/** The metrics of the process. */

import { afterEach, expect, jest, test } from '@jest/globals'
import { MetricsRegistry } from './prometheus.js'

afterEach(() => {
  jest.useRealTimers()
})

test('every scrape reports a stall of the event loop for a minute', async () => {
  jest.useFakeTimers({ doNotFake: ['performance', 'nextTick'] })
  let stalledMs = 0
  jest.spyOn(performance, 'now').mockImplementation(() => jest.now() + stalledMs)
  const registry = new MetricsRegistry()
  const scrapeAfter = async (ms: number) => {
    jest.advanceTimersByTime(ms)
    return /^nodejs_eventloop_lag_max_seconds (.+)$/m.exec(await registry.format([]))![1]
  }
  expect(await scrapeAfter(5_000)).toBe('0')
  stalledMs = 90_000
  expect(await scrapeAfter(100)).toBe('90')
  expect(await scrapeAfter(0)).toBe('90')
  expect(await scrapeAfter(60_000)).toBe('90')
  expect(await scrapeAfter(11_000)).toBe('0')
})
