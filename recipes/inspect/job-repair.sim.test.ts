/** A row of a job's history can be run again, and a backfill can be stopped. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { CronSimulation } from '../../test/support/simulated-cluster/cron-simulation.js'
import { readFindingLines } from '../../test/support/simulated-cluster/findings.js'
import { runName } from '../cron/store/keys.js'
import { toSpan } from '../cron/store/repairs.js'
import { toRowId } from '../cron/store/rows.js'
import { Inspector } from '../index.js'
import { mergeHistory } from './wording.js'

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

test('a rerun runs exactly the missed ticks, and repairs their row', async () => {
  const a = sim.createNode('a', { work: 0 })
  const inspector = new Inspector(a.worker.client)
  await sim.put(a, {
    name: 'work',
    schedule: '* * * * * *',
    endMs: sim.wallMs + 5_000,
    graceMs: 1_000,
  })
  await sim.run(10_000)
  await sim.settle(a.cron.start())
  await sim.run(1_000)
  const row = (await sim.settle(inspector.runs('work'))).dropped[0]!
  expect(await sim.settle(readFindingLines(a.worker.client))).toEqual([
    expect.stringContaining(toRowId(row)),
  ])
  await sim.settle(inspector.rerun('work', toRowId(row)))
  await sim.run(1_000)
  expect(sim.ticks('work')).toEqual(
    Array.from({ length: row.count }, (_, i) => row.fromMs / 1_000 + i),
  )
  expect((await sim.settle(inspector.runs('work'))).dropped).toEqual([{ ...row, isRepaired: true }])
  expect(await sim.settle(readFindingLines(a.worker.client))).toEqual([])
  expect((await sim.failure(inspector.rerun('work', 'other'))).code).toBe('not-found')
})

test('a row of paused ticks is repaired once, also after its runs have left the history', async () => {
  const a = await sim.startNode('a', { work: 0 })
  const inspector = new Inspector(a.worker.client)
  await sim.put(a, { name: 'work', schedule: '@every 50ms', historyMax: 5 })
  await sim.settle(a.cron.pause({ job: 'work' }))
  await sim.run(10_000)
  await sim.put(a, { name: 'work', historyMax: 5 })
  await sim.settle(a.cron.resume({ job: 'work' }))
  const row = (await sim.settle(inspector.runs('work'))).dropped[0]!
  for (const runs of [row.count, 0]) {
    expect(await sim.settle(inspector.rerun('work', toRowId(row)))).toMatchObject({ runs })
    await sim.run(5_000)
  }
  const { items, dropped } = await sim.settle(inspector.runs('work'))
  expect([sim.calls.length, items.length < 20]).toEqual([row.count, true])
  expect([row.count >= 200, dropped]).toEqual([true, [{ ...row, isRepaired: true }]])
})

test.each([1, 2, 20])(
  'pages of %d rows list the repairs in the order in which they ran',
  async (limit) => {
    const a = sim.createNode('a')
    const inspector = new Inspector(a.worker.client)
    const ran: number[] = []
    a.cron.handle(
      'work',
      ({ scheduledMs }) => ran.unshift(scheduledMs) <= 3 && Promise.reject(new Error('no')),
    )
    await sim.settle(a.cron.start())
    await sim.put(a, { name: 'work', schedule: '* * * * * *', runsMax: 6 })
    await sim.run(4_500)
    const [third, , first] = ran.slice(-3)
    for (const ms of [third!, first!]) {
      await sim.settle(inspector.rerun('work', runName(ms)))
      await sim.run(100)
    }
    await sim.run(3_000)
    const shown: number[] = []
    let after: string | undefined
    do {
      const page = await sim.settle(inspector.runs('work', { limit, after }))
      shown.push(...mergeHistory(page.items, page.dropped).map((row) => toSpan(row).fromMs))
      after = page.next
    } while (after)
    expect([shown.length, shown]).toEqual([8, ran])
  },
)

test('a rerun has the data of its trigger, and is refused if the history lacks that', async () => {
  const a = sim.createNode('a')
  const { client } = a.worker
  const seen: unknown[] = []
  a.cron.handle('work', ({ data }) => Promise.reject(new Error(`no ${seen.push(data)}`)))
  await sim.settle(a.cron.start())
  await sim.put(a, { name: 'work', data: 'usual' })
  const rerun = (run: string) => new Inspector(client).rerun('work', run)
  let run = ''
  for (const options of [{}, { data: 7 }]) {
    run = await sim.settle(a.cron.trigger('work', options))
    await sim.run(1_000)
    await sim.settle(rerun(run))
    await sim.run(1_000)
  }
  expect(seen).toEqual(['usual', 'usual', 7, 7])
  const key = `cron/g/history/work/${run}`
  const { data: _, ...as06 } = (await sim.settle(client.kv.get(key)))!.json() as { data: unknown }
  await sim.settle(client.kv.put(key, JSON.stringify(as06)))
  expect((await sim.failure(rerun(run))).code).toBe('failed-precondition')
})

test('the repair of a skipped trigger is refused, because its data is gone', async () => {
  const a = await sim.startNode('a', { work: 1_000 })
  const inspector = new Inspector(a.worker.client)
  await sim.put(a, { name: 'work', overlap: 'skip' })
  for (const data of [1, 2]) await sim.settle(a.cron.trigger('work', { data }))
  await sim.run(2_000)
  const row = (await sim.settle(inspector.runs('work'))).dropped[0]!
  expect((await sim.failure(inspector.rerun('work', toRowId(row)))).message).toMatch(
    /does not keep the data of a skipped trigger/,
  )
})

test('the backfills of a job can be stopped without its other runs, and share a row', async () => {
  const a = await sim.startNode('a', { work: 1_000 })
  await sim.put(a, { name: 'work', schedule: '0 0 1 1 *' })
  await sim.settle(a.cron.backfill('work', Date.UTC(1971, 0), Date.UTC(2024, 0)))
  await sim.run(100)
  await sim.settle(a.cron.trigger('work'))
  expect(await sim.settle(a.cron.cancelKind('work', 'retries', {}))).toBe(0)
  expect(await sim.settle(a.cron.cancelKind('work', 'backfills', {}))).toBe(53)
  await sim.run(5_000)
  expect(await sim.settle(new Inspector(a.worker.client).runs('work'))).toMatchObject({
    items: [{ cause: 'trigger', outcome: 'success' }, { outcome: 'cancelled' }],
    dropped: [{ cause: 'cancelled', count: 52 }],
  })
})

test('the row of cancelled runs leaves out those that have started during the call', async () => {
  const [a, b] = [await sim.startNode('a', { work: 1_000 }), sim.createNode('b')]
  await sim.put(a, { name: 'work' })
  for (let i = 0; i < 5; i++) await sim.settle(a.cron.trigger('work'))
  const held = b.worker.injectFault(
    'Txn',
    'held',
    (txn) => 'compare' in txn && `${txn.compare}` !== '',
  )
  const cancelled = b.cron.cancel('work')
  const send = await sim.settle(held)
  await sim.run(2_500)
  await sim.settle(send())
  expect(await sim.settle(cancelled)).toBe(3)
  expect((await sim.settle(new Inspector(b.worker.client).runs('work'))).dropped).toMatchObject([
    { count: 2 },
  ])
})

test('a job that pauseOnFailure has stopped is a finding until it is resumed', async () => {
  const a = sim.createNode('a')
  a.cron.handle('work', ({ data }) => data && Promise.reject(new Error('no')))
  await sim.settle(a.cron.start())
  await sim.put(a, { name: 'work', pauseOnFailure: true })
  for (const data of [true, false]) await sim.settle(a.cron.trigger('work', { data }))
  await sim.run(1_000)
  expect(await sim.settle(readFindingLines(a.worker.client))).toEqual([
    expect.stringContaining('paused after a failure'),
  ])
  await sim.settle(a.cron.resume({ job: 'work' }))
  expect(await sim.settle(readFindingLines(a.worker.client))).toEqual([])
})

test.each([
  ['pauses', true],
  ['pauses', false],
  ['changes in a pause', true],
  ['changes in a pause', false],
  ['changes', false],
])('after twelve %s, each tick has run or has one row; with a node: %s', async (kind, hasNode) => {
  const a = sim.createNode('a', { work: 0 })
  const inspector = new Inspector(a.worker.client)
  if (hasNode) await sim.settle(a.cron.start())
  const put = (i: number) => sim.put(a, { name: 'work', schedule: `${i % 2}/2 * * * * *` })
  await sim.run(2_500 - (sim.wallMs % 2_000))
  await put(0)
  if (kind === 'changes in a pause') await sim.settle(a.cron.pause({ job: 'work' }))
  for (let i = 1; i <= 12; i++) {
    if (kind === 'pauses') await sim.settle(a.cron.pause({ job: 'work' }))
    await sim.run(2_000)
    if (kind === 'pauses') await sim.settle(a.cron.resume({ job: 'work' }))
    await sim.run(2_000)
    if (kind !== 'pauses') await put(i)
  }
  await sim.put(a, { name: 'work' })
  await sim.settle(a.cron.start())
  await sim.run(1_000)
  const { dropped } = await sim.settle(inspector.runs('work'))
  expect(dropped.reduce((sum, { count }) => sum + count, sim.calls.length)).toBe(24)
})

test('a row of paused ticks stays repaired after its pause is no longer kept', async () => {
  const a = await sim.startNode('a', { work: 0 })
  const inspector = new Inspector(a.worker.client)
  const readOldest = async () => (await sim.settle(inspector.runs('work'))).dropped.at(-1)!
  await sim.put(a, { name: 'work', schedule: '* * * * * *' })
  let id = ''
  for (let i = 0; i < 9; i++) {
    await sim.settle(a.cron.pause({ job: 'work' }))
    await sim.run(1_500)
    id ||= toRowId(await readOldest())
    if (i === 0) await sim.settle(inspector.rerun('work', id))
    await sim.run(100)
    await sim.settle(a.cron.resume({ job: 'work' }))
    await sim.run(1_400)
  }
  expect(await sim.settle(inspector.rerun('work', id))).toMatchObject({ runs: 0 })
})

test('the record of a job does not grow with the changes whose ticks have run', async () => {
  const a = await sim.startNode('a', { work: 0 })
  const sizes: number[] = []
  for (let i = 0; i < 20; i++) {
    await sim.put(a, { name: 'work', runAtMs: sim.wallMs + (i < 10 ? 100 : 60_000) })
    await sim.run(200)
    sizes.push((await sim.settle(a.worker.client.kv.get('cron/g/jobs/work')))!.value.length)
  }
  expect(Math.max(...sizes)).toBeLessThan(sizes[4]! + 20)
})

test.each([
  ['b', 1],
  [undefined, 1],
  ['a', 0],
])('after a backfill with the data %s, one with a has %d run to repair', async (data, runs) => {
  const a = sim.createNode('a')
  const inspector = new Inspector(a.worker.client)
  let calls = 0
  a.cron.handle('work', () => calls++ === 0 && Promise.reject(new Error('no')))
  await sim.settle(a.cron.start())
  await sim.put(a, { name: 'work', schedule: '@yearly' })
  for (const one of ['a', data]) {
    await sim.settle(a.cron.backfill('work', Date.UTC(2020, 0), Date.UTC(2021, 0), { data: one }))
    await sim.run(100)
  }
  const { items } = await sim.settle(inspector.runs('work'))
  const row = items.find(({ outcome }) => outcome === 'failure')!
  expect(row.isRepaired ?? false).toBe(runs === 0)
  expect(await sim.settle(inspector.rerun('work', toRowId(row)))).toMatchObject({ runs })
})
