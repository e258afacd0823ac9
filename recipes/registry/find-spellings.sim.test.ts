/** The search for service names in another case. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { findSpellings } from './find-spellings.js'
import { Registry } from './registry.js'

let sim: RecipeSimulation

beforeAll(async () => {
  sim = await RecipeSimulation.start()
})
afterAll(() => sim.stop())

test('finds the services that a search of all names finds', async () => {
  const { client } = sim.worker('w')
  const name = fc.string({ unit: fc.constantFrom(...'aAbB-0äÄ'), minLength: 1, maxLength: 3 })
  let run = 0
  await fc.assert(
    fc.property(
      fc.uniqueArray(name, { maxLength: 40, size: 'max' }),
      name,
      async (names, wanted) => {
        const registry = new Registry(client, `r${run++}`)
        await sim.settle(
          Promise.all(names.map((one) => client.kv.put(`${registry.prefix}/${one}/i`, ''))),
        )
        const expected = names.filter((one) => one.toLowerCase() === wanted.toLowerCase())
        const found = await sim.settle(findSpellings(registry, wanted, 1_000))
        expect(found).toEqual(expected.sort().slice(0, 2))
      },
    ),
  )
})

test('takes a few reads among many services', async () => {
  const { client, calls } = sim.worker('w')
  const names = Array.from({ length: 500 }, (_, i) => `tenant${i}Api`)
  await sim.settle(Promise.all(names.map((name) => client.kv.put(`s/${name}/i`, ''))))
  const found = await sim.settle(findSpellings(new Registry(client, 's'), 'tenant250api', 1_000))
  expect(found).toEqual(['tenant250Api'])
  expect(calls.get('Range')).toBeLessThanOrEqual(4)
})
