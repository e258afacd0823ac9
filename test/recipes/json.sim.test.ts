/** Objects returned by recipes can be passed to `JSON.stringify`, even if they have a lease id. */

import { expect, test } from '@jest/globals'
import { Mutex, Registry, Session } from '../../recipes/index.js'
import { RecipeSimulation } from '../support/simulated-cluster/recipe-simulation.js'

test('a session and the holder of its lock can be converted to JSON', async () => {
  const sim = await RecipeSimulation.start()
  const { client } = sim.worker('a')
  const session = await sim.settle(Session.create(client, { ttlSeconds: 10, owner: 'me' }))
  const mutex = new Mutex(session, 'm')
  await sim.settle(mutex.acquire())
  const leaseId = session.id.toString()
  expect(JSON.parse(JSON.stringify(session))).toMatchObject({ id: leaseId, owner: 'me' })
  const participants = await sim.settle(mutex.participants())
  expect(JSON.parse(JSON.stringify(participants))).toMatchObject([{ owner: 'me', leaseId }])
  await sim.stop()
})

test('a registration and its instance can be converted to JSON', async () => {
  const sim = await RecipeSimulation.start()
  const registry = new Registry(sim.worker('a').client, 'services')
  const given = { name: 'orders', id: '7', address: '10.0.0.7', port: 8080 }
  const registration = await sim.settle(registry.register(given))
  expect(JSON.parse(JSON.stringify(registration))).toEqual({
    key: 'services/orders/7',
    registered: true,
    leaving: false,
    instance: {
      ...given,
      ...{ protocol: '', version: '', weight: 1, metadata: {}, status: 'up' },
    },
  })
  await sim.stop()
})
