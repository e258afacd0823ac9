/** A full store refuses producers, and stops nothing else. */

import { expect, test } from '@jest/globals'
import type { ConclaveError } from '../../client/index.js'
import { listSeeds } from '../support/depth.js'
import { forkRandom } from '../support/fork-random.js'
import type { SeededRandom } from '../support/random.js'
import { Bed } from './bed.js'
import { ROWS } from './calls/index.js'
import { fillStore, QUOTA_BYTES } from './fill-store.js'
import type { Prepared, Row } from './row.js'
import { runLaw } from './run-law.js'

const member = { quotaBackendBytes: QUOTA_BYTES }
const RATE = { limit: 1_000, intervalMs: 86_400_000 }

const listAlarms = (bed: Bed) => bed.settle(bed.other.client.maintenance.alarms())

/** Overwrites one key until history alone has reached the quota. */
async function addHistory({ other: { client } }: Bed): Promise<void> {
  const value = 'x'.repeat(2_000)
  await Promise.all(Array.from({ length: 60 }, () => client.kv.put('history', value)))
}

async function checkCall(bed: Bed, row: Row, { call }: Prepared): Promise<void> {
  let hasRun = false
  const callback = () => {
    hasRun = true
    return {}
  }
  const error = await bed.settle(call({ callback, limitMs: 20_000 }).then(nothing, keep))
  if (row.effect !== 'produces') {
    if (error) throw error
    if (row.callback !== 'none') await bed.sim.until('the callback', () => hasRun, 20_000)
  } else if (row.limit === 'waitMs' && row.name.includes('waits for room'))
    expect(error).toMatchObject({ timeoutReason: 'busy', outcomeUnknown: false })
  else expect(error).toMatchObject({ code: 'no-space', outcomeUnknown: false })
  if (row.effect === 'produces') expect(hasRun).toBe(false)
}

const nothing = () => undefined
const keep = (error: ConclaveError) => error

test('a full store refuses the calls that produce, and no others', () =>
  runLaw({
    // The set-up of `disarm` raises the CORRUPT alarm, under which the store cannot be filled.
    rows: ROWS.filter(({ effect, name }) => effect !== 'local' && !name.endsWith('.disarm')),
    bed: { member },
    rowsPerBedMax: 6,
    check: async ({ bed, rows, random, convict }) => {
      const prepared = await bed.settle(Promise.all(rows.map((row) => row.setUp(bed))))
      await bed.settle(fillStore(bed, random.between(84, 92) / 100))
      // `pause` gives the cluster 3 s, and a wait for a compaction can take longer. After it,
      // `compact` finds its revision gone.
      const mayWait = !rows.some(({ method }) => /(Registration|Node)\.pause|compact/.test(method))
      if (mayWait && random.chance(0.3)) await bed.settle(addHistory(bed))
      for (const [i, row] of rows.entries())
        await checkCall(bed, row, prepared[i]!).catch((why) => convict(row, why))
      await bed.sim.run(2_000)
      expect(await listAlarms(bed)).toEqual([])
    },
  }))

/** Runs a check in a bed of its own for each seed. */
async function forSeeds(count: number, check: (bed: Bed, random: SeededRandom) => Promise<void>) {
  for (const seed of listSeeds(count, 10 * count)) {
    const random = forkRandom(seed, 'law')
    const bed = await Bed.start(seed, { member, size: random.pick([1, 3]) })
    try {
      await check(bed, random)
      expect(await listAlarms(bed)).toEqual([])
    } catch (error) {
      throw new Error(`Seed ${seed}: ${error}`, { cause: error })
    } finally {
      await bed.stop()
    }
  }
}

/** Makes calls with increasing numbers from several callers, until one fails or `count` are made. */
async function repeat(callers: number, count: number, call: (i: number) => Promise<unknown>) {
  let next = 0
  const run = async () => {
    while (next < count) await call(next++)
  }
  const outcomes = await Promise.allSettled(Array.from({ length: callers }, run))
  return outcomes.find((one) => one.status === 'rejected')?.reason as ConclaveError | undefined
}

test('endless new names are refused, while known names, locks and other producers go on', () =>
  forSeeds(2, async (bed, random) => {
    const [{ app }, other] = [bed.own, bed.other.app]
    const result = 'x'.repeat(random.pick([0, 300, 3_000]))
    const keepMs = random.pick([undefined, 3_600_000])
    // Other data shortens the way to the refusal, and leaves room for small backlogs after it.
    await bed.settle(fillStore(bed, 0.5))
    const finished = new Set<number>()
    const isOnce = bed.seed % 2 === 0
    const use = (user: typeof app, i: number) =>
      isOnce
        ? user.once(['order', i], () => finished.add(i) && result, { keepMs })
        : user.limiter(['visitor', i], RATE).take()
    const error = await bed.settle(repeat(random.pick([1, 8]), 9_000, (i) => use(app, i)))
    expect(error).toMatchObject({ code: 'no-space', outcomeUnknown: false })
    expect(error!.message).toMatch(/^The store has no room for .*(order|visitor)/)
    for (const i of isOnce ? [...finished].slice(-10) : [0, 1])
      for (const user of [app, other])
        expect(await bed.settle<unknown>(use(user, i))).toEqual(
          isOnce ? result : expect.objectContaining({ granted: true }),
        )
    await bed.settle(other.lock('invoice', nothing))
    await bed.settle(other.queue('mails').enqueue('hello'))
  }))

test('a result is stored and read although the store has filled during the work', () =>
  forSeeds(4, async (bed, random) => {
    const keepMs = random.pick([undefined, 60_000])
    const [started, filled] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()]
    const work = () => {
      started.resolve()
      return filled.promise
    }
    const calls = [bed.own.app.once('report', work, { keepMs })]
    await bed.settle(started.promise)
    await bed.settle(fillStore(bed, 0.86))
    // These callers find no result, and get the lock or the result at about the same time.
    for (const { app } of [bed.other, bed.own]) calls.push(app.once('report', () => 'again'))
    await bed.sim.run(random.int(10))
    const result = 'x'.repeat(random.int(10_000))
    filled.resolve(result)
    expect(await bed.settle(Promise.all(calls))).toEqual([result, result, result])
  }))

test('history alone raises no alarm and fails no write, however fast it grows', () =>
  forSeeds(4, async (bed, random) => {
    const { app, keyspace } = bed.own
    await bed.settle(fillStore(bed, random.pick([0, 0.5, 0.86])))
    const bytes = random.pick([500, 5_000])
    const value = 'x'.repeat(bytes)
    const put = () => keyspace.kv.put('k', value)
    const lock = (i: number) => app.lock(['order', i], nothing)
    const [callers, count] = [random.pick([1, 20]), QUOTA_BYTES / bytes]
    const writers = [repeat(callers, count, put), repeat(callers, 300, lock)]
    expect(await bed.settle(Promise.all(writers))).toEqual([undefined, undefined])
  }))
