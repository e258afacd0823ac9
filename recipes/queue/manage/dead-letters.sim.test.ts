/** Every dead letter is reported once and keeps its reason, and all can be requeued at once. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  isSettling,
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import { type DeadLetter, type ItemHandler, UnrecoverableError } from '../../index.js'

let sim: QueueSimulation
let user: QueueUser

beforeEach(async () => {
  sim = await QueueSimulation.start()
  user = sim.createUser('a', { attemptsMax: 2, backoffMs: () => 0 })
  await sim.settle(user.queue.enqueue('x', { id: 'order-7' }))
})
afterEach(() => sim.stop())

async function crashOnLastAttempt(): Promise<void> {
  const other = sim.createUser('b')
  await sim.settle((await sim.receive(other)).nack({ delayMs: 0, reason: 'earlier' }))
  await sim.receive(other)
  sim.kill(other.worker)
  await sim.run(12_000)
}

/** Only a large value has a key of its own. */
const enlargeValue = () => sim.settle(user.queue.replace('order-7', 'x'.repeat(1_000)))

interface Cause {
  readonly prepare?: () => Promise<unknown>
  readonly handler?: ItemHandler<string>
  readonly expected: Record<string, unknown>
}

const CAUSES: Readonly<Record<string, Cause>> = {
  'its last attempt': {
    handler: () => Promise.reject({ status: 402, message: 'card_declined' }),
    expected: { attempts: 2, value: 'x', error: 'card_declined (402)', failure: { code: 402 } },
  },
  'an UnrecoverableError': {
    handler: () => Promise.reject(new UnrecoverableError('no such user')),
    expected: { attempts: 1, failure: { code: 'unrecoverable', message: 'no such user' } },
  },
  'a nack without retry': {
    handler: (item) => item.nack({ retry: false, reason: 'spam' }),
    expected: { attempts: 1, error: 'spam' },
  },
  'a crash': {
    prepare: crashOnLastAttempt,
    expected: {
      value: 'x',
      error: expect.stringMatching(/crashed.*earlier/),
      failure: { code: 'lost' },
    },
  },
  'a crash, if the response is lost': {
    prepare: async () => {
      await crashOnLastAttempt()
      void user.worker.injectFault('Txn', 'answerLost', isSettling)
    },
    expected: { value: 'x', failure: { code: 'lost' } },
  },
  'the codec': {
    prepare: () =>
      enlargeValue().then(() => sim.settle(user.worker.client.kv.put('q/value/order-7', '{'))),
    expected: { attempts: 2, failure: { code: 'invalid-value' } },
  },
  'a deleted value': {
    prepare: () =>
      enlargeValue().then(() => sim.settle(user.worker.client.kv.delete('q/value/order-7'))),
    expected: { error: expect.stringContaining('deleted') },
  },
}

describe.each(Object.entries(CAUSES))('a dead letter by %s', (_name, cause) => {
  test.each(['event', 'log'])('is reported once, by the %s', async (channel) => {
    await cause.prepare?.()
    const events: DeadLetter<string>[] = []
    for (let i = 0; i < 2; i++) {
      const consumer = user.queue.consume(cause.handler ?? (() => {})).on('failed', () => {})
      if (channel === 'event') consumer.on('dead', (letter) => events.push(letter))
    }
    await sim.run(2_000)
    const letters = await sim.settle(user.queue.dead.list())
    expect(letters).toMatchObject([{ id: 'order-7', ...cause.expected }])
    expect(events).toEqual(channel === 'event' ? letters : [])
    const lines = sim.warnings.filter((line) => line.includes('dead letter'))
    expect(lines).toEqual(channel === 'log' ? [expect.stringContaining(letters[0]!.error)] : [])
  })
})

test('a dead letter keeps the causes and the stack of its error', async () => {
  const refused = Object.assign(new Error('connect failed'), { code: 'ECONNREFUSED' })
  const cause = new AggregateError([refused, new Error('mirror down')])
  user.queue.consume(() => Promise.reject(new TypeError('fetch failed', { cause })))
  await sim.run(1_000)
  const [{ error, failure }] = (await sim.settle(user.queue.dead.list())) as [DeadLetter<string>]
  expect(error).toMatch(/^TypeError: fetch failed.*ECONNREFUSED.*mirror down/)
  expect(failure.stack).toContain('dead-letters.sim.test.ts')
  expect(failure.causes).toMatchObject([{}, { code: 'ECONNREFUSED' }, { message: 'mirror down' }])
})

test('requeueAll requeues each dead letter once, even if it dies again at once', async () => {
  await sim.settle(user.queue.enqueueMany(Array.from({ length: 249 }, () => ({ value: 'x' }))))
  let runs = 0
  const handler = () => Promise.reject(new UnrecoverableError(`run ${++runs}`))
  user.queue.consume(handler, { concurrency: 50 })
  await sim.run(2_000)
  void user.worker.injectFault('Txn', 'held').then((deliverRead) => deliverRead())
  void user.worker.injectFault('Txn', 'answerLost')
  expect(await sim.settle(user.queue.dead.requeueAll())).toBe(250)
  await sim.run(2_000)
  expect(runs).toBe(500)
  expect(await sim.settle(user.queue.dead.purgeAll())).toBe(250)
  expect(await sim.leftovers()).toEqual([])
})
