/** Configurations: following the store, keeping the last valid value, and conflicts. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { json, op, type StandardSchema } from '../../client/index.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Config, type ConfigOptions, ConfigTree, type ConfigTreeOptions } from '../index.js'

let sim: RecipeSimulation
let worker: Worker
let operator: Worker

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('w')
  operator = sim.worker('o')
})
afterEach(() => sim.stop())

interface Limits {
  readonly perSecond: number
}

/** Requires `perSecond` to be positive. */
const LIMITS: StandardSchema<Limits> = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value) =>
      Number((value as Limits)?.perSecond) > 0
        ? { value: value as Limits }
        : { issues: [{ message: 'must be positive', path: ['perSecond'] }] },
  },
}
const checked = json(LIMITS)

/** Creates a configuration, and records its events. */
function config(options: ConfigOptions<Limits> = { codec: checked }, by = worker) {
  const made = new Config<Limits>(by.client, 'limits', options)
  const events: string[] = []
  made.on('change', ({ value, previous, revision }) => {
    events.push(`${previous?.perSecond}->${value.perSecond}${revision > 0 ? '' : '?'}`)
  })
  made.on('invalid', ({ error }) => events.push(error.code))
  made.on('stale', () => events.push('stale'))
  made.on('reconnected', ({ afterMs }) => events.push(afterMs > 0 ? 'reconnected' : 'too early'))
  return { config: made, events }
}

const store = (value: string) => sim.settle(operator.client.kv.put('limits', value))

describe('a configuration value', () => {
  test('is read once, then followed by a watch', async () => {
    await store('{"perSecond":1}')
    const { config: c, events } = config()
    await sim.settle(c.ready())
    expect(c.get()).toEqual({ perSecond: 1 })
    await store('{"perSecond":2}')
    await sim.run(100)
    expect(c.get()).toEqual({ perSecond: 2 })
    expect(events).toEqual(['1->2'])
    expect(worker.calls.get('Range')).toBe(1)
    c.close()
  })

  test('keeps the last valid value when an invalid one is stored, and reports the reason', async () => {
    await store('{"perSecond":1}')
    const { config: c, events } = config()
    const revisions: number[] = []
    c.on('invalid', ({ revision }) => revisions.push(revision))
    await sim.settle(c.ready())
    await store('{"perSecond":-1}')
    await store('no json')
    const { revision } = await sim.settle(operator.client.kv.delete('limits'))
    await sim.run(100)
    expect(c.get()).toEqual({ perSecond: 1 })
    expect(c.invalid?.code).toBe('failed-precondition')
    expect(revisions).toEqual([revision - 2, revision - 1, revision])
    await store('{"perSecond":5}')
    await sim.run(100)
    expect(events).toEqual(['invalid-value', 'invalid-value', 'failed-precondition', '1->5'])
    expect(c.invalid).toBeUndefined()
  })

  test('is the default until a value is stored, and after that value has been deleted', async () => {
    const { config: c, events } = config({ codec: checked, default: { perSecond: 10 } })
    expect(c.get()).toEqual({ perSecond: 10 })
    await sim.settle(c.ready())
    expect(c.isDefault).toBe(true)
    await store('{"perSecond":1}')
    await sim.run(100)
    expect(c.isDefault).toBe(false)
    await sim.settle(operator.client.kv.delete('limits'))
    await sim.run(100)
    expect(events).toEqual(['10->1', '1->10'])
    expect(c.isDefault).toBe(true)
  })

  test('reports a stored value that differs from the default', async () => {
    await store('{"perSecond":1}')
    const { config: c, events } = config({ default: { perSecond: 10 } })
    await sim.settle(c.ready())
    expect(events).toEqual(['10->1'])
  })

  test('is unavailable until a valid value is stored, and ready() throws the reason', async () => {
    const { config: c, events } = config()
    expect(() => c.get()).toThrow('ready()')
    expect((await sim.failure(c.ready())).code).toBe('failed-precondition')
    await store('{"perSecond":0}')
    await sim.run(100)
    expect(() => c.get()).toThrow('must be positive')
    await store('{"perSecond":1}')
    await sim.run(100)
    expect(c.get()).toEqual({ perSecond: 1 })
    expect(events.at(-1)).toBe('undefined->1')
  })

  test('remains available during an outage, reports how old it may be, and catches up', async () => {
    await store('{"perSecond":1}')
    const { config: c, events } = config()
    await sim.settle(c.ready())
    expect(c.staleForMs).toBe(0)
    await sim.members.kill(sim.members.machines[0]!)
    await sim.until('it is stale', () => events.includes('stale'), 60_000)
    await sim.run(20_000)
    expect(c.get()).toEqual({ perSecond: 1 })
    expect(c.staleForMs).toBeGreaterThanOrEqual(20_000)
    await sim.members.boot(sim.members.machines[0]!)
    await store('{"perSecond":2}')
    await sim.until('it has recovered', () => events.length === 3, 60_000)
    expect(events).toEqual(['stale', 'reconnected', '1->2'])
    expect(c.staleForMs).toBe(0)
  })

  test('can be read as soon as set() resolves, and conflicting writes are rejected', async () => {
    const { config: c } = config()
    await sim.failure(c.ready())
    const made = await sim.settle(c.set({ perSecond: 1 }))
    expect(c.get()).toEqual({ perSecond: 1 })
    const other = config(undefined, operator).config
    await sim.settle(other.ready())
    expect(await sim.settle(other.set({ perSecond: 2 }))).toBeGreaterThan(made)
    // Wait until both have read the same revision.
    await sim.run(100)
    const both = await sim.settle(
      Promise.allSettled([c.set({ perSecond: 3 }), other.set({ perSecond: 4 })]),
    )
    expect(both.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
    const lost = both.find((one) => one.status === 'rejected')
    expect(lost?.status === 'rejected' && lost.reason.code).toBe('conflict')
  })

  test('is not sent by set() if the schema rejects it', async () => {
    await store('{"perSecond":1}')
    const { config: c } = config()
    await sim.settle(c.ready())
    expect((await sim.failure(c.set({ perSecond: 0 }))).code).toBe('invalid-value')
    expect(worker.calls.get('Txn') ?? 0).toBe(0)
  })

  test('loses no changes when update() is called concurrently', async () => {
    await store('{"perSecond":1}')
    const all = [config().config, config(undefined, operator).config]
    await sim.settle(Promise.all(all.map((c) => c.ready())))
    const add = (c: Config<Limits>) => c.update(({ perSecond }) => ({ perSecond: perSecond + 1 }))
    await sim.settle(Promise.all([...all, ...all, ...all].map(add)))
    await sim.run(100)
    for (const c of all) expect(c.get()).toEqual({ perSecond: 7 })
  })

  test.each([
    ['the response is lost', 'answerLost'],
    ['the first request arrives late', 'arrivesLate'],
  ] as const)('is set only once if %s', async (_description, fault) => {
    await store('{"perSecond":1}')
    const { config: c } = config()
    await sim.settle(c.ready())
    const sent = worker.injectFault('Txn', fault)
    await sim.settle(c.set({ perSecond: 2 }))
    const found = await sim.settle(operator.client.kv.get('limits'))
    expect([found!.text(), found!.version]).toEqual(['{"perSecond":2}', 2])
    await sim.settle(c.set({ perSecond: 3 }))
    await sim.settle((await sent)())
    expect((await sim.settle(operator.client.kv.get('limits')))!.text()).toBe('{"perSecond":3}')
  })

  test('cannot be used after close(), and rejects invalid keys', async () => {
    const { config: c } = config({ default: { perSecond: 1 } })
    await sim.settle(c.ready())
    c.close()
    c.close()
    expect(() => c.get()).toThrow('closed')
    expect((await sim.failure(c.ready())).code).toBe('closed')
    expect((await sim.failure(c.set({ perSecond: 2 }))).code).toBe('closed')
    expect(() => new Config(worker.client, '')).toThrow('must not be empty')
    expect(() => new Config(worker.client, 'a/')).toThrow("must not end in '/'")
  })
})

describe('a configuration tree', () => {
  interface App {
    readonly db: { readonly host: string; readonly port: number }
  }
  const APP: StandardSchema<unknown, App> = {
    '~standard': {
      version: 1,
      vendor: 'test',
      validate: (value) =>
        typeof (value as App)?.db?.port === 'number'
          ? { value: value as App }
          : { issues: [{ message: 'must be a number', path: ['db', 'port'] }] },
    },
  }

  /** Creates a tree, and records its events. */
  function tree(options: ConfigTreeOptions<App> = { schema: APP }) {
    const made = new ConfigTree<App>(worker.client, 'app', options)
    const events: string[] = []
    made.on('change', ({ value }) => events.push(JSON.stringify(value)))
    made.on('invalid', ({ error }) => events.push(error.message))
    return { tree: made, events }
  }

  const put = (key: string, value: unknown) =>
    sim.settle(operator.client.kv.put(key, JSON.stringify(value)))

  test('combines all keys under the prefix, as of one revision', async () => {
    await put('app/db/host', 'a')
    await put('app/db/port', 1)
    await put('application/db/port', 7)
    const { tree: t, events } = tree()
    await sim.settle(t.ready())
    expect(t.get()).toEqual({ db: { host: 'a', port: 1 } })
    await sim.settle(t.set('db/port', 2))
    expect(t.get()).toEqual({ db: { host: 'a', port: 2 } })
    const { client } = operator
    const both = client
      .txn()
      .then(
        ...(['host', 'port'] as const).map((name) =>
          op.put(`app/db/${name}`, name === 'host' ? '"b"' : '3'),
        ),
      )
    await sim.settle(both.commit())
    await sim.run(100)
    expect(events).toEqual(['{"db":{"host":"a","port":2}}', '{"db":{"host":"b","port":3}}'])
  })

  test('keeps the last valid tree when the schema rejects a new one', async () => {
    await put('app/db/port', 1)
    const { tree: t, events } = tree()
    await sim.settle(t.ready())
    await put('app/db/port', 'none')
    await sim.run(100)
    expect(events.at(-1)).toContain('db.port: must be a number')
    expect(t.get()).toEqual({ db: { port: 1 } })
    await put('app/db/port', 2)
    await sim.run(100)
    expect(t.get()).toEqual({ db: { port: 2 } })
  })

  test.each([
    ['app/db', 'is below a key that has a value'],
    ['app/db/port/x', 'is below a key that has a value'],
    ['app//x', 'has an empty part'],
    ['app/__proto__/x', "'__proto__'"],
  ])('is invalid once the key %s has been added', async (key, why) => {
    await put('app/db/port', 1)
    const { tree: t, events } = tree()
    await sim.settle(t.ready())
    await put(key, 1)
    await sim.run(100)
    expect(events.join()).toContain(why)
    expect(t.get()).toEqual({ db: { port: 1 } })
  })

  test("allows keys such as 'constructor' and 'toString'", async () => {
    await put('app/constructor/toString', 1)
    const t = new ConfigTree<Record<string, Record<string, number>>>(worker.client, 'app')
    await sim.settle(t.ready())
    expect(t.get()['constructor']).toEqual({ toString: 1 })
  })

  test('is the default while there are no keys, and set() checks its path', async () => {
    const { tree: t } = tree({ default: { db: { host: 'h', port: 1 } } })
    await sim.settle(t.ready())
    expect(t.get().db.host).toBe('h')
    for (const path of ['', '/a', 'a//b', 'a/', '__proto__/a'])
      expect((await sim.failure(t.set(path, 1))).code).toBe('invalid-argument')
  })
})

test('update() waits for the first read, and does not change the default instead', async () => {
  await sim.settle(operator.client.kv.put('n', '5'))
  const number = new Config(worker.client, 'n', { default: 0 })
  await sim.settle(number.update((n) => n + 1))
  expect(number.get()).toBe(6)
})

describe('set before ready()', () => {
  test('writes a new key, replaces a stored one, and repairs an invalid one', async () => {
    for (const stored of [undefined, '{"perSecond":1}', 'not JSON']) {
      const key = `early/${stored?.length}`
      if (stored) await sim.settle(operator.client.kv.put(key, stored))
      const limits = new Config<Limits>(worker.client, key).on('invalid', () => {})
      await sim.settle(limits.set({ perSecond: 2 }))
      expect(limits.get()).toEqual({ perSecond: 2 })
    }
  })

  test('works on a tree', async () => {
    await sim.settle(operator.client.kv.put('early/a', '1'))
    const tree = new ConfigTree(worker.client, 'early')
    await sim.settle(tree.set('a', 2))
    expect(tree.get()).toEqual({ a: 2 })
  })

  test('fails at its time limit while the cluster is down', async () => {
    sim.cut(worker)
    const call = new Config(worker.client, 'early').set(1, { timeoutMs: 500 })
    expect(await sim.failure(call)).toMatchObject({ transient: true })
  })
})
