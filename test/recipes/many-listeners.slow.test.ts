/** Any number of listeners can be added to recipes' signals without a warning from Node.js. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { LeaderSelector, MultiLock, Mutex, Queue } from '../../recipes/index.js'
import { listenersMax } from '../support/client/listeners-max.js'
import { SessionSimulation } from '../support/simulated-cluster/session-simulation.js'

let sim: SessionSimulation

beforeEach(async () => {
  sim = await SessionSimulation.start()
})
afterEach(() => sim.stop())

test('a signal that the program passes to many calls causes no warning', async () => {
  const { worker, session } = await sim.createHolder('a')
  const { signal } = new AbortController()
  await sim.settle(new Mutex(session, 'm').using(() => {}, { signal }))
  expect(listenersMax(signal)).toBe(0)
  const other = new AbortController().signal
  const cache = worker.client.cache('c/')
  await sim.settle(cache.ready({ signal: other }))
  cache.close()
  expect(listenersMax(other)).toBe(0)
})

test('the signals of locks and leaderships cause no warning', async () => {
  const { session } = await sim.createHolder('a')
  const lock = await sim.settle(new Mutex(session, 'm').acquire())
  const locks = await sim.settle(new MultiLock(session, ['x', 'y']).acquire())
  for (const { signal } of [session, lock, locks]) expect(listenersMax(signal)).toBe(0)
})

test('the signals passed to callbacks cause no warning', async () => {
  const { client } = sim.worker('a')
  const signals: AbortSignal[] = []
  const selector = new LeaderSelector(client, 's', { autoRequeue: false })
  await sim.settle(selector.run(({ signal }) => void signals.push(signal)))
  const queue = new Queue<string>(client, 'q')
  queue.consume((item, signal) => void signals.push(item.signal, signal))
  await sim.settle(queue.enqueue('x'))
  await sim.until('all callbacks have run', () => signals.length === 3)
  await sim.settle(queue.close())
  expect(signals.map(listenersMax)).toEqual([0, 0, 0])
})
