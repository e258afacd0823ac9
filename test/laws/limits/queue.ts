/** The limits of queues, their items and consumers. */

import {
  Queue,
  type QueueLimits,
  type QueueOptions,
  UnrecoverableError,
} from '../../../recipes/index.js'
import type { Scene } from '../scene.js'
import {
  count,
  countRunning,
  countSuccesses,
  DEMAND,
  holds,
  lasts,
  listPauses,
  ms,
  type Probes,
  repeat,
  runsFor,
  seconds,
} from './probe.js'

const queue = (s: Scene, options: QueueOptions<unknown> = {}) =>
  new Queue<unknown>(s.keyspace, s.name, options)

async function fill(s: Scene, length = DEMAND, options = {}, item = {}) {
  const one = queue(s, options)
  await one.enqueueMany(Array.from({ length }, (_, i) => ({ id: `${i}`, value: i, ...item })))
  return one
}

/** Returns how long it takes until an item can be received. */
const untilReady = (s: Scene) => lasts(s, queue(s).receive())

/** Returns how many items run, if a limit is raised while the earlier one is reached. */
async function countWithin(
  s: Scene,
  toLimits: (n: number) => QueueLimits,
  n: number,
  earlier: number,
) {
  const one = await fill(s, DEMAND, {}, toLimits(1).groupConcurrency ? { group: 'g' } : {})
  await one.setLimits(toLimits(earlier))
  return countRunning(s, async (run) => {
    one.consume(run, { concurrency: DEMAND })
    await s.bed.sleep(1_000)
    await one.setLimits(toLimits(n))
  })
}

/** Passes the options to the queue or to the item. */
async function listRetryPauses(s: Scene, length: number, options: object) {
  const terms = { attemptsMax: 1_000, ...options }
  const one = await (s.random.chance(0.5) ? fill(s, 1, terms) : fill(s, 1, {}, terms))
  return listPauses(s, length, (fail) => one.consume(fail).on('failed', () => {}))
}

/** Finishes or fails items. Returns a function that counts those that are kept. */
async function keep(s: Scene, length: number, rule: object) {
  const isDone = s.random.chance(0.5)
  const one = await fill(s, length, { keep: { [isDone ? 'done' : 'dead']: rule }, dedupSeconds: 0 })
  one.consume(() => isDone || Promise.reject(new UnrecoverableError())).on('failed', () => {})
  await s.until(async () => (await one.length()) === 0)
  return async () => (await repeat(length, (i) => one.get(`${i}`))).filter(Boolean).length
}

const drain = (
  close: (
    one: Queue<unknown>,
    consumer: ReturnType<Queue<unknown>['consume']>,
    drainMs: number,
  ) => unknown,
) =>
  ms(async (s, drainMs) => {
    const one = await fill(s, 1)
    let consumer: Parameters<typeof close>[1]
    const consume = (run: (signal: AbortSignal) => unknown) => {
      consumer = one.consume((_, signal) => run(signal))
    }
    return runsFor(s, consume, () => close(one, consumer, drainMs))
  })

/** A probe of the delay that `postpone` gives the only item. */
const delay = (postpone: (one: Queue<unknown>, delayMs: number) => Promise<unknown>) =>
  ms(async (s, delayMs, earlier) => {
    await postpone(await fill(s, 1, {}, { delayMs: earlier % 200 }), delayMs)
    return untilReady(s)
  })

export const QUEUE_PROBES: Probes = {
  'QueueOptions.lengthMax': count(
    async (s, lengthMax, earlier) => {
      await countSuccesses(() => queue(s, { lengthMax: earlier }).enqueue(1))
      await countSuccesses(() => queue(s, { lengthMax }).enqueue(1))
      return queue(s).length()
    },
    { max: 100_000 },
  ),
  'QueueOptions.dedupSeconds': seconds(
    async (s, dedupSeconds) => {
      const one = await fill(s, 1, { dedupSeconds })
      await (await one.receive()).ack()
      return holds(s, async () => (await one.enqueueMany([{ id: '0', value: 0 }]))[0]!.duplicate)
    },
    { min: 10, max: 86_400 },
  ),
  'KeepRule.count': count(
    async (s, length) => {
      const countKept = await keep(s, DEMAND, { count: length })
      return s.bed.sleep(5_000).then(countKept)
    },
    { max: 100_000 },
  ),
  'KeepRule.ageMs': ms(async (s, ageMs) => holds(s, await keep(s, 1, { ageMs })), { min: 1_000 }),
  'DeleteFinishedOptions.olderThanMs': ms(async (s, olderThanMs) => {
    const one = await fill(s, 1, { keep: { done: {} } })
    await (await one.receive()).ack()
    return holds(s, async () => (await one.deleteFinished({ olderThanMs })) === 0)
  }),
  'DeadListOptions.limit': count(async (s, limit) => {
    const one = await fill(s)
    for (let i = 0; i < DEMAND; i++) await (await one.receive()).nack({ retry: false })
    return (await one.dead.list({ limit })).length
  }),
  'ItemOptions.attemptsMax': count(
    async (s, attemptsMax) =>
      (await listRetryPauses(s, DEMAND, { attemptsMax, backoffMinMs: 1, backoffMaxMs: 1 })).length,
  ),
  'ItemOptions.backoffMinMs': ms(
    async (s, backoffMinMs) => (await listRetryPauses(s, 1, { backoffMinMs }))[0]!,
    { share: 0.5 },
  ),
  'ItemOptions.backoffMaxMs': ms(
    async (s, backoffMaxMs) => Math.max(...(await listRetryPauses(s, 9, { backoffMaxMs }))),
    { share: 0.5 },
  ),
  'ItemOptions.delayMs': ms((s, delayMs) => fill(s, 1, {}, { delayMs }).then(() => untilReady(s))),
  'NackOptions.delayMs': delay(async (one, delayMs) => (await one.receive()).nack({ delayMs })),
  'QueueItem.release.delayMs': delay(async (one, delayMs) =>
    (await one.receive()).release({ delayMs }),
  ),
  'ReplaceOptions.delayMs': delay((one, delayMs) => one.replace('0', 1, { delayMs })),
  'Queue.changeDelay(delayMs)': delay((one, delayMs) => one.changeDelay('0', delayMs)),
  'QueuePauseOptions.durationMs': ms(async (s, durationMs, earlier) => {
    const one = await fill(s, 1)
    await one.pause({ durationMs: earlier })
    await one.pause({ durationMs })
    return untilReady(s)
  }),
  'EnqueueOptions.waitMs': ms(async (s, waitMs) =>
    lasts(s, (await fill(s, 1, { lengthMax: 1 })).enqueue(1, { whenFull: 'wait', waitMs })),
  ),
  'ClaimOptions.max': count(async (s, max) => (await (await fill(s)).claim({ max })).length),
  'ConsumeOptions.concurrency': count((s, concurrency) =>
    countRunning(s, async (run) => void (await fill(s)).consume(run, { concurrency })),
  ),
  'Consumer.setConcurrency(concurrency)': count((s, concurrency, earlier) =>
    countRunning(s, async (run) => {
      const consumer = (await fill(s)).consume(run, { concurrency: earlier })
      await s.bed.sleep(1_000)
      await consumer.setConcurrency(concurrency)
    }),
  ),
  'ConsumeOptions.prefetch': count(
    async (s, prefetch) => {
      const one = await fill(s, DEMAND + 1)
      const running = await countRunning(s, (run) => void one.consume(run, { prefetch }))
      return (await one.inspect()).inflight.length - running
    },
    { max: 999 },
  ),
  'ConsumeOptions.handlerTimeoutMs': ms((s, handlerTimeoutMs) =>
    runsFor(
      s,
      async (run) =>
        void (await fill(s, 1)).consume((_, signal) => run(signal), { handlerTimeoutMs }),
    ),
  ),
  'Consumer.close.drainMs': drain((_, consumer, drainMs) => consumer.close({ drainMs })),
  'Queue.close.drainMs': drain((one, _, drainMs) => one.close({ drainMs })),
  'QueueLimits.concurrency': count((s, ...values) =>
    countWithin(s, (concurrency) => ({ concurrency }), ...values),
  ),
  'QueueLimits.groupConcurrency': count((s, ...values) =>
    countWithin(s, (groupConcurrency) => ({ groupConcurrency }), ...values),
  ),
  'QueueLimits.rate.limit': count((s, ...values) =>
    countWithin(s, (limit) => ({ rate: { limit, intervalMs: 3_600_000 } }), ...values),
  ),
  'QueueLimits.rate.intervalMs': ms(
    async (s, intervalMs) => {
      const one = await fill(s, 2)
      await one.setLimits({ rate: { limit: 1, intervalMs } })
      await one.receive()
      return lasts(s, one.receive())
    },
    { max: 86_400_000 },
  ),
}
