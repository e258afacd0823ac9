/** `releaseOn` on a simulated network: when members revoke a lease, and what the session says. */

import { afterEach, describe, expect, jest, test } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { SimConnection } from '../../../test/simulator/connection.js'
import { Simulation, type SimulationConfig } from '../../../test/simulator/simulation.js'
import {
  Barrier,
  Coordinator,
  GroupMembership,
  Mutex,
  Session,
  type SessionOptions,
} from '../../index.js'

const EXIT = { releaseOn: 'exit', ttlSeconds: 600 } as const
const DISCONNECT = { ...EXIT, releaseOn: 'disconnect' } as const

let simulation: Simulation
afterEach(() => simulation.stop())
afterEach(() => void jest.restoreAllMocks())

async function start(options: Partial<SimulationConfig> & { isProxied?: boolean } = {}) {
  simulation = await Simulation.start(options)
  if (options.isProxied) simulation.network.proxied.add('holder')
  const process = simulation.process('holder')
  return { process, client: process.connect() }
}

const create = (client: Client, options: SessionOptions) =>
  simulation.runUntilSettled(Session.create(client, options))
const exists = ({ id }: Session) => simulation.leader!.member!.machine.lessor.has(id)
const getLifelines = () => [...simulation.network.connections].filter((one) => one.isLifeline)

describe('on a direct connection', () => {
  test('sessions share a lifeline, and each is released after its own delay', async () => {
    const { process, client } = await start()
    const slow = await create(client, { ...EXIT, releaseDelayMs: 2_000 })
    const fast = await create(client, DISCONNECT)
    const plain = await create(client, { ttlSeconds: 600 })
    const sessions = [slow, fast, plain]
    expect(sessions.map(({ releaseOn }) => releaseOn)).toEqual(['exit', 'exit', 'expiry'])
    expect(getLifelines()).toHaveLength(1)
    process.kill()
    await simulation.run(1_900)
    expect(sessions.map(exists)).toEqual([true, false, true])
    await simulation.run(200)
    expect(sessions.map(exists)).toEqual([false, false, true])
  })

  test('a lifeline returns within a second, however often it has broken', async () => {
    const { client } = await start({ members: 1 })
    const session = await create(client, EXIT)
    for (let i = 0; i < 10; i++) {
      getLifelines()[0]!.breakOff()
      await simulation.run(0)
      await simulation.until('a new lifeline', () => session.releaseOn === 'exit', 1_000)
    }
    expect(exists(session)).toBe(true)
  })

  test('a reset or a long pause releases nothing', async () => {
    const { process, client } = await start({ members: 1 })
    const session = await create(client, EXIT)
    getLifelines()[0]!.breakOff()
    await simulation.run(0)
    expect(session.releaseOn).toBe('expiry')
    await simulation.until('a new lifeline', () => session.releaseOn === 'exit', 1_000)
    const [lifeline] = getLifelines()
    process.pause()
    await simulation.run(20_000)
    process.resume()
    await simulation.run(100)
    expect([exists(session), session.alive, lifeline!.isOpen]).toEqual([true, true, true])
  })

  test('a member revokes a limited number of leases at a time', async () => {
    const { process, client } = await start({ members: 1, tuning: { leaseRevokesMax: 2 } })
    const sessions: Session[] = []
    while (sessions.length < 5) sessions.push(await create(client, EXIT))
    process.kill()
    for (const left of [3, 1, 0]) {
      await simulation.run(490)
      expect(sessions.filter(exists)).toHaveLength(left)
    }
  })

  test('the lifeline gets a user when authentication is enabled', async () => {
    const credentials = { username: 'root', password: 'root' }
    const { process, client } = await start({ members: 1, credentials })
    const session = await create(client, EXIT)
    await simulation.runUntilSettled(client.auth.users.add('root', 'root'))
    await simulation.runUntilSettled(client.auth.users.grantRole('root', 'root'))
    await simulation.runUntilSettled(client.auth.enable())
    await simulation.run(2_000)
    process.kill()
    await simulation.until('the revocation', () => !exists(session), 100)
  })

  test('recipes close their shared session when idle, but not under a barrier', async () => {
    const { client } = await start({ members: 1 })
    const mutex = new Mutex(client, 'mutex', { releaseOn: 'exit' })
    await simulation.runUntilSettled(mutex.using(() => {}))
    await simulation.run(61_000)
    expect([mutex.session.alive, getLifelines().length]).toEqual([false, 0])
    const barrier = new Barrier(client, 'barrier', { releaseOn: 'exit' })
    await simulation.runUntilSettled(barrier.hold())
    await simulation.run(61_000)
    expect(await simulation.runUntilSettled(barrier.isHeld())).toBe(true)
  })

  test.each([
    [{}, false],
    [{ releaseOn: 'expiry' }, true],
    [{ releaseOn: 'exit', releaseDelayMs: 2_000 }, true],
  ] as const)("a coordinator's registration follows %j", async (options, stays) => {
    const { process, client } = await start({ members: 1 })
    const app = new Coordinator({ service: 'killed', client, ...options })
    const { key } = await simulation.runUntilSettled(
      app.register({ address: '127.0.0.1', port: 1 }),
    )
    const { lease } = (await simulation.runUntilSettled(client.kv.get(key)))!
    process.kill()
    await simulation.run(1_000)
    expect(simulation.leader!.member!.machine.lessor.has(lease)).toBe(stays)
  })

  test('releaseDelayMs alone does not attach a barrier to a lease', async () => {
    const { client } = await start({ members: 1 })
    await simulation.runUntilSettled(new Barrier(client, 'barrier', { releaseDelayMs: 0 }).hold())
    expect((await simulation.runUntilSettled(client.kv.get('barrier')))?.lease).toBe(0n)
  })
})

describe('through a proxy', () => {
  test.each([
    ['the first three connections', (count: number) => count <= 3],
    ['all connections but the first', (count: number) => count > 1],
  ])('a tunnel is not direct if the source ports of %s match', async (_, isMatch) => {
    const { client } = await start({ members: 1 })
    const ports = new Map<SimConnection, number>()
    jest.spyOn(SimConnection.prototype, 'describeEnds').mockImplementation(function (
      this: SimConnection,
      side,
    ) {
      if (!ports.has(this)) ports.set(this, ports.size + 1)
      const port = ports.get(this)!
      return `127.0.0.1:${side === 'client' || isMatch(port) ? port : 0}>127.0.0.1:2379`
    })
    for (let i = 0; i < 2; i++) {
      const session = await create(client, EXIT)
      await simulation.run(31_000)
      expect(session.releaseOn).toBe('expiry')
      await simulation.runUntilSettled(session.close())
    }
  })

  test("an explicit 'exit' warns once, and a recipe's default does not", async () => {
    const { client } = await start({ members: 1, isProxied: true })
    const warn = jest.spyOn(client.log, 'warn')
    await simulation.runUntilSettled(
      new GroupMembership(client, 'group', { memberId: 'a' }).join(1),
    )
    expect(warn).not.toHaveBeenCalled()
    const app = new Coordinator({ service: 'orders', client, releaseOn: 'exit' })
    await simulation.runUntilSettled(app.register({ address: '127.0.0.1', port: 1 }))
    expect(warn).toHaveBeenCalledWith(expect.stringMatching(/'exit' has no effect.*a proxy/))
    await create(client, EXIT)
    await simulation.run(31_000)
    expect(warn).toHaveBeenCalledTimes(1)
  })

  test('one closed lifeline is replaced; two abort the session before the release', async () => {
    const { client } = await start({ isProxied: true })
    const [exit, session] = [await create(client, EXIT), await create(client, DISCONNECT)]
    expect([exit.releaseOn, session.releaseOn]).toEqual(['expiry', 'disconnect'])
    for (const which of [0, 1]) {
      getLifelines()[which]!.forgeFin(true)
      await simulation.run(2_000)
      expect([exists(session), session.releaseOn]).toEqual([true, 'disconnect'])
    }
    for (const lifeline of getLifelines()) lifeline.forgeFin(true)
    await simulation.run(40)
    expect([session.signal.reason.reason, exists(session)]).toEqual(['disconnected', true])
    await simulation.run(40)
    expect([exists(session), exists(exit), exit.alive]).toEqual([false, true, true])
  })

  test('the search for a direct connection does not hold up a group', async () => {
    const { client } = await start({ isProxied: true })
    await simulation.runUntilSettled(client.kv.get('key'))
    const used = [...simulation.network.connections].find((one) => one.client.name === 'holder')!
    for (const { name } of simulation.machines)
      if (name !== used.server!.machine) simulation.network.cutOneWay('holder', name)
    const group = new GroupMembership(client, 'group', { memberId: 'holder' })
    await simulation.runUntilSettled(group.join(1, { timeoutMs: 500 }))
    expect((await simulation.runUntilSettled(client.kv.get('group/holder')))?.text()).toBe('1')
  })

  test('a killed member neither aborts nor releases', async () => {
    const { client } = await start({ isProxied: true })
    const session = await create(client, DISCONNECT)
    const { machine } = getLifelines()[0]!.server!
    await simulation.machines.find(({ name }) => name === machine)!.kill()
    await simulation.run(3_000)
    expect([exists(session), session.releaseOn]).toEqual([true, 'disconnect'])
  })
})

test('wrong options, and passing on a session with releaseOn, are rejected', async () => {
  const { client } = await start({ members: 1 })
  const session = await create(client, EXIT)
  expect(() => session.orphan()).toThrow('cannot be orphaned or resumed')
  await expect(Session.resume(client, session.id)).rejects.toThrow('cannot be orphaned or resumed')
  expect(() => new Mutex(session, 'm', { releaseOn: 'exit' })).toThrow('an existing session')
  expect(() => new Mutex(client, 'm', { releaseOn: 'crash' as never })).toThrow('releaseOn must be')
  expect(() => new GroupMembership(client, 'g', { releaseDelayMs: -1 })).toThrow('releaseDelayMs')
})
