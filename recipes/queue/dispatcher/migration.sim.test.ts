/** Items in old keys arrive whole and in order, whatever happens to their migration. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import { putOldItem } from '../../../test/support/old-queue-item.js'
import { ClusterSimulation } from '../../../test/support/simulated-cluster/cluster-simulation.js'
import {
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import { MOVES_PER_TXN } from './context.js'

const HOUR_MS = 3_600_000
/** Three transactions. */
const COUNT = 2 * MOVES_PER_TXN + 2

let sim: QueueSimulation
let operator: QueueUser
beforeEach(async () => {
  sim = new QueueSimulation(await ClusterSimulation.start(1, { quotaBackendBytes: 2 ** 21 }))
  operator = sim.createUser('operator')
})
afterEach(() => sim.stop())

const putOld = (id: string, value = id, fields = {}) =>
  sim.settle(putOldItem(operator.worker.client, 'q', id, JSON.stringify(value), fields))

const countOld = async () => (await sim.keys()).filter((key) => key.includes('/live/item/')).length

/** Stores items whose keys are in the reverse of their order. Returns the values in that order. */
async function fill(): Promise<string[]> {
  const values = Array.from({ length: COUNT }, (_, i) => `${i}`.padEnd(i % 9 ? 0 : 600))
  for (const [i, value] of values.entries()) await putOld(`${999 - i}`, value)
  await sim.enqueue(operator, 'new')
  await putOld('urgent', 'urgent', { priority: 1 })
  return ['urgent', ...values, 'new']
}

/** Starts a consumer, and returns the list to which it adds the values. */
function consume({ queue }: QueueUser): string[] {
  const values: string[] = []
  queue.consume(({ value }) => void values.push(value), { concurrency: 20 }).on('error', () => {})
  return values
}

async function expectDelivery(values: string[], expected: string[]): Promise<void> {
  await sim.until('all items', () => values.length >= expected.length)
  await sim.run(1_000)
  expect([values, await sim.leftovers()]).toEqual([expected, []])
}

/** Matches the transaction that moves the batch with this index. */
function isMove(index: number) {
  let count = 0
  return ({ success = [] }: Partial<TxnRequest>) =>
    Buffer.from(success[0]?.requestTxn?.compare[0]?.key ?? []).includes('/live/item/') &&
    count++ === index
}

test.each(
  [0, 1, 2].flatMap((step) => [['arrivesLate', step] as const, ['answerLost', step] as const]),
)('the process is killed with the fault %s in step %i', async (fault, step) => {
  const expected = await fill()
  const killed = sim.createUser('killed')
  const sending = killed.worker.injectFault('Txn', fault, isMove(step))
  consume(killed)
  await sim.settle(sending.then(() => sim.kill(killed.worker)))
  // Until its session expires, it would get offers, which are then delivered late.
  await sim.run(15_000)
  expect(await sim.settle(operator.queue.length())).toBe(expected.length)
  await expectDelivery(consume(sim.createUser('next')), expected)
})

test.each([0, 1, 2])('a replaced dispatcher and its successor both do step %i', async (step) => {
  const expected = await fill()
  const [first, second] = [sim.createUser('first'), sim.createUser('second')]
  const firstMove = first.worker.injectFault('Txn', 'held', isMove(step))
  consume(first)
  const sendFirst = await sim.settle(firstMove)
  await sim.settle(first.queue.close())
  const secondMove = second.worker.injectFault('Txn', 'held', isMove(0))
  const values = consume(second)
  const [sendSecond, before] = [await sim.settle(secondMove), await countOld()]
  await sendFirst()
  await sim.run(100)
  expect(await countOld()).toBeLessThan(before)
  await sendSecond()
  await expectDelivery(values, expected)
})

test('in a full store, items can be removed, and the others wait for room', async () => {
  const expected = await fill()
  const { kv } = operator.worker.client
  const user = sim.createUser('consumer')
  const move = user.worker.injectFault('Txn', 'held', isMove(1))
  const values = consume(user)
  const send = await sim.settle(move)
  const fillStore = async () => {
    for (let i = 0; ; i++) await kv.put(`other/${i}`, 'x'.repeat(20_000))
  }
  expect((await sim.failure(fillStore())).code).toBe('no-space')
  await send()
  await sim.run(5_000)
  expect(await countOld()).toBeGreaterThan(1)
  expect(await sim.settle(operator.queue.remove('urgent'))).toBe(true)
  await sim.settle(kv.delete({ prefix: 'other/' }))
  await expectDelivery(values, expected.slice(1))
})

test('an item that changes during its move is delivered as it is then', async () => {
  await putOld('a', 'before')
  const user = sim.createUser('consumer')
  const move = user.worker.injectFault('Txn', 'held', isMove(0))
  const values = consume(user)
  const send = await sim.settle(move)
  await putOld('a', 'after')
  await send()
  await expectDelivery(values, ['after'])
})

test('an old item with the id of a newer one replaces it', async () => {
  await sim.settle(operator.queue.enqueue('first', { id: 'a' }))
  await sim.enqueue(operator, 'b')
  await putOld('a', 'second')
  await expectDelivery(consume(sim.createUser('consumer')), ['second', 'b'])
})

test('reads find old items and move none, and a change moves its item', async () => {
  const { queue, worker } = operator
  const large = 'x'.repeat(600)
  for (const id of ['kept', 'replaced', 'upserted', 'cancelled']) await putOld(id)
  await putOld('delayed', large, { delayMs: HOUR_MS, dueMs: worker.clock.wall() + HOUR_MS })
  const read = Promise.all([
    queue.length(),
    queue.get('kept'),
    queue.inspect(),
    queue.enqueueMany([{ id: 'kept', value: 'again' }]),
  ])
  expect(await sim.settle(read)).toMatchObject([
    5,
    { state: 'ready', value: 'kept' },
    { ready: { length: 4 }, delayed: [{ id: 'delayed' }] },
    [{ duplicate: true }],
  ])
  expect(await countOld()).toBe(5)

  await sim.settle(queue.changeDelay('delayed', 0))
  await sim.settle(sim.createUser('a', { keep: { done: { count: 1 } } }).queue.cancel('cancelled'))
  await sim.settle(queue.upsert('upserted', 'small'))
  await sim.settle(queue.replace('replaced', `${large}!`))
  expect(await countOld()).toBe(1)
  expect(await sim.settle(queue.get('cancelled'))).toMatchObject({ value: 'cancelled' })
  await sim.settle(queue.deleteFinished({ ids: ['cancelled'] }))
  await expectDelivery(consume(sim.createUser('consumer')), ['kept', `${large}!`, 'small', large])
})
