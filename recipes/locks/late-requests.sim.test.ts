/** A caller must not mistake the key of an earlier caller on its session for its own. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { MutexSimulation } from '../../test/support/simulated-cluster/mutex-simulation.js'
import type { Worker } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Election, MultiLock, Mutex, Semaphore, type Session } from '../index.js'

let sim: MutexSimulation
let worker: Worker
let session: Session

beforeEach(async () => {
  sim = await MutexSimulation.start()
  ;({ worker, session } = await sim.createHolder('a'))
})
afterEach(() => sim.stop())

// After a lost request, a caller reads its key (Range), and then sends the request again (Txn).
describe.each(['Range', 'Txn'])(
  "if an aborted request is applied before the next caller's %s",
  (method) => {
    /** Loses the requests of both callers, and applies the first while the second caller recovers. */
    async function overlap<T>(
      first: (signal: AbortSignal) => Promise<unknown>,
      second: () => Promise<T>,
    ): Promise<T> {
      const controller = new AbortController()
      const sent = worker.injectFault('Txn', 'arrivesLate')
      const aborted = first(controller.signal).catch(() => {})
      const deliver = await sent
      controller.abort()
      await sim.settle(aborted)
      await sim.run(500)
      void worker.injectFault('Txn', 'arrivesLate')
      const recovering = worker.injectFault(method, 'held')
      const result = second()
      const proceed = await sim.settle(recovering)
      await sim.settle(deliver())
      await proceed()
      return sim.settle(result)
    }

    test('a semaphore counts the permits of the next caller', async () => {
      const semaphore = new Semaphore(session, 's')
      await sim.settle(semaphore.setLimit(3))
      await overlap(
        (signal) => semaphore.acquire({ permits: 1, signal }),
        () => semaphore.acquire({ permits: 3 }),
      )
      const other = new Semaphore((await sim.createHolder('b')).session, 's')
      expect((await sim.settle(other.tryAcquire()))?.held).toBeUndefined()
    })

    test('an election shows the value of the next candidate', async () => {
      const election = new Election(session, 'e')
      const { key } = await overlap(
        (signal) => election.campaign('old', { signal }),
        () => election.campaign('new'),
      )
      expect((await sim.settle(worker.client.kv.get(key)))?.text()).toBe('new')
    })

    test('a multi-lock does not get a mutex that another client holds', async () => {
      const held = await sim.acquire((await sim.createContestant('b')).mutex)
      const locks = await overlap(
        (signal) => new Mutex(session, 'm').acquire({ signal }),
        () => new MultiLock(session, ['m']).tryAcquire(),
      )
      expect(locks?.held).toBeUndefined()
      expect(await sim.keys()).toEqual([held.key])
    })
  },
)

test('a multi-lock frees its mutexes even if the deletion after an aborted attempt is rejected', async () => {
  const controller = new AbortController()
  const sent = worker.injectFault('Txn', 'held')
  const trying = new MultiLock(session, ['m', 'n']).tryAcquire({ signal: controller.signal })
  const proceed = await sim.settle(sent)
  void worker.injectFault('Txn', 'refused')
  controller.abort()
  await proceed()
  expect((await sim.failure(trying)).code).toBe('cancelled')
  await sim.run(3_000)
  expect(await sim.keys()).toEqual([])
})
