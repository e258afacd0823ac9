/** `deleteFinished` leaves no data of a finished item, and touches no other item. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { QueueSimulation } from '../../../test/support/simulated-cluster/queue-simulation.js'
import { type DeleteFinishedOptions, type Queue, UnrecoverableError } from '../../index.js'

let sim: QueueSimulation
let queue: Queue<string>

beforeEach(async () => {
  sim = await QueueSimulation.start()
  queue = sim.createUser('worker', { keep: { done: { count: 1_000 } } }).queue
  queue.consume((item) => {
    item.progress(item.value)
    if (item.id === 'dead') throw new UnrecoverableError('no')
    return item.value
  })
})
afterEach(() => sim.stop())

const remove = (options: DeleteFinishedOptions) => sim.settle(queue.deleteFinished(options))
const getState = async (id: string) => (await sim.settle(queue.get(id)))?.state

test.each(['ids', 'olderThanMs'])('by %s, no key has the data afterwards', async (by) => {
  const ids = Array.from({ length: 60 }, (_, i) => `i${i}`)
  const toValue = (i: number) => 'Elm Street '.repeat([1, 100, 2_000][i % 3]!)
  await sim.settle(Promise.all(ids.map((id, i) => queue.run(toValue(i), { id }))))
  for (const id of ['cancelled', 'delayed'])
    await sim.settle(queue.enqueue(id === 'delayed' ? id : toValue(0), { id, delayMs: 60_000 }))
  await sim.settle(queue.cancel('cancelled'))
  await sim.failure(queue.run('x', { id: 'dead' }))
  const all = [...ids, 'i0', 'cancelled', 'delayed', 'dead', 'unknown']
  expect(await remove(by === 'ids' ? { ids: all } : { olderThanMs: 0 })).toBe(61)
  const { kvs } = await sim.settle(queue.client.kv.getAll({ prefix: 'q/' }))
  expect(kvs.filter((kv) => kv.text().includes('Elm')).map((kv) => kv.keyString)).toEqual([])
  expect([await getState('delayed'), await getState('dead')]).toEqual(['delayed', 'dead'])
  expect(await sim.settle(queue.enqueueMany([{ id: 'i0', value: 'x' }]))).toMatchObject([
    { duplicate: true },
  ])
})

test('by age, newer items stay, and a result without a kept item goes too', async () => {
  await sim.settle(queue.run('x', { id: 'old' }))
  await sim.settle(queue.client.kv.delete('q/done/old'))
  await sim.run(10_000)
  await sim.settle(queue.run('x', { id: 'new' }))
  expect(await remove({ olderThanMs: 5_000 })).toBe(1)
  expect([await getState('old'), await getState('new')]).toEqual([undefined, 'done'])
})

test('an item stays that takes the id and finishes between the read and the deletion', async () => {
  await sim.settle(queue.run('old', { id: 'a' }))
  const admin = sim.createUser('admin')
  const { client } = admin.worker
  const createTxn = client.txn.bind(client)
  let count = 0
  client.txn = () => {
    if (++count === 2) sim.cut(admin.worker)
    return createTxn()
  }
  const deleting = admin.queue.deleteFinished({ ids: ['a'], timeoutMs: 60_000 })
  await sim.until('the deletion', () => count === 2)
  await sim.settle(queue.upsert('a', 'new').then(() => queue.result('a')))
  sim.heal()
  await sim.settle(deleting)
  expect(await sim.settle(queue.get('a'))).toMatchObject({ state: 'done', result: 'new' })
})

test('an item stays that finishes among the listed ones before their deletion', async () => {
  for (const id of ['a', 'c', 'd']) await sim.settle(queue.run('old', { id }))
  const admin = sim.createUser('admin')
  const { client } = admin.worker
  const createTxn = client.txn.bind(client)
  let count = 0
  client.txn = () => {
    if (++count === 1) sim.cut(admin.worker)
    return createTxn()
  }
  const deleting = admin.queue.deleteFinished({ olderThanMs: 0, timeoutMs: 60_000 })
  await sim.until('the deletion', () => count === 1)
  await sim.settle(queue.run('new', { id: 'b' }))
  await sim.settle(queue.upsert('c', 'new').then(() => queue.result('c')))
  sim.heal()
  expect(await sim.settle(deleting)).toBe(2)
  const { kvs } = await sim.settle(queue.client.kv.getAll({ prefix: 'q/' }))
  expect(kvs.map((kv) => kv.keyString).filter((key) => /^q.(done|result)/.test(key))).toEqual([
    'q/done/b',
    'q/done/c',
    'q/result/b',
  ])
})

test.each([{}, { ids: undefined }, { ids: [], olderThanMs: 0 }, { ids: 'a' }, { olderThanMs: -1 }])(
  'the options %j are refused',
  async (options) => {
    expect((await sim.failure(queue.deleteFinished(options as never))).code).toBe(
      'invalid-argument',
    )
  },
)
