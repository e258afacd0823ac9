/**
 * A consumer's copy of a queue forgets workers that have left, so that it does not grow forever.
 */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { QueueSimulation } from '../../test/support/simulated-cluster/queue-simulation.js'
import { QueueKeys } from './keys.js'
import { KnownItems } from './known-items.js'
import { watchQueue } from './watch-queue.js'

let sim: QueueSimulation

beforeEach(async () => {
  sim = await QueueSimulation.start()
})
afterEach(() => sim.stop())

test('a worker is remembered while it waits for items, and forgotten once it has left', async () => {
  const { client, clock } = sim.worker('observer')
  const keys = new QueueKeys('q')
  const known = new KnownItems(clock, keys, () => 0)
  const controller = new AbortController()
  const ignore = { onChange: () => {}, onFailure: () => {} }
  const following = watchQueue(client, keys, known, ignore, controller.signal)
  const user = sim.createUser('a')
  await sim.enqueue(user, 'x')
  const waiting = user.queue.claim({ max: 2 })
  const [item] = await sim.settle(waiting)
  const claim = await sim.settle(client.kv.get(keys.claim(item!.id)))
  const { lease } = claim!
  await sim.run(100)
  const lastRevision = claim!.createRevision
  expect(known.getWorkload(lease)).toEqual({ held: 1, lastRevision })
  await sim.settle(item!.ack())
  await sim.run(100)
  expect(known.getWorkload(lease)).toEqual({ held: 0, lastRevision })
  await sim.settle(user.queue.close())
  await sim.run(100)
  expect([...known.consumers]).toEqual([])
  expect(known.getWorkload(lease)).toEqual({ held: 0, lastRevision: 0 })
  controller.abort()
  await sim.settle(following)
})
