/** Rate limiters. */

import { RateLimiter } from '../../../recipes/index.js'
import { nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

function limiter(s: Side, name = s.name): RateLimiter {
  const burst = s.choose().pick([undefined, 500])
  const options = { limit: 1_000, intervalMs: 3_600_000, burst }
  return s.isStandalone ? new RateLimiter(s.keyspace, name, options) : s.app.limiter(name, options)
}

/** Returns a limiter whose name the store knows. */
async function useLimiter(s: Scene) {
  await limiter(s.other).take({ permits: s.random.between(1, 100) })
  return limiter(s)
}

export const LIMITER_ROWS = [
  ...rows('RateLimiter', 'produces timeoutMs', nothing, {
    'take (new name)': (_, c) => limiter(c, c.id).take(c.options),
    'tryAcquire (new name)': (_, c) => limiter(c, c.id).tryAcquire(c.options),
    'setLimit (new name)': (_, c) =>
      limiter(c, c.id).setLimit({ limit: 5, intervalMs: 1_000 }, c.options),
  }),
  ...rows('RateLimiter', 'produces waitMs', nothing, {
    'acquire (new name)': (_, c) => limiter(c, c.id).acquire(c.options),
  }),
  ...rows('RateLimiter', 'writes timeoutMs', useLimiter, {
    take: (one, c) => one.take(c.options),
    tryAcquire: (one, c) => one.tryAcquire(c.options),
    setLimit: (one, c) => one.setLimit({ limit: 2_000 + c.i, intervalMs: 3_600_000 }, c.options),
    reset: (one, c) => one.reset(c.options),
  }),
  ...rows('RateLimiter', 'writes waitMs', useLimiter, {
    acquire: (one, c) => one.acquire(c.options),
  }),
  ...rows('RateLimiter', 'reads timeoutMs', useLimiter, {
    available: (one, c) => one.available(c.options),
  }),
]
