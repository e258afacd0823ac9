/** Tests that `health()` names what cannot work, and that background work goes on afterwards. */

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ConclaveError, type ErrorCode } from '../../client/index.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { Config } from '../config/config.js'
import type { Coordinator } from './coordinator.js'

let sim: CoordinatorSimulation
let app: Coordinator

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  app = sim.createInstance('a').app
})
afterEach(() => sim.stop())

/** Makes a method of the client fail. Returns a function that restores it. */
function refuse(method: 'txn' | 'watch', code: ErrorCode): () => void {
  const spy = jest.spyOn(app.client, method).mockImplementation(() => {
    throw new ConclaveError(code, 'Refused.')
  })
  return () => spy.mockRestore()
}

/** Each starts its work, and calls `fail` before a request that the work needs. */
const WORK: Record<string, (fail: () => void, done: () => void) => Promise<unknown>> = {
  "The consumer of 'conclave/queues/q'": async (fail, done) => {
    await app.queue('q').enqueue(1)
    fail()
    app.queue('q').consume(done)
  },
  "The leader selector 'conclave/leaders/orders/l'": async (fail, done) => {
    fail()
    app.lead('l', done)
  },
  "The cron group 'orders'": (fail, done) => app.schedule('j', '* * * * * *', done).then(fail),
  'Putting the key conclave/services/orders/a': async (fail, done) => {
    const { key } = (await app.register({ address: '10.0.0.7', port: 80 })).on('present', done)
    fail()
    await app.client.kv.delete(key)
  },
}
const CODES = ['permission-denied', 'unimplemented', 'too-many-keys'] as const

test.each(Object.keys(WORK).flatMap((label) => CODES.map((code) => [label, code] as const)))(
  '%s is named while it fails with %s, and then goes on',
  async (label, code) => {
    const done = jest.fn()
    let restore = () => {}
    await sim.settle(WORK[label]!(() => (restore = refuse('txn', code)), done))
    const problem = `${label} failed: Refused.`
    for (let probes = 0; probes < 10; probes++) {
      await sim.run(2_300)
      expect(await sim.settle(app.health())).toEqual({
        ok: false,
        status: 'down',
        problems: [problem],
      })
    }
    expect(sim.logged).toEqual([problem])
    done.mockClear()
    restore()
    await sim.run(12_000)
    expect(done).toHaveBeenCalled()
    expect((await sim.settle(app.health())).problems).toEqual([])
  },
)

test('a consumer of an empty queue is healthy once it can watch again', async () => {
  const restore = refuse('watch', 'too-many-keys')
  app.queue('q').consume(() => {})
  await sim.run(5_000)
  expect((await sim.settle(app.health())).status).toBe('down')
  restore()
  await sim.run(12_000)
  expect((await sim.settle(app.health())).status).toBe('up')
})

test('callbacks that throw do not make the instance unhealthy', async () => {
  const fail = () => Promise.reject(new Error('A bug in the program.'))
  app.lead('l', fail)
  app.queue('q').consume(fail)
  await sim.settle(Promise.all([app.queue('q').enqueue(1), app.schedule('j', '* * * * * *', fail)]))
  await sim.run(3_000)
  expect((await sim.settle(app.health())).problems).toEqual([])
})

test('a holder notices that its key is deleted after a watch has been refused', async () => {
  const lock = await sim.settle(app.lock('x'))
  const restore = refuse('watch', 'permission-denied')
  await sim.run(3_000)
  restore()
  await sim.settle(app.client.kv.delete(lock.key))
  await sim.run(3_000)
  expect(lock.signal.reason).toMatchObject({ reason: 'deleted' })
})

test('a configuration reads its key again after a refusal', async () => {
  const { client } = app
  const open = client.cache.bind(client)
  jest.spyOn(client, 'cache').mockImplementationOnce(() => open('limit', { keysMax: 1 }))
  await sim.settle(client.kv.put('limit', '1'))
  const config = new Config<number>(client, 'limit')
  const events: unknown[] = []
  config
    .on('error', ({ code }) => events.push(code))
    .on('change', ({ value }) => events.push(value))
  await sim.settle(config.ready())
  await sim.settle(client.kv.put('limit/other', ''))
  await sim.settle(client.kv.delete('limit/other'))
  await sim.run(2_000)
  await sim.settle(client.kv.put('limit', '2'))
  await sim.run(100)
  expect([events, config.staleForMs]).toEqual([['too-many-keys', 2], 0])
})
