/** A callback that never read its signal cannot have obeyed it, so it keeps its work while its key stands. */

import { deepStrictEqual } from 'node:assert'
import { inspect } from 'node:util'
import { expect, test } from '@jest/globals'
import type { Compare } from '../../client/index.js'
import { Cron, Queue, type QueueItem } from '../../recipes/index.js'
import type { SeededRandom } from '../support/random.js'
import type { Bed } from './bed.js'
import { ROWS } from './calls/index.js'
import { nothing, type Prepared, type Row, rows } from './row.js'
import { oneByOne, runLaw } from './run-law.js'
import type { Scene, Side } from './scene.js'

const KINDS = {
  item: /^Queue\.consume/,
  tick: /schedule|^Cron\.start|^GoJob\.addJob/,
  once: /\.once/,
  leader: /\.lead$|^LeaderSelector|^Shards\.run/,
  lock: /\.lock|(Mutex|Lock|Side|Semaphore)\.using/,
}
type Kind = keyof typeof KINDS
const kindOf = ({ name }: Row) =>
  (Object.keys(KINDS) as Kind[]).find((one) => KINDS[one].test(name))

/** The callbacks of these calls hold no key. */
const WITHOUT_KEY = /^KvClient\.update|\.drain$|^Service\.using|^checkAll|^Topic\.listen/
/** The abort calls the task's `stop`, so the task has taken its signal. */
const EXEMPT = 'GoJob.addJob'

const CALLBACK_ROWS = ROWS.filter(
  ({ name, callback }) => /work|handler/.test(callback) && !WITHOUT_KEY.test(name),
)

interface Handle {
  readonly signal: AbortSignal
  readonly held?: boolean
  readonly job?: string
  guard(): Compare[]
}

/** What a callback does with its argument at its start and at its end, and whether that tells it to stop. */
const HABITS: Record<string, { start?(one: Handle): unknown; end?(one: Handle): unknown }> = {
  'ignores its signal': {},
  'logs its argument': { start: inspect, end: inspect },
  'asks once whether it holds': { start: (one) => one.held },
  'reads its signal first': { start: (one) => one.signal },
  'reads its signal last': { end: (one) => one.signal },
  'reads it in a spread': { start: (one) => ({ ...one }).signal ?? one.signal },
  'reads held last': { end: (one) => one.held ?? one.signal },
  throws: { end: () => Promise.reject(new Error('declined')) },
}

/** Each starts an event. Only a cut lets the lease expire. */
const EVENTS = {
  async outage({ sim: { members } }: Bed, ms: number) {
    await members.kill(members.machines[0]!)
    await members.run(ms)
    await members.boot(members.machines[0]!)
  },
  async cut({ sim, own }: Bed, ms: number) {
    sim.cut(own.worker)
    await sim.run(ms + 3_000)
    sim.heal()
  },
  deploy: async ({ own }: Bed) => void own.app.close(),
}
type Event = keyof typeof EVENTS

const RESULT = 'first result'
const LATER_MS = 12_000

/** Makes the call. The first call of its callback lasts until `finish`. */
async function start(row: Row, bed: Bed, habit: (typeof HABITS)[string], length = 1) {
  const prepared = await bed.settle(row.setUp(bed))
  const [started, finished] = [Promise.withResolvers<Handle>(), Promise.withResolvers<void>()]
  const seen = { calls: 0, argumentCount: 0, outcome: 'pending' }
  const callback = async (...args: [Handle]) => {
    if (seen.calls++ > 0) return 'later result'
    seen.argumentCount = args.length
    started.resolve(args[0])
    habit.start?.(args[0])
    await finished.promise
    await habit.end?.(args[0])
    return RESULT
  }
  Object.defineProperty(callback, 'length', { value: length })
  const called = prepared.call({ callback })
  called.then(
    () => (seen.outcome = 'returned'),
    ({ code }) => (seen.outcome = code ?? 'thrown'),
  )
  const handle = await bed.settle(started.promise)
  await bed.sim.run(1_500)
  return { prepared, handle, seen, called, finish: finished.resolve }
}

/** Whether the others see the first call of the callback as finished work. */
async function hasCounted(row: Row, bed: Bed, { name, readBack }: Prepared, { job }: Handle) {
  if (job === undefined)
    return (await bed.settle(Promise.race([readBack!().catch(nothing), bed.sleep(500)]))) === RESULT
  const cron = row.name.startsWith('Coordinator')
    ? new Cron(bed.other.client, 'orders', { prefix: 'conclave/cron' })
    : new Cron(bed.other.keyspace, row.name === EXEMPT ? name : job)
  return (await bed.settle(cron.history(job, { limit: 100 }))).at(-1)?.outcome === 'success'
}

async function isStanding(row: Row, bed: Bed, handle: Handle): Promise<boolean> {
  const { client, keyspace } = bed.other
  const txn = (isOwned(row, bed) ? client : keyspace).txn().if(...handle.guard())
  return (await bed.settle(txn.commit())).succeeded
}

function isOwned({ name }: Row, { own }: Bed): boolean {
  return (
    /^Coordinator|^Shards/.test(name) || (!own.isStandalone && /^Queue|Side|^Semaphore/.test(name))
  )
}

function draw(row: Row, bed: Bed, random: SeededRandom) {
  const kind = kindOf(row)!
  const event: Event = random.weighted({ outage: 3, cut: 1, deploy: isOwned(row, bed) ? 3 : 0 })
  const habit = random.chance(0.4) ? 'ignores its signal' : random.pick(Object.keys(HABITS))
  const length = random.weighted({ 0: 1, 1: 6, 2: 1 })
  const hasRead =
    habit.startsWith('reads') || row.name === EXEMPT || (kind === 'item' && `${length}` !== '1')
  const stallMs = random.between(11_000, 20_000)
  // Signals abort 5 to 9 s into a stall. A deploy aborts them after 20 s, and those of locks after 22.5 s.
  const isEarly = kind !== 'leader' && random.chance(0.2)
  const isToldFirst = (kind === 'item' || kind === 'tick') && !habit.includes('held')
  const lateMs =
    event === 'deploy'
      ? random.between(isToldFirst ? 20_100 : 22_600, 23_700)
      : random.between(9_500, 29_000)
  const endMs = isEarly ? random.between(1, 4_000) : lateMs
  return { kind, event, habit, length: Number(length), hasRead, stallMs, isEarly, endMs }
}

test('the law knows the kind of each callback', () => {
  expect(CALLBACK_ROWS.filter((row) => !kindOf(row))).toEqual([])
})

test('a return counts unless the callback may have obeyed its signal, or its key is gone', () =>
  runLaw({
    // The law changes nothing for locks, so each seed takes only a few of them.
    rows: [
      ...CALLBACK_ROWS,
      ...Array(3).fill(CALLBACK_ROWS.filter((row) => /item|once/.test(kindOf(row)!))),
    ].flat(),
    period: 5,
    rowsPerBedMax: 1,
    check: oneByOne(async (row, { bed, random }) => {
      const drawn = draw(row, bed, random)
      const { kind, event, habit, length, hasRead, stallMs, isEarly, endMs } = drawn
      const { prepared, handle, seen, finish } = await start(row, bed, HABITS[habit]!, length)
      const startMs = bed.sim.now
      const runUntil = (ms: number) => bed.sim.run(Math.max(0, startMs + ms - bed.sim.now))
      const check = (actual: object, expected: object) =>
        deepStrictEqual(actual, expected, `${inspect(actual)} with ${JSON.stringify(drawn)}`)
      void bed.sleep(endMs).then(finish)
      await EVENTS[event](bed, stallMs)
      await runUntil(endMs - 500)
      const stands = await isStanding(row, bed, handle)
      if (event !== 'cut' && bed.sim.now < startMs + endMs) check({ stands }, { stands: true })
      await runUntil(Math.max(endMs, stallMs + 3_000) + LATER_MS)
      if (kind === 'leader')
        return check({ stands: await isStanding(row, bed, handle) }, { stands: false })

      const isOwnFailure = habit === 'throws'
      if (kind === 'lock') {
        const outcome = isOwnFailure ? 'thrown' : isEarly ? 'returned' : 'lost'
        return check({ outcome: seen.outcome }, { outcome })
      }
      const counts = !isOwnFailure && event !== 'cut' && (isEarly || !hasRead)
      check({ counts: await hasCounted(row, bed, prepared, handle) }, { counts })
      if (kind === 'item') check({ count: seen.argumentCount }, { count: length === 1 ? 1 : 2 })
      const reports = bed.own.logged.filter((line) => /process lost|run again/.test(line))
      if (counts) check({ reports }, { reports: [] })
      else if (event !== 'deploy' && !isOwnFailure) check({ is: reports.length > 0 }, { is: true })
      if (counts && row.name !== EXEMPT) check({ calls: seen.calls }, { calls: 1 })
      if (kind !== 'once' || isOwnFailure) return
      const isUp = event === 'deploy' || endMs > stallMs + 5_000
      const isDown = event !== 'deploy' && Math.max(endMs, 9_000) + 5_100 < stallMs
      const outcomes = [
        ...(isDown || !counts ? [] : ['returned']),
        ...((counts && isUp) || (hasRead && !isEarly) ? [] : ['outcome-unknown']),
        ...(counts ? [] : ['lost']),
      ]
      if (!outcomes.includes(seen.outcome)) check({ outcome: seen.outcome }, { outcomes })
    }),
  }))

test('after a loss, a leader that has read its signal has 25 s to stop, and another has no limit', () =>
  runLaw({
    rows: CALLBACK_ROWS.filter((row) => kindOf(row) === 'leader'),
    period: 3,
    seeds: [9, 90],
    check: oneByOne(async (row, { bed, random }) => {
      const hasRead = random.chance(0.6)
      const habit = hasRead ? 'reads its signal first' : 'logs its argument'
      const { handle } = await start(row, bed, HABITS[habit]!)
      await EVENTS.outage(bed, 11_000)
      // The loss was 5 to 9 s into the stall.
      await bed.sim.run(18_000)
      expect(await isStanding(row, bed, handle)).toBe(true)
      await bed.sim.run(18_000)
      expect(await isStanding(row, bed, handle)).toBe(!hasRead)
    }),
  }))

const LIMIT = { handlerTimeoutMs: 23_000 }
const KEEP = { attemptsMax: 1, keep: { done: { count: 9 } } }
const open = (s: Side) => new Queue(s.client, s.name, KEEP)
const fill = (s: Scene) => open(s.other).enqueue(1, { id: 'a', group: 'g' })
const soon = (s: Side) => new Date(s.client.clock.wall() + 500)

/** Calls with a time limit, which the table does not have. */
const LIMITED_ROWS = [
  ...rows('Queue', 'writes handler result', fill, (_, c) => open(c.other).result('a'), {
    consume: (_, c) => open(c).consume(c.callback, LIMIT),
  }),
  ...rows('Coordinator', 'writes handler', nothing, {
    schedule: (_, c) => c.app.schedule('a', soon(c), c.callback, LIMIT),
  }),
  ...rows('Coordinator', 'writes work result', nothing, (_, c) => c.other.app.once('a', nothing), {
    once: (_, c) => c.app.once('a', c.callback, LIMIT),
  }),
]

test('after a stall, only a cancellation or the time limit keeps such work from counting', () =>
  runLaw({
    rows: LIMITED_ROWS,
    period: 1,
    seeds: [10, 100],
    rowsPerBedMax: 1,
    check: oneByOne(async (row, { bed, random }) => {
      const kind = kindOf(row)
      const [ending, isStalled] = [random.pick(['return', 'limit', 'cancel']), random.chance(0.7)]
      const acks = kind === 'item' && random.chance(0.5)
      const end = (item: Handle) => acks && (item as QueueItem).ack({ result: RESULT })
      const { prepared, handle, called, finish } = await start(row, bed, { end })
      await (isStalled ? EVENTS.outage(bed, 11_000) : bed.sim.run(11_000))
      await bed.sim.run(6_000)
      const queue = new Queue(bed.other.client, prepared.name)
      const cancels = ending === 'cancel' && kind !== 'once'
      if (cancels)
        await bed.settle<unknown>((kind === 'item' ? queue : ((await called) as Cron)).cancel('a'))
      await bed.sim.run(ending === 'limit' ? 6_000 : 1_000)
      finish()
      await bed.sim.run(3_000)
      const counts = await hasCounted(row, bed, prepared, handle)
      const drawn = { ending, isStalled, acks }
      expect({ ...drawn, counts }).toEqual({ ...drawn, counts: !cancels && ending !== 'limit' })
      if (counts && kind === 'item')
        expect(await bed.settle(queue.get('a'))).toMatchObject({ state: 'done', attempts: 1 })
    }),
  }))
