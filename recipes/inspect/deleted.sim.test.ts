/** A service without instances stays known, although other writes follow its end. */

import { expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Registry } from '../index.js'
import { listLostServices } from './deleted.js'
import { Reader } from './reader.js'

test('finds a service that ended over 1,000 revisions ago', async () => {
  const sim = await RecipeSimulation.start()
  try {
    const { client } = sim.worker('a')
    const registry = new Registry(client, 'conclave/services')
    await sim.settle(registry.register({ name: 'billing', address: '127.0.0.1', port: 80 }))
    await sim.run(70_000)
    await sim.settle(registry.close())
    await sim.settle(Promise.all(Array.from({ length: 1_100 }, () => client.kv.put('other', ''))))
    const lost = listLostServices(new Reader(client, 'conclave', {}), client)
    expect(await sim.settle(lost)).toEqual(['billing'])
  } finally {
    await sim.stop()
  }
})
