/** The workloads of the comparison with Redis, PostgreSQL and etcd. */

import { setImmediate, setTimeout } from 'node:timers/promises'
import { closedLoop, createTimedWorkload, Tally } from '../closed-loop.js'
import type { Contenders, JobQueue, NamedCall } from './contenders.js'

const CONSUMED_ITEMS = 5_000
/** Items in the queue for each second of a steady load, for one handler and for many. */
const ITEMS_PER_SECOND = { one: 3_000, many: 10_000 }
const PACED_INTERVAL_MS = 20
const ITEMS_PER_CALL = 500
/** More permits than any contender can grant. */
const HIGH_RATE = { limit: 1_000_000, intervalMs: 60_000 }
const LOW_RATE = { limit: 5, intervalMs: 3_600_000 }

/** How long a steady load is measured, and how long it runs before that. */
export interface Timing {
  readonly seconds: number
  readonly warmUpSeconds: number
}

/** Measures operations per second, or in the group `wait` the milliseconds of one call. */
export type Measure = (contenders: Contenders, timing: Timing) => Promise<number>

/** A row of the table. */
export interface PeerRow {
  /** Value of `--only` that selects the row. */
  readonly group: 'lock' | 'hold' | 'etcd' | 'queue' | 'backlog' | 'limiter' | 'wait'
  readonly workload: string
  readonly members: number
  readonly peerName: string
  readonly ours: Measure
  readonly peer: Measure
}

const LOCK_LOADS = [
  { workload: 'lock and unlock, 1 caller', callers: 1, name: (n: number) => `one/${n}` },
  { workload: 'lock and unlock, 100 callers', callers: 100, name: (n: number) => `many/${n}` },
  { workload: 'lock and unlock, 10 callers, one name', callers: 10, name: () => 'contended' },
]

const tenLimiters = limiterRow('permits for 1,000 visitors, 10 clients', 10, 10)
const ourRefusals = refusalsPerSecond((all) => all.rateLimiter(10, LOW_RATE))

/** All rows. Rows that have the same function in `ours` share its measurement. */
export const ROWS: readonly PeerRow[] = [
  ...LOCK_LOADS.flatMap(({ workload, callers, name }): PeerRow[] => {
    const row = { group: 'lock', workload } as const
    const load = (create: (contenders: Contenders) => Promise<NamedCall>) =>
      callsPerSecond(create, callers, name)
    const [one, three] = [load((all) => all.mutex(1)), load((all) => all.mutex(3))]
    return [
      { ...row, members: 1, ours: one, peerName: 'redlock', peer: load((all) => all.redlock(1)) },
      {
        ...row,
        members: 3,
        ours: three,
        peerName: 'redlock, 3 Redis',
        peer: load((all) => all.redlock(3)),
      },
      {
        ...row,
        members: 1,
        ours: one,
        peerName: 'advisory locks',
        peer: load((all) => all.advisoryLock()),
      },
    ]
  }),
  {
    group: 'lock',
    workload: 'a lock per order, 10 clients',
    members: 1,
    peerName: 'redlock',
    ours: callsPerSecond((all) => all.orderLock(10), 10, String),
    peer: callsPerSecond((all) => all.orderRedlock(10), 10, String),
  },
  {
    group: 'hold',
    workload: 'hold and release, 10 clients',
    members: 1,
    peerName: 'redlock',
    ours: callsPerSecond((all) => all.seatHold(10), 10, String),
    peer: callsPerSecond((all) => all.seatRedlock(10), 10, String),
  },
  {
    group: 'etcd',
    workload: 'a lock per order, 10 clients',
    members: 3,
    peerName: 'etcd3, 3 etcd',
    ours: callsPerSecond((all) => all.orderLock(10, 3), 10, String),
    peer: callsPerSecond((all) => all.orderEtcd3(10, 3), 10, String),
  },
  queueRow('queue', 'enqueue, 100 callers', (queue, timing) =>
    measureRate(100, timing, (n) => queue.add({ n })),
  ),
  ...(
    [
      [50, 4],
      [10, 4],
      [1, 1],
    ] as const
  ).map(([clients, handlers]) =>
    queueRow('queue', `consume, ${clients}x${handlers}`, async (queue, timing, open) => {
      const consumers = await Promise.all(Array.from({ length: clients }, open))
      const itemsPerSecond = ITEMS_PER_SECOND[handlers === 1 ? 'one' : 'many']
      await fill(queue, itemsPerSecond * (timing.warmUpSeconds + timing.seconds) + CONSUMED_ITEMS)
      return measureSteadyRate(consumers, handlers, timing, itemsPerSecond)
    }),
  ),
  queueRow('queue', 'consume, 1x100, backlog of 5,000', (queue) => measureConsumer(queue, 5_000)),
  queueRow('backlog', 'consume, 1x100, backlog of 100,000', (queue) =>
    measureConsumer(queue, 100_000),
  ),
  limiterRow('permits for 1,000 visitors, 100 callers', 1, 100),
  tenLimiters,
  {
    ...tenLimiters,
    workload: 'permits for 1,000 visitors, 10 clients, blockSize 16',
    ours: callsPerSecond(
      (all) => all.rateLimiter(10, { ...HIGH_RATE, blockSize: 16 }),
      10,
      visitor,
    ),
  },
  ...[false, true].map(
    (blocksInMemory): PeerRow => ({
      group: 'limiter',
      workload: 'refusals in a flood, 10 clients',
      members: 1,
      peerName: `rate-limiter-flexible${blocksInMemory ? ', blocking in memory' : ''}`,
      ours: ourRefusals,
      peer: refusalsPerSecond((all) => all.flexibleRateLimiter(10, LOW_RATE, blocksInMemory)),
    }),
  ),
  {
    group: 'wait',
    workload: 'a lock per order',
    members: 1,
    peerName: 'redlock',
    ours: pacedWait((all) => all.orderLock(1), String),
    peer: pacedWait((all) => all.orderRedlock(1), String),
  },
  {
    ...tenLimiters,
    group: 'wait',
    workload: 'permits for 1,000 visitors',
    ours: pacedWait((all) => all.rateLimiter(1, HIGH_RATE), visitor),
    peer: pacedWait((all) => all.flexibleRateLimiter(1, HIGH_RATE), visitor),
  },
]

function visitor(): string {
  return `visitor-${Math.floor(Math.random() * 1_000)}`
}

/** Measures the median wait of one client that makes 50 calls a second. */
function pacedWait(
  create: (contenders: Contenders) => Promise<NamedCall>,
  name: (n: number) => string,
): Measure {
  return async (contenders, { seconds, warmUpSeconds }) => {
    const call = await create(contenders)
    const tally = new Tally()
    const warmAtMs = performance.now() + 1_000 * warmUpSeconds
    for (let n = 0; performance.now() < warmAtMs + 1_000 * seconds; n++) {
      const [startedMs, paced] = [performance.now(), setTimeout(PACED_INTERVAL_MS)]
      await call(name(n), 0)
      if (startedMs >= warmAtMs) tally.record(performance.now() - startedMs)
      await paced
    }
    return tally.quantileMs(0.5)
  }
}

function limiterRow(workload: string, clients: number, callers: number): PeerRow {
  return {
    group: 'limiter',
    workload,
    members: 1,
    peerName: 'rate-limiter-flexible',
    ours: callsPerSecond((all) => all.rateLimiter(clients, HIGH_RATE), callers, visitor),
    peer: callsPerSecond((all) => all.flexibleRateLimiter(clients, HIGH_RATE), callers, visitor),
  }
}

/** Each call starts in a new turn of the event loop, as a request to a web server does. */
function refusalsPerSecond(create: (contenders: Contenders) => Promise<NamedCall>): Measure {
  return async (contenders, timing) => {
    const call = await create(contenders)
    return measureRate(10, timing, (_, caller) => setImmediate().then(() => call('flood', caller)))
  }
}

function callsPerSecond(
  create: (contenders: Contenders) => Promise<NamedCall>,
  callers: number,
  name: (n: number) => string,
): Measure {
  return async (contenders, timing) => {
    const call = await create(contenders)
    return measureRate(callers, timing, (n, caller) => call(name(n), caller))
  }
}

function queueRow(
  group: PeerRow['group'],
  workload: string,
  measure: (queue: JobQueue, timing: Timing, open: () => Promise<JobQueue>) => Promise<number>,
): PeerRow {
  const using =
    (method: 'queue' | 'bullQueue'): Measure =>
    async (contenders, timing) => {
      const opened: JobQueue[] = []
      const open = async () => {
        const queue = await contenders[method](workload.replaceAll(/\W+/g, '-'))
        opened.push(queue)
        return queue
      }
      return measure(await open(), timing, open).finally(() =>
        Promise.all(opened.map((queue) => queue.close())),
      )
    }
  const [ours, peer] = [using('queue'), using('bullQueue')]
  return { group, workload, members: 1, peerName: 'BullMQ', ours, peer }
}

async function measureRate(
  callers: number,
  timing: Timing,
  call: (n: number, caller: number) => Promise<unknown>,
): Promise<number> {
  let n = 0
  const workload = createTimedWorkload(callers, (caller) => call(n++, caller))
  const [warmUp, measured] = [new Tally(), new Tally()]
  for (const tally of [warmUp, measured]) {
    await closedLoop(workload, tally === warmUp ? timing.warmUpSeconds : timing.seconds, tally)
    if (tally.failures > 0) throw new Error(`${tally.failures} calls failed: ${tally.firstFailure}`)
  }
  return measured.latenciesMs.length / measured.seconds
}

async function fill(queue: JobQueue, backlog: number): Promise<void> {
  const values = Array.from({ length: ITEMS_PER_CALL }, (_, n) => ({ n }))
  const calls = { length: CONSUMED_ITEMS / ITEMS_PER_CALL }
  for (let added = 0; added < backlog; added += CONSUMED_ITEMS)
    await Promise.all(Array.from(calls, () => queue.addMany(values)))
}

/** Measures running consumers after a warm-up. Each phase ends with its time or its items. */
function measureSteadyRate(
  consumers: readonly JobQueue[],
  handlers: number,
  timing: Timing,
  itemsPerSecond: number,
): Promise<number> {
  let [count, startedMs, isWarm] = [0, performance.now(), false]
  return new Promise((resolve) => {
    const handle = async () => {
      const passedMs = performance.now() - startedMs
      const seconds = isWarm ? timing.seconds : timing.warmUpSeconds
      if (++count < itemsPerSecond * seconds && passedMs < 1_000 * seconds) return
      if (isWarm) resolve((count * 1_000) / passedMs)
      ;[count, startedMs, isWarm] = [0, performance.now(), true]
    }
    for (const consumer of consumers) consumer.consume(handle, handlers)
  })
}

/** Measures a new consumer on the first 5,000 items of a backlog, its start included. */
async function measureConsumer(queue: JobQueue, backlog: number): Promise<number> {
  await fill(queue, backlog)
  const startedMs = performance.now()
  let count = 0
  await new Promise<void>((resolve) =>
    queue.consume(async () => {
      if (++count === CONSUMED_ITEMS) resolve()
    }, 100),
  )
  return (CONSUMED_ITEMS * 1_000) / (performance.now() - startedMs)
}
