/** One process of a fleet. Each of its clients has its own connection and one call at a time. */

import { Redis } from 'ioredis'
import { RateLimiterRedis } from 'rate-limiter-flexible'
import { connect } from '../../client/index.js'
import { Counter, Mutex, RateLimiter } from '../../recipes/index.js'
import { serveParent } from '../worker-process.js'
import { createRedlock } from './redlock.js'

/** Calls `onServed` when its wait has ended. */
type Call = (onServed: () => void) => Promise<unknown>

const PERMITS = 10_000_000
const closers: (() => void)[] = []

function openClient(port: number) {
  const client = connect({ endpoints: [`http://127.0.0.1:${port}`], env: {} })
  closers.push(() => client.close())
  return client
}

function openRedis(port: number) {
  const client = new Redis(port, '127.0.0.1')
  closers.push(() => client.disconnect())
  return client
}

const CONTENDERS = {
  Mutex(port, name) {
    const mutex = new Mutex(openClient(port), name)
    return (onServed) => mutex.using(onServed)
  },
  redlock(port, name) {
    const redlock = createRedlock([openRedis(port)])
    return async (onServed) => {
      const lock = await redlock.acquire([name], 10_000)
      onServed()
      await lock.release()
    }
  },
  RateLimiter(port, name) {
    const limiter = new RateLimiter(openClient(port), name, { limit: PERMITS, intervalMs: 60_000 })
    return (onServed) => limiter.take().then(onServed)
  },
  'rate-limiter-flexible'(port, name) {
    const limiter = new RateLimiterRedis({
      storeClient: openRedis(port),
      points: PERMITS,
      duration: 60,
    })
    return (onServed) => limiter.consume(name).then(onServed)
  },
  Counter(port, name) {
    const counter = new Counter(openClient(port), name)
    return (onServed) => counter.add().then(onServed)
  },
  INCR(port, name) {
    const redis = openRedis(port)
    return (onServed) => redis.incr(name).then(onServed)
  },
} satisfies Record<string, (port: number, name: string) => Call>

/** The clients of one process: one for each name. */
export interface FleetPart {
  readonly contender: keyof typeof CONTENDERS
  readonly port: number
  readonly names: readonly string[]
}

/** The calls that each client got within the time, and the waits of all calls that began in it. */
export interface FleetTally {
  readonly shares: number[]
  readonly waitsMs: number[]
}

let calls: Call[] = []

serveParent({
  open({ contender, port, names }: FleetPart) {
    calls = names.map((name) => CONTENDERS[contender](port, name))
  },
  async run(seconds: number): Promise<FleetTally> {
    const tally: FleetTally = { shares: calls.map(() => 0), waitsMs: [] }
    const endMs = performance.now() + 1_000 * seconds
    const loop = async (call: Call, i: number) => {
      for (let startMs = performance.now(); startMs < endMs; startMs = performance.now())
        await call(() => {
          tally.waitsMs.push(performance.now() - startMs)
          if (performance.now() < endMs) tally.shares[i]!++
        })
    }
    await Promise.all(calls.map(loop))
    return tally
  },
  close() {
    for (const close of closers.splice(0)) close()
  },
})
