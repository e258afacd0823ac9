/** A caller that changes a value from a recipe does not change what later calls return. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Config, ConfigTree, GroupMembership, PersistentNode, Registry } from '../index.js'

let sim: RecipeSimulation
let client: Client

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  client = sim.worker('a').client
})
afterEach(() => sim.stop())

function expectProtected(read: () => object): void {
  const before = { ...read() }
  expect(read()).toBe(read())
  Object.assign(read(), { zone: 'changed' })
  expect(read()).toEqual(before)
}

test('a refused update changes neither the default nor an instance that the codec has made', async () => {
  class Discount {
    percent = 0
  }
  const decode = (bytes: Uint8Array): Discount => {
    const value = Object.assign(new Discount(), JSON.parse(Buffer.from(bytes).toString()))
    if (value.percent > 100) throw new Error('too high')
    return value
  }
  const codec = { encode: JSON.stringify, decode }
  const config = new Config(client, 'c', { default: { percent: 0 }, codec })
  for (const percent of [0, 10]) {
    await sim.failure(config.update((value) => Object.assign(value, { percent: 500 })))
    expect(config.get().percent).toBe(percent)
    await sim.settle(config.set({ percent: 10 }))
  }
})

test('a configuration can be changed and written, but is not changed without the write', async () => {
  const config = new Config(client, 't/db', { default: { hosts: ['a'] } })
  const tree = new ConfigTree<{ db: object }>(client, 't')
  config.on('change', ({ value }) => void value.hosts.pop())
  await sim.settle(config.ready())
  const value = config.get()
  value.hosts.push('b')
  expect(config.get().hosts).toEqual(['a'])
  await sim.settle(config.set(value))
  expect(config.get().hosts).toEqual(['a', 'b'])
  await sim.run(100)
  expectProtected(() => tree.get().db)
})

test('a default may have maps, sets, dates, bytes and cycles', () => {
  const create = () => ({
    map: new Map([[1, [2]]]),
    set: new Set([1]),
    date: new Date(0),
    bytes: Buffer.from('a'),
  })
  const fallback = create()
  const config = new Config(client, 'c', { default: Object.assign(fallback, { self: fallback }) })
  config.get().map.get(1)!.pop()
  config.get().set.clear()
  config.get().date.setTime(1)
  config.get().bytes.fill(0)
  expect(config.get()).toMatchObject(create())
})

test('payloads, values of nodes and instances stay as they are stored', async () => {
  const metadata = { zone: 'a' }
  const group = new GroupMembership<object>(client, 'g', { memberId: 'a' })
  await sim.settle(group.join(metadata).then(() => group.ready()))
  expectProtected(() => group.members()[0]!.payload)
  const node = new PersistentNode(client, 'n', metadata)
  expectProtected(() => node.value)
  const registry = new Registry(client, 'r')
  const own = await sim.settle(
    registry.register({ name: 's', address: '127.0.0.1', port: 1, metadata }),
  )
  const service = registry.service('s')
  await sim.settle(service.ready())
  expectProtected(() => own.instance.metadata)
  expectProtected(() => service.instances()[0]!.metadata)
  expectProtected(() => service.pickable()[0]!.metadata)
  expectProtected(() => service.pick().instance.metadata)
})
