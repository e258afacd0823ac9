/** Queues that the second release of 0.1 stored, and its producers and consumers beside today's. */

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { type Client, connect } from '../../client/index.js'
import { Queue, type QueueOptions } from '../../recipes/index.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { buildRelease, describeReleased, type ReleasedBuild } from './released-build.js'

const YEAR_MS = 365 * 86_400_000

describeReleased('queues of the released version and this one', () => {
  let build: ReleasedBuild
  let cluster: ProcessCluster
  const clients: Client[] = []
  const warnings: string[] = []

  beforeAll(async () => {
    build = await buildRelease('0.1-second')
    cluster = await ProcessCluster.start(1, { flags: ['--storage=memory'] })
  })
  afterEach(() => {
    for (const client of clients.splice(0)) client.close()
    warnings.length = 0
  })
  afterAll(async () => {
    await cluster?.stop()
  })

  /** Opens a queue on a client of its own. */
  async function open(version: 'old' | 'new', name: string, options: QueueOptions<string> = {}) {
    const old = { ...(await build.importClient()), ...(await build.importRecipes()) }
    const api = version === 'old' ? old : { connect, Queue }
    const log = { ...silentLog, warn: (line: string) => warnings.push(line) }
    clients.push(api.connect({ endpoints: cluster.endpoints, log, timeoutMs: 30_000 }))
    return new api.Queue<string>(clients.at(-1)!, name, { owner: version, ...options })
  }

  test('a stored queue opens whole', async () => {
    const old = await open('old', 'stored', { attemptsMax: 1, lengthMax: 10 })
    const ids = ['done', 'dead', 'inflight', 'ready']
    await old.enqueueMany(ids.map((id) => ({ id, value: id })))
    await old.enqueue('delayed', { id: 'delayed', delayMs: 3_600_000, priority: 5 })
    await (await old.receive()).ack()
    await (await old.receive()).nack({ reason: new RangeError('too far') })
    await old.receive()

    const queue = await open('new', 'stored', { lengthMax: 10, backoffMs: () => 0 })
    const [before, after] = [await old.inspect(), await queue.inspect()]
    for (const part of ['ready', 'delayed', 'inflight', 'dead'] as const)
      expect(JSON.stringify(after[part])).toBe(JSON.stringify(before[part]))
    for (const id of ['dead', 'inflight', 'ready', 'delayed'])
      expect(await queue.get(id)).toMatchObject({ state: id, value: id })
    const error = 'RangeError: too far'
    expect(await queue.dead.list()).toMatchObject([{ error, failure: { message: error } }])
    const again = await queue.enqueueMany(ids.map((id) => ({ id, value: 'again' })))
    expect(again.map(({ duplicate }) => duplicate)).toEqual([true, true, true, true])

    await old.close()
    await queue.dead.requeueAll()
    await queue.changeDelay('delayed', 0)
    const items = await queue.claim({ max: 10 })
    expect(items.map(({ value, attempt }) => `${value} ${attempt}`)).toEqual([
      'delayed 1',
      'inflight 2',
      'ready 1',
      'dead 1',
    ])
  })

  test('producers and consumers of both lose and double nothing', async () => {
    const options = { lengthMax: 40, attemptsMax: 2, backoffMs: () => 0 }
    const queues = [await open('old', 'mixed', options), await open('new', 'mixed', options)]
    const acked: string[][] = [[], []]
    for (const [i, queue] of queues.entries()) {
      const consumer = queue.consume(
        ({ value, attempt }) => {
          if (value.endsWith('00') || (value.endsWith('7') && attempt === 1)) throw new Error('no')
        },
        { concurrency: 4, prefetch: 4 },
      )
      consumer.on('acked', ({ value }) => acked[i]!.push(value))
    }
    const values = Array.from({ length: 300 }, (_, i) => `${i}`)
    const produce = async (queue: Queue<string>, all: readonly string[]) => {
      for (const value of all) await queue.enqueue(value, { id: value, whenFull: 'wait' })
    }
    // Both versions enqueue every id.
    await Promise.all([produce(queues[0]!, values), produce(queues[1]!, [...values].reverse())])
    await waitFor('an empty queue', async () => (await queues[1]!.length()) === 0)
    await Promise.all(queues.map((queue) => queue.close()))
    expect(acked.flat().sort()).toEqual(values.filter((value) => !value.endsWith('00')).sort())
    expect(acked.map(({ length }) => length > 0)).toEqual([true, true])
    for (const { dead } of queues)
      expect(await dead.list()).toMatchObject(
        ['100', '200'].map((value) => ({ value, attempts: 2, error: 'Error: no' })),
      )
  })

  test('producers of both fill a queue exactly', async () => {
    const options = { lengthMax: 150 }
    const queues = [await open('old', 'full', options), await open('new', 'full', options)]
    const fill = async (queue: Queue<string>) => {
      for (;;) await queue.enqueueMany([{ value: 'x' }, { value: 'y' }])
    }
    for (const filling of queues.map((queue) => fill(queue).catch(({ code }) => code)))
      expect(await filling).toBe('queue-full')
    expect(await queues[0]!.length()).toBe(150)
  })

  test('old consumers respect long delays and changes by id', async () => {
    const [early, queue] = [await open('old', 'changed'), await open('new', 'changed')]
    await queue.enqueue('first')
    await (await early.receive()).ack()
    for (const id of ['years', 'removed', 'replaced'])
      await queue.enqueue(id, { id, delayMs: 50 * YEAR_MS, priority: 1 })
    await queue.remove('removed')
    await queue.replace('replaced', 'new value', { delayMs: 0, priority: 0 })
    for (const old of [early, await open('old', 'changed')]) {
      const items = await old.claim({ max: 10 })
      expect(items.map(({ value }) => value)).toEqual(['new value'])
      await items[0]!.release()
    }
  })

  test('an upsert takes its item away from an old consumer', async () => {
    const [old, queue] = [await open('old', 'upserted'), await open('new', 'upserted')]
    await queue.upsert('x', 'first')
    const item = await old.receive()
    await queue.upsert('x', 'second')
    await expect(item.ack()).rejects.toMatchObject({ name: 'LostError' })
    expect((await old.receive()).value).toBe('second')
  })

  test('old consumers ignore a pause, and a warning names them', async () => {
    const [old, queue] = [await open('old', 'paused'), await open('new', 'paused')]
    const waiting = old.receive()
    await waitFor('the consumer', async () => (await queue.participants()).length === 1)
    await queue.pause()
    expect(warnings).toEqual([expect.stringContaining('older version continue: "old"')])
    await queue.enqueue('x')
    expect((await waiting).value).toBe('x')
  })
})
