/** Which views of services a dispatcher keeps open. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Registry, type Service } from '../index.js'
import { HttpServices } from '../registry/http-services.js'

let sim: RecipeSimulation
let gateway: Worker
let servers: Registry
let services: HttpServices

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  gateway = sim.worker('gateway')
  servers = new Registry(sim.worker('servers').client, 'services', { ttlSeconds: 3_600 })
  services = new HttpServices(new Registry(gateway.client, 'services'), {}, 10_000)
})
afterEach(() => sim.stop())

const register = (name: string) => sim.settle(servers.register({ name, address: 'h', port: 1 }))
const load = (name: string) =>
  new Promise<Service>((resolve, reject) => {
    services.load({ name, isHost: true }, resolve).catch(reject)
  })
const isOpen = (service: Service) =>
  service.ready().then(
    () => true,
    () => false,
  )
const countOpen = async (all: Service[]) =>
  (await Promise.all(all.map(isOpen))).filter(Boolean).length

test('mistyped names leave few views, then none, and never displace a real service', async () => {
  await register('orders')
  const orders = await sim.settle(load('orders'))
  const typos = await sim.settle(
    Promise.all(Array.from({ length: 300 }, (_, i) => load(`typo-${i}`))),
  )
  expect(await countOpen(typos)).toBeLessThanOrEqual(32)
  await sim.run(11_000)
  expect(await countOpen(typos)).toBe(0)
  expect(services.find({ name: 'orders', isHost: true })).toBe(orders)
})

test('there is no limit on real services, and their views close when they are gone', async () => {
  const views: Service[] = []
  for (let i = 0; i < 300; i++) {
    await register(`s${i}`)
    views.push(await sim.settle(load(`s${i}`)))
  }
  expect(await countOpen(views)).toBe(300)
  await sim.settle(servers.close())
  await sim.run(11_000)
  expect(await countOpen(views)).toBe(0)
})

test('an unused view closes after an hour, but not while the store is unreachable', async () => {
  await register('orders')
  const orders = await sim.settle(load('orders'))
  await sim.run(3_500_000)
  sim.cut(gateway)
  await sim.run(200_000)
  expect(await isOpen(orders)).toBe(true)
  sim.heal()
  await sim.run(60_000)
  expect(await isOpen(orders)).toBe(false)
})

test('requests to a missing service share a search, and find the service once it exists', async () => {
  await sim.settle(Promise.all(Array.from({ length: 200 }, () => load('userservice'))))
  expect(gateway.calls.get('Range')).toBe(2)
  await register('userService')
  await sim.run(1_000)
  expect((await sim.settle(load('userservice'))).name).toBe('userService')
  expect(services.find({ name: 'userservice', isHost: true })?.name).toBe('userService')
})

test('a service that loses its instances is not replaced by another spelling', async () => {
  const exact = await register('orders')
  await register('Orders')
  await sim.settle(load('orders'))
  await sim.settle(exact.close())
  await sim.run(1_000)
  expect((await sim.settle(load('orders'))).name).toBe('orders')
})
