/** The history of a queue and the search by value, on a virtual clock. */

import { describe, expect, test } from '@jest/globals'
import { createContext } from '../../dashboard/api/context.js'
import { Params } from '../../dashboard/api/params.js'
import type { QueueHistory } from '../../dashboard/api/queues/history.js'
import { SharedReads } from '../../dashboard/api/queues/shared-reads.js'
import { queries } from '../../dashboard/api/queues.js'
import { Queue } from '../../recipes/index.js'
import { computeThroughput } from '../../recipes/inspect/queue/throughput.js'
import { cleanups } from '../support/cleanups.js'
import { RecipeSimulation } from '../support/simulated-cluster/recipe-simulation.js'

async function start() {
  const sim = await RecipeSimulation.start()
  cleanups.push(() => sim.stop())
  const [{ client }, dashboard] = [sim.worker('app'), sim.worker('dashboard')]
  const settings = {
    isReadOnly: true,
    prefix: 'conclave',
    sharedReads: new SharedReads(dashboard.clock),
  }
  const prepare = async (values: object) => {
    const params = new Params({ path: 'mails', ...values })
    const visitor = { client: dashboard.client, isLoggedIn: false }
    return [await createContext(visitor, settings, params, undefined), params] as const
  }
  const ask = async (values = {}) => queries.queueHistory(...(await prepare(values)))
  const readHistory = async (values = {}): Promise<QueueHistory> => {
    const history = await sim.settle(ask(values))
    return history.isComplete ? history : sim.run(1_000).then(() => readHistory(values))
  }
  const search = async (values: object) =>
    sim.settle(queries.itemsContaining(...(await prepare(values))))
  const queue = new Queue<string>(client, 'mails', { attemptsMax: 1, keep: { done: {} } })
  const add = (count: number, value = 'mail') =>
    sim.settle(queue.enqueueMany(Array.from({ length: count }, () => ({ value }))))
  return { sim, client, dashboard, queue, add, ask, readHistory, search }
}

describe('the history', () => {
  test('goes back to the last change, and has the work of a consumer that has left', async () => {
    const { sim, queue, add, readHistory } = await start()
    const consumer = queue.consume(() => {})
    await sim.run(70_000)
    await add(5)
    await sim.run(300)
    await sim.settle(consumer.close())
    await sim.settle(queue.close())
    await sim.run(16 * 60_000)
    const { spanMs, samples } = await readHistory()
    expect(spanMs).toBe(2 * 3_600_000)
    expect(samples.length).toBeLessThanOrEqual(61)
    const rates = samples.slice(1).map((one, i) => computeThroughput(samples[i]!, one))
    expect(
      rates.reduce((sum, one) => sum + (one.ackedPerSecond * one.spanMs) / 1_000, 0),
    ).toBeCloseTo(5)
    expect(await readHistory({ span: 900_000 })).toMatchObject({ spanMs: 900_000 })
    await expect(readHistory({ span: 1 })).rejects.toMatchObject({ code: 'invalid-argument' })
  })

  test('has no sample of a compacted time, and reports a time that is lost while it reads', async () => {
    const { sim, client, dashboard, add, ask, readHistory } = await start()
    const grow = async () => {
      await add(1)
      const { revision } = await sim.settle(client.kv.put('other', ''))
      await sim.run(5_000)
      return revision
    }
    const [, second, third] = [await grow(), await grow(), await grow()]
    const listDepths = ({ samples }: QueueHistory) => [
      ...new Set(samples.map(({ depth }) => depth)),
    ]
    await sim.settle(client.kv.compact(second))
    const held = dashboard.injectFault(
      'RevisionAt',
      'held',
      (request) => (request as { timeMs: number }).timeMs < client.clock.wall() - 1_000,
    )
    const reading = ask()
    const resume = await sim.settle(held)
    await sim.settle(client.kv.compact(third))
    await resume()
    const history = await sim.settle(reading)
    expect(listDepths(history)).toEqual([3])
    expect(history.gapsMs.length).toBeGreaterThan(2)
    expect((await readHistory()).gapsMs).toEqual([])
  })

  test('is read once for all visitors, and with rests if reads are slow', async () => {
    const { sim, dashboard, add, ask, readHistory } = await start()
    await add(3)
    await sim.run(50_000)
    dashboard.link.distanceMs = 100
    const at = Math.floor(dashboard.clock.wall())
    const askAll = () => sim.settle(Promise.all(Array.from({ length: 10 }, () => ask({ at }))))
    for (let i = 0; i < 9; i++) await askAll()
    const [{ samples, isComplete }] = (await askAll()) as [QueueHistory]
    expect(isComplete).toBe(false)
    expect(samples.length).toBeLessThan(15)
    // Each of the 100 calls looks up the shown moment and the start of the history.
    expect(dashboard.calls.get('RevisionAt')).toBeLessThan(215)
    expect((await readHistory({ at })).samples.length).toBeGreaterThan(45)
  })
})

describe('a search by value', () => {
  test('finds each item once, although items finish between its steps', async () => {
    const { sim, client, queue, add, search } = await start()
    await add(30)
    const first = await search({ search: 'MAIL' })
    expect(first).toMatchObject({ searched: 20, total: 30 })
    await sim.settle((await sim.settle(queue.receive())).ack())
    const rest = { search: 'MAIL', after: first.next, revision: first.revision }
    const second = await search(rest)
    expect(second).toMatchObject({ searched: 10, next: undefined })
    expect(new Set([...first.matches, ...second.matches].map(({ id }) => id)).size).toBe(30)
    await sim.settle(client.kv.compact(first.revision + 1))
    await expect(search(rest)).rejects.toThrow('Search again')
  })

  test.each([
    ['10,000 items', 10_001, 1, 10_000],
    ['16 MiB', 17, 1_000_000, 16],
  ])('stops after %s, and goes on from there', async (_, count, length, searched) => {
    const { add, search } = await start()
    await add(count, 'x'.repeat(length))
    await add(1, `${'x'.repeat(length)}Ada`)
    const first = await search({ search: 'ada' })
    expect(first).toMatchObject({ searched, matches: [] })
    expect(await search({ search: 'ada', after: first.next })).toMatchObject({
      searched: 2,
      matches: [{ state: 'ready', excerpt: expect.stringContaining('xAda') }],
    })
  })

  test('counts the values that were not kept, and refuses bad input', async () => {
    const { sim, queue, add, search } = await start()
    await add(1, 'x'.repeat(20_000))
    await sim.settle((await sim.settle(queue.receive())).ack())
    expect(await search({ search: 'x' })).toMatchObject({ skipped: 1, matches: [] })
    for (const bad of [
      { search: '' },
      { search: 'x'.repeat(201) },
      { search: 'x', after: 'other/' },
    ])
      await expect(search(bad)).rejects.toMatchObject({ code: 'invalid-argument' })
  })
})
