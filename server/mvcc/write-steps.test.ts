/** Tests transactions that take several turns of the event loop. */

import { expect, test } from '@jest/globals'
import {
  ALL,
  between,
  changeLine,
  StoreSimulation,
  text,
} from '../../test/support/mvcc/store-simulation.js'
import { toPointInterval } from './interval.js'

async function openWithKeys(keys: number, sliceRecords: number): Promise<StoreSimulation> {
  const sim = await StoreSimulation.open(sliceRecords)
  for (let i = 0; i < keys; i++) sim.put(`k${i}`, `${i}`)
  return sim
}

test('reads see all keys until the transaction that deletes them has ended', async () => {
  const sim = await openWithKeys(9, 2)
  const changes: string[] = []
  sim.store.onChange((change) => changes.push(changeLine(change)))
  const { revision } = sim.store
  const before = sim.lines()
  const transaction = sim.store.begin()
  const steps = transaction.deleteSteps(between('k1', 'k8'), () => {})
  let turns = 0
  for (; !steps.next().done; turns++) {
    expect([sim.lines(), sim.store.revision, changes]).toEqual([before, revision, []])
    expect(sim.store.range(ALL, { countOnly: true }).count).toBe(9)
    expect(sim.store.get('k1')?.version).toBe(1)
    expect(sim.store.range(toPointInterval('k1'), {}).count).toBe(1)
    const view = sim.store.view(0)
    expect(await view.count(ALL)).toBe(9)
    view.close()
  }
  expect(turns).toBe(3)
  transaction.end()
  expect(sim.lines()).toEqual(['k0=0 2/2/1', 'k8=8 10/10/1'])
  expect(sim.store.range(ALL, { countOnly: true }).count).toBe(2)
  expect(changes).toEqual(['11: -k1 -k2 -k3 -k4 -k5 -k6 -k7'])
  await sim.restart()
  expect(sim.lines()).toEqual(['k0=0 2/2/1', 'k8=8 10/10/1'])
})

test('counts stay correct when large parts of the tree are deleted and refilled', async () => {
  const sim = await StoreSimulation.open(100)
  const fill = () => {
    const transaction = sim.store.begin()
    for (let i = 1000; i < 3000; i++) transaction.put(`${i}`, text(''), 0n)
    transaction.end()
  }
  const count = (from: string, to: string) =>
    sim.store.range(between(from, to), { countOnly: true }).count
  fill()
  expect(sim.delete(between('1500', '2500'))).toBe(3)
  expect([count('1', '3'), count('1499', '2501'), count('1600', '2400')]).toEqual([1000, 2, 0])
  expect(sim.store.keyCount).toBe(1000)
  fill()
  expect([count('1', '3'), count('1600', '2400')]).toEqual([2000, 800])
})
