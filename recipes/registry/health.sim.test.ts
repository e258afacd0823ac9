/** Active health checks. */

import { Readable } from 'node:stream'
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { ODD_THROWN_VALUES } from '../core/thrown-values.test.fixture.js'
import { checkAll, checkOwn, type HealthCheck, Registry } from '../index.js'

let sim: RecipeSimulation
let registry: Registry
let warnings: string[]

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  warnings = []
  const log = { ...silentLog, warn: (line: string) => warnings.push(line) }
  registry = new Registry(sim.worker('w', log).client, 'services')
})
afterEach(() => sim.stop())

const register = (id: string) =>
  sim.settle(registry.register({ name: 'orders', id, address: 'h', port: 1 }))

const RULES = { everyMs: 1_000, timeoutMs: 500, failures: 3, successes: 2 }

describe('a check', () => {
  const refused = Object.assign(new Error('connect failed'), { code: 'ECONNREFUSED' })

  test.each<readonly [string, () => unknown, string]>([
    ['returns false', () => false, 'returned false'],
    ['resolves with false', async () => false, 'returned false'],
    ['returns a failed Response', async () => new Response('', { status: 503 }), 'status 503'],
    ['returns ok: false', () => ({ ok: false }), 'ok: false'],
    ['returns an error', () => new Error('db down'), 'db down'],
    ["returns undici's response", () => ({ statusCode: 500, headers: {} }), 'status 500'],
    ["returns axios's response", () => ({ status: 404, headers: {} }), 'status 404'],
    ['hangs', () => new Promise(() => {}), 'within 500 ms'],
    [
      'rejects',
      () => Promise.reject(new TypeError('fetch failed', { cause: refused })),
      'ECONNREFUSED',
    ],
    ...ODD_THROWN_VALUES.map(
      ([name, create]) => [`throws ${name}`, () => Promise.reject(create()), 'unhealthy'] as const,
    ),
  ])('fails if it %s, and the reason is logged', async (_, check, reason) => {
    const registration = await register('a')
    checkOwn(registration, check, RULES)
    await sim.run(10_000)
    expect(registration.instance.status).toBe('down')
    expect(warnings).toEqual([expect.stringContaining(reason)])
  })

  test.each([
    [undefined],
    [null],
    [true],
    [0],
    [[]],
    [new Response('')],
    [{ statusCode: 302, headers: {} }],
    [{ status: 500 }],
  ])('succeeds if it returns %p', async (result) => {
    const registration = await register('a')
    checkOwn(registration, async () => result, RULES)
    await sim.run(10_000)
    expect([registration.instance.status, warnings]).toEqual(['up', []])
  })
})

test('the unread body of a response is closed', async () => {
  const body = new Readable()
  checkOwn(await register('a'), () => ({ statusCode: 200, headers: {}, body }), RULES)
  await sim.run(2_000)
  expect(body.destroyed).toBe(true)
})

describe('checkOwn', () => {
  test('keeps an unhealthy instance down, and never brings a draining one up', async () => {
    const registration = await register('a')
    let isHealthy = false
    checkOwn(registration, () => isHealthy, RULES)
    const statusAfter = async (status: 'up' | 'draining') => {
      await sim.settle(registration.update({ status }))
      await sim.run(5_000)
      return registration.instance.status
    }
    await sim.run(5_000)
    expect(await statusAfter('up')).toBe('down')
    isHealthy = true
    expect(await statusAfter('draining')).toBe('draining')
  })

  test('sets the status to down after consecutive failures, and to up after successes', async () => {
    const registration = await register('a')
    const results = [false, false, true, false, false, false, true, true]
    const statuses: string[] = []
    const check: HealthCheck = async ({ status }) => {
      statuses.push(status)
      if (!(results.shift() ?? true)) throw new Error('unhealthy')
    }
    const checking = checkOwn(registration, check, RULES)
    await sim.until('nine checks have run', () => statuses.length === 9, 20_000)
    expect(statuses.slice(5)).toEqual(['up', 'down', 'down', 'up'])
    checking.close()
    await sim.run(5_000)
    expect(statuses).toHaveLength(9)
  })

  test('sets the status to down if checks never finish, and aborts their signals', async () => {
    const registration = await register('a')
    let aborted = 0
    const check: HealthCheck = (_, signal) =>
      new Promise(() => {
        signal.addEventListener('abort', () => {
          aborted++
        })
      })
    const checking = checkOwn(registration, check, RULES)
    await sim.until('the status is down', () => registration.instance.status === 'down', 20_000)
    expect(aborted).toBe(1)
    checking[Symbol.dispose]()
  })

  test('does not change the status while the registration is draining', async () => {
    const registration = await register('a')
    let isHealthy = false
    const check = async () => {
      if (!isHealthy) throw new Error('unhealthy')
    }
    checkOwn(registration, check, RULES)
    await sim.until('the status is down', () => registration.instance.status === 'down', 20_000)
    const draining = registration.drain({ waitMs: 10_000 })
    isHealthy = true
    await sim.run(9_000)
    expect(registration.instance).toMatchObject({ status: 'down', weight: 0 })
    await sim.settle(draining)
  })
})

describe('checkAll', () => {
  test('still avoids an unhealthy instance after its status has changed', async () => {
    const a = await register('a')
    const service = registry.service('orders')
    const checking = checkAll(service, () => false, RULES)
    await sim.until('a is unhealthy', () => service.ejected.length === 1, 20_000)
    await sim.settle(a.update({ status: 'starting' }))
    await sim.settle(a.update({ status: 'up' }))
    await sim.run(100)
    expect(service.ejected).toEqual(['a'])
    checking.close()
    expect(service.ejected).toEqual([])
  })

  test('stops when the view closes', async () => {
    await register('a')
    const service = registry.service('orders')
    let checks = 0
    checkAll(service, () => checks++, RULES)
    await sim.until('a check has run', () => checks === 1)
    service.close()
    await sim.run(5_000)
    expect(checks).toBe(1)
  })

  test('avoids unhealthy instances, and limits the number of concurrent checks', async () => {
    const a = await register('a')
    await register('b')
    const service = registry.service('orders')
    await sim.settle(service.ready())
    const unhealthy = new Set(['a'])
    let [running, most] = [0, 0]
    const checkedIds: string[] = []
    const check: HealthCheck = async ({ id }) => {
      checkedIds.push(id)
      running++
      most = Math.max(most, running)
      await Promise.resolve()
      running--
      if (unhealthy.has(id)) throw new Error('unhealthy')
    }
    const checking = checkAll(service, check, { ...RULES, concurrency: 1 })
    await sim.until('a is unhealthy', () => service.ejected.join() === 'a', 20_000)
    expect(service.pick().instance.id).toBe('b')
    await register('c')
    unhealthy.clear()
    await sim.until('a is healthy', () => service.ejected.length === 0, 20_000)
    await sim.until('c is checked', () => checkedIds.includes('c'), 20_000)
    await sim.settle(a.close())
    await sim.run(2_000)
    checkedIds.splice(0)
    await sim.run(5_000)
    expect(new Set(checkedIds)).toEqual(new Set(['b', 'c']))
    expect(most).toBe(1)
    checking.close()
    checkedIds.splice(0)
    await register('d')
    await sim.run(5_000)
    expect(checkedIds).toEqual([])
  })

  test.each([{ everyMs: 0 }, { failures: 0 }, { concurrency: -1 }])('rejects %j', (options) => {
    const service = registry.service('orders')
    expect(() => checkAll(service, async () => {}, options)).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })
})
