/** Every cell of the registry's table of calls and states, and every pair of calls, on real servers. */

import { describe, expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { checkOwn, type Registration, Registry } from '../../../recipes/index.js'
import { sampleCases } from '../../support/depth.js'
import { onBothServers } from './on-servers.js'
import {
  REGISTRATION_CALLS,
  type RegistrationCall,
  type RegistrationEffect,
  type RegistrationState,
} from './registration-calls.js'

const INSTANCE = { name: 'orders', id: 'a', address: '127.0.0.1', port: 80 }
const STATES = Object.keys(REGISTRATION_CALLS) as RegistrationState[]
const NAMES = Object.keys(REGISTRATION_CALLS.registered) as RegistrationCall[]

/** Status and weight in the store. A lost instance registers again by itself. */
const STORED = {
  registered: 'up 1',
  lost: 'up 1',
  unhealthy: 'down 1',
  paused: 'absent',
  draining: 'draining 0',
  closed: 'absent',
}

/** Returns what the store has after a call; for `drain`, while it waits for requests. */
function getExpected(state: RegistrationState, call: RegistrationCall, effect: RegistrationEffect) {
  if (effect === 'down') return call === 'update' ? 'down 5' : 'down 0'
  if (effect !== 'apply' || call === 'ready') return STORED[state]
  const drain = state === 'paused' ? 'absent' : 'draining 0'
  return { update: 'up 5', pause: 'absent', resume: 'up 1', drain, close: 'absent' }[call]
}

/** Starts health checks. Each call of the result completes one of them. */
function controlHealth(registration: Registration) {
  let asked = Promise.withResolvers<(healthy: boolean) => void>()
  const check = () => new Promise<boolean>((answer) => asked.resolve(answer))
  const checks = checkOwn(registration, check, { everyMs: 1, failures: 1, timeoutMs: 600_000 })
  const report = async (healthy: boolean) => {
    const answer = await asked.promise
    asked = Promise.withResolvers()
    answer(healthy)
    await asked.promise
    if (registration.registered) await registration.ready()
  }
  return Object.assign(report, { [Symbol.dispose]: () => checks.close() })
}

onBothServers((server) => {
  let prefixes = 0

  async function prepare(state: RegistrationState, client = server.client({ log: silentLog })) {
    const registry = new Registry(client, `s${prefixes++}`, { ttlSeconds: 600 })
    const registration = await registry.register(INSTANCE)
    const [waiting, requests] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const idle = () => {
      waiting.resolve()
      return requests.promise
    }
    const calls = {
      update: () => registration.update({ status: 'up', weight: 5 }),
      pause: () => registration.pause(),
      resume: () => registration.resume(),
      ready: () => registration.ready(),
      drain: () => Promise.race([registration.drain({ waitMs: 0, idle }), waiting.promise]),
      close: () => registration.close(),
    }
    const send = (call: RegistrationCall) => calls[call]().catch((error) => error.code)
    const read = async () => {
      const stored = (await client.kv.get(registration.key))?.json<{
        status: string
        weight: number
      }>()
      return stored ? `${stored.status} ${stored.weight}` : 'absent'
    }
    const report = controlHealth(registration)
    if (state === 'unhealthy') await report(false)
    if (state === 'paused') await calls.pause()
    if (state === 'draining') await calls.drain()
    if (state === 'closed') await calls.close()
    if (state === 'lost') {
      const absent = new Promise((done) => registration.on('absent', done))
      await Promise.all([
        client.lease.revoke((await client.kv.get(registration.key))!.lease),
        absent,
      ])
    }
    const close = async () => {
      requests.resolve()
      report[Symbol.dispose]()
      await registry.close()
    }
    return { registry, registration, send, read, report, idle, [Symbol.asyncDispose]: close }
  }

  describe.each(sampleCases(STATES, 2))('an instance that is %s', (state) => {
    const cells = Object.entries(REGISTRATION_CALLS[state]) as [
      RegistrationCall,
      RegistrationEffect,
    ][]
    test.each(cells)('%s: %s', async (call, effect) => {
      await using one = await prepare(state)
      const before = one.registration.instance
      const refusal = state === 'closed' ? 'closed' : 'failed-precondition'
      expect(await one.send(call)).toBe(effect === 'refuse' ? refusal : undefined)
      expect(await one.read()).toBe(getExpected(state, call, effect))
      if (effect === 'refuse' || effect === 'none')
        expect(one.registration.instance).toEqual(before)
      if (effect === 'defer') expect(await one.send('resume').then(one.read)).toBe('up 5')
    })

    test('register with its id', async () => {
      await using one = await prepare(state)
      const result = await one.registry.register(INSTANCE).then(one.read, (error) => error.code)
      expect(result).toBe(state === 'closed' ? 'up 1' : 'already-exists')
    })
  })

  test.each(['registered', 'paused'] as const)(
    'overlapping calls on an instance that is %s take effect in their order',
    async (state) => {
      const client = server.client({ log: silentLog })
      const changes = NAMES.filter((name) => name !== 'ready')
      const observe = async (
        first: RegistrationCall,
        second: RegistrationCall,
        overlaps: boolean,
      ) => {
        await using one = await prepare(state, client)
        const earlier = one.send(first)
        if (!overlaps) await earlier
        const [result] = await Promise.all([one.send(second), earlier])
        return { first, second, result, stored: await one.read() }
      }
      for (const first of changes) {
        const observeAll = (overlaps: boolean) =>
          Promise.all(changes.map((second) => observe(first, second, overlaps)))
        expect(await observeAll(true)).toEqual(await observeAll(false))
      }
    },
  )

  test.each(['pause', 'close'] as const)('%s leaves the key of a successor alone', async (call) => {
    await using one = await prepare('registered')
    const absent = new Promise((done) => one.registration.on('absent', done))
    await using successor = new Registry(server.client(), one.registry.prefix)
    await Promise.all([successor.register({ ...INSTANCE, weight: 9 }), absent])
    expect([await one.send(call), await one.read()]).toEqual([undefined, 'up 9'])
  })

  test('a recovery does not undo the status down from update', async () => {
    await using one = await prepare('unhealthy')
    await one.registration.update({ status: 'down' })
    await one.report(true)
    expect(await one.read()).toBe('down 1')
    expect(await one.send('update').then(one.read)).toBe('up 5')
  })

  test('an instance is up only when all of its checks pass, also after a pause', async () => {
    await using one = await prepare('unhealthy')
    using reportOther = controlHealth(one.registration)
    await reportOther(false)
    await one.report(true)
    expect(await one.read()).toBe('down 1')
    for (const call of ['pause', 'update', 'resume'] as const) await one.send(call)
    expect(await one.read()).toBe('down 5')
    await reportOther(true)
    expect(await one.read()).toBe('up 5')
  })

  test('a call with an invalid time limit changes nothing', async () => {
    await using one = await prepare('registered')
    const [options, refusal] = [{ timeoutMs: -1 }, { code: 'invalid-argument' }]
    await expect(one.registration.update({ weight: 5 }, options)).rejects.toMatchObject(refusal)
    expect(await one.send('ready').then(one.read)).toBe('up 1')
    await one.send('pause')
    await expect(one.registration.resume(options)).rejects.toMatchObject(refusal)
    expect(await one.send('ready')).toBe('failed-precondition')
  })

  test('a registry that drains takes no new instance', async () => {
    await using one = await prepare('registered')
    void one.registry.drain({ waitMs: 0, idle: one.idle })
    const added = one.registry.register({ ...INSTANCE, id: 'b' })
    await expect(added).rejects.toMatchObject({ code: 'failed-precondition' })
  })
})
