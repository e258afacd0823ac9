/** Shared counters, sequences, rate limiters, configurations and topics with ten callers. */

import { Config, Counter, RateLimiter, Sequence, Topic } from '../../recipes/index.js'
import { Tally } from '../closed-loop.js'
import { createScenarioResult, runClosedLoop, type Scenario } from './scenario.js'

const CALLERS = 10
/** Messages per second on the topic. */
const MESSAGES_PER_SECOND = 100

/** All callers add to one counter. */
export const counter: Scenario = (context) => {
  const shared = new Counter(context.client(), `${context.scope}counter`)
  return runClosedLoop(context, CALLERS, () => shared.add())
}

/** All callers take numbers from one sequence, which reserves 100 at a time. */
export const sequence: Scenario = (context) => {
  const shared = new Sequence(context.client(), `${context.scope}sequence`, { blockSize: 100 })
  return runClosedLoop(context, CALLERS, () => shared.next())
}

/** All callers use a rate limiter with enough permits, which reserves 100 at a time. */
export const limiter: Scenario = (context) => {
  const shared = new RateLimiter(context.client(), `${context.scope}limiter`, {
    ...{ limit: 1_000_000, intervalMs: 1_000, burst: 1_000_000, blockSize: 100 },
  })
  return runClosedLoop(context, CALLERS, () => shared.acquire())
}

/** One caller updates a configuration repeatedly. */
export const settings: Scenario = async (context) => {
  const config = new Config(context.client(), `${context.scope}config`, { default: { version: 0 } })
  await config.ready()
  const result = await runClosedLoop(context, 1, () =>
    config.update(({ version }) => ({ version: version + 1 })),
  )
  config.close()
  return result
}

/** Ten callers publish to one topic at full speed. */
export const publish: Scenario = (context) => {
  const topic = new Topic<number>(context.client(), `${context.scope}topic`)
  return runClosedLoop(context, CALLERS, (caller) => topic.publish(caller))
}

/**
 * Publishes a hundred messages per second; measures the time until another client receives each.
 */
export const topicLatency: Scenario = async (context) => {
  const messages = Math.round(context.seconds * MESSAGES_PER_SECOND)
  const from = new Topic<number>(context.client(), `${context.scope}topic`)
  const to = new Topic<number>(context.client(), `${context.scope}topic`)
  const tally = new Tally()
  const startedMs = performance.now()
  const revision = await from.publish(performance.now())
  for (let i = 1; i < messages; i++)
    setTimeout(
      () => from.publish(performance.now()).catch((error) => tally.fail(error)),
      (i * 1000) / MESSAGES_PER_SECOND,
    )
  for await (const { value } of to.subscribe({ from: revision })) {
    tally.record(performance.now() - value)
    if (tally.latenciesMs.length + tally.failures >= messages) break
  }
  tally.seconds = (performance.now() - startedMs) / 1000
  return createScenarioResult(tally)
}
