/** Throughput of a queue, and its latency at a moderate rate. */

import { Queue } from '../../recipes/index.js'
import { runInBatches } from '../../test/support/batches.js'
import { Tally } from '../closed-loop.js'
import { createScenarioResult, runClosedLoop, type Scenario } from './scenario.js'

const CALLERS = 100
const ITEMS = 5_000
/** Rate at which the latency is measured. */
const ITEMS_PER_SECOND = 100

/** A hundred callers enqueue small items. */
export const enqueue: Scenario = async (context) => {
  const queue = new Queue<number>(context.client(), `${context.scope}queue`)
  const result = await runClosedLoop(context, CALLERS, (caller) => queue.enqueue(caller))
  await queue.close()
  return result
}

/**
 * One consumer processes 5,000 items, a hundred at a time. Each acknowledged item is an operation.
 */
export const consume: Scenario = async (context) => {
  const queue = new Queue<number>(context.client(), `${context.scope}queue`)
  await runInBatches(ITEMS, (i) => queue.enqueue(i))
  const tally = new Tally()
  const startedMs = performance.now()
  await new Promise<void>((resolve) => {
    const consumer = queue.consume(async () => {}, { concurrency: CALLERS, prefetch: CALLERS })
    consumer.on('acked', () => {
      tally.record(performance.now() - startedMs)
      if (tally.latenciesMs.length === ITEMS) resolve()
    })
  })
  tally.seconds = (performance.now() - startedMs) / 1000
  await queue.close()
  return { ...createScenarioResult(tally), p50Ms: Number.NaN, p99Ms: Number.NaN }
}

/**
 * A hundred items per second; measures the time from the enqueue call to the start of the handler.
 */
export const queueLatency: Scenario = async (context) => {
  const queue = new Queue<number>(context.client(), `${context.scope}queue`)
  const tally = new Tally()
  const items = Math.round(context.seconds * ITEMS_PER_SECOND)
  const startedMs = performance.now()
  await new Promise<void>((resolve, reject) => {
    queue.consume(
      async ({ value }) => {
        tally.record(performance.now() - value)
        if (tally.latenciesMs.length === items) resolve()
      },
      { concurrency: 10 },
    )
    for (let i = 0; i < items; i++)
      setTimeout(
        () => queue.enqueue(performance.now()).catch(reject),
        (i * 1000) / ITEMS_PER_SECOND,
      )
  })
  tally.seconds = (performance.now() - startedMs) / 1000
  await queue.close()
  return createScenarioResult(tally)
}
