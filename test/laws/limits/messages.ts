/** The limits of topics and rate limiters. */

import { type RateLimit, RateLimiter, Topic, type TopicRetention } from '../../../recipes/index.js'
import type { Scene } from '../scene.js'
import { count, DEMAND, holds, ms, type Probes, repeat, runsFor } from './probe.js'

const DAY_MS = 86_400_000
/** More than a topic keeps by default. */
const MESSAGES = 1_100
const PERMITS = { max: 2 ** 32, demand: 2 ** 32 }

const topic = (s: Scene, retention?: TopicRetention) => new Topic(s.keyspace, s.name, { retention })
const limiter = (s: Scene, options: ConstructorParameters<typeof RateLimiter>[2]) =>
  new RateLimiter(s.keyspace, s.name, options)

/** Returns the permits of a day, if the rate is raised when its earlier permits are used up. */
async function countPermits(
  s: Scene,
  toRate: (n: number) => RateLimit,
  n: number,
  earlier: number,
) {
  const first = limiter(s, toRate(earlier))
  await first.take({ permits: earlier })
  const isOverride = s.random.chance(0.5)
  if (isOverride) await first.setLimit(toRate(n))
  const raised = isOverride ? first : limiter(s, toRate(n))
  const permits = await raised.available()
  return earlier + (permits > 0 && (await raised.tryAcquire({ permits })) ? permits : 0)
}

export const MESSAGE_PROBES: Probes = {
  'Retention.count': count(
    async (s, length, earlier) => {
      await topic(s, { count: earlier }).publish(0)
      const raised = topic(s, { count: length })
      await repeat(Math.min(MESSAGES, 2 * length), (i) => raised.publish(i))
      return raised.length()
    },
    { max: 100_000, demand: MESSAGES },
  ),
  'Retention.ageMs': ms(
    async (s, ageMs) => {
      const one = topic(s, { ageMs })
      await repeat(MESSAGES, (i) => one.publish(i))
      let published = MESSAGES
      return holds(s, () =>
        one.publish(++published).then(async () => (await one.length()) === published),
      )
    },
    { min: 1_000, slack: 200 },
  ),
  'TopicListener.close.drainMs': ms(async (s, drainMs) => {
    await topic(s).publish(1)
    let listening: ReturnType<Topic<unknown>['listen']>
    const listen = (run: (signal: AbortSignal) => unknown) => {
      listening = topic(s).listen((_, signal) => run(signal), { from: 'oldest' })
    }
    return runsFor(s, listen, async () => (await listening).close({ drainMs }))
  }),
  'RateLimit.limit': count(
    (s, ...values) => countPermits(s, (limit) => ({ limit, intervalMs: DAY_MS }), ...values),
    PERMITS,
  ),
  'RateLimit.burst': count(
    (s, ...values) =>
      countPermits(s, (burst) => ({ limit: 1, intervalMs: DAY_MS, burst }), ...values),
    PERMITS,
  ),
  'RateLimit.intervalMs': ms(async (s, intervalMs) => {
    const one = limiter(s, { limit: 1, intervalMs })
    await one.take()
    return holds(s, async () => !(await one.tryAcquire()))
  }),
  'AcquireOptions.permits': count(async (s, permits) => {
    const one = limiter(s, { limit: PERMITS.max, intervalMs: DAY_MS })
    await one.acquire({ permits })
    return PERMITS.max - (await one.available())
  }, PERMITS),
  'RateLimiterOptions.blockSize': count(async (s, blockSize) => {
    const one = limiter(s, { limit: 1, intervalMs: DAY_MS, burst: PERMITS.max, blockSize })
    await one.take()
    return PERMITS.max - (await one.available())
  }, PERMITS),
  'RateLimiterOptions.waitersMax': count(async (s, waitersMax) => {
    const one = limiter(s, { limit: 1, intervalMs: DAY_MS, waitersMax })
    await one.take()
    const codes = await repeat(DEMAND, () =>
      one.acquire({ waitMs: 3_000 }).catch(({ code }) => code),
    )
    return codes.filter((code) => code === 'busy').length
  }),
}
