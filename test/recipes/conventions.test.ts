/** The client and all recipes use one name for one thing, and the former names still work. */

import { readdirSync, readFileSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import * as recipes from '../../recipes/index.js'
import { RecipeSimulation } from '../support/simulated-cluster/recipe-simulation.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

interface Emitter {
  on(name: never, listener: (event: unknown) => void): unknown
  close(): unknown
}

/** Starts the background work of an object, without waiting for it. */
function started<T>(emitter: T, start: (emitter: T) => unknown): T {
  Promise.resolve(start(emitter)).catch(() => {})
  return emitter
}

/** For each type of events that reports outages: an emitter, and its former names of the event. */
const EMITTERS: Record<string, [create: (client: Client) => Emitter, ...former: string[]]> = {
  WatcherEvents: [(client) => client.watch('k').on('put', () => {}), 'resumed'],
  CacheEvents: [(client) => client.cache('k'), 'resumed'],
  ServiceEvents: [(client) => new recipes.Registry(client, 'r').service('s'), 'resumed'],
  ConfigEvents: [(client) => new recipes.Config(client, 'k', { default: 1 }), 'recovered', 'fresh'],
  CronEvents: [(client) => started(new recipes.Cron(client, 'g'), (cron) => cron.start())],
  ConsumerEvents: [(client) => new recipes.Queue(client, 'q').consume(() => {}), 'recovered'],
  GroupEvents: [
    (client) =>
      started(new recipes.GroupMembership(client, 'g', { memberId: 'a' }), (group) =>
        group.join(1),
      ),
    'recovered',
  ],
  PersistentNodeEvents: [
    (client) => started(new recipes.PersistentNode(client, 'k', 'v'), (node) => node.start()),
    'recovered',
  ],
  LeaderSelectorEvents: [
    (client) =>
      started(new recipes.LeaderSelector(client, 'l'), (selector) =>
        selector.run(({ signal }) => new Promise((end) => signal.addEventListener('abort', end))),
      ),
    'recovered',
  ],
}

/** Returns the names and bodies of the exported interfaces whose name ends with `suffix`. */
function findInterfaces(suffix: string): { name: string; body: string }[] {
  const pattern = new RegExp(`^export interface (\\w*(?:${suffix}))\\b([^]*?)^\\}`, 'gm')
  return ['client', 'recipes']
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) => `${folder}/${path}`),
    )
    .filter((path) => path.endsWith('.ts'))
    .flatMap((path) => [...readFileSync(path, 'utf8').matchAll(pattern)])
    .map(([, name, body]) => ({ name: name!, body: body! }))
}

describe('the end of an outage', () => {
  test('is tested for every type of events', () => {
    const withoutOutages = ['ClientEvents', 'PartitionerEvents', 'RecoveryEvents']
    const names = findInterfaces('Events').map(({ name }) => name)
    expect(names.sort()).toEqual([...Object.keys(EMITTERS), ...withoutOutages].sort())
  })

  test.each(Object.keys(EMITTERS))('is `reconnected` in %s', async (type) => {
    const [create, ...former] = EMITTERS[type]!
    const worker = sim.worker('a')
    const emitter = create(worker.client)
    const events = new Map<string, unknown>()
    for (const name of ['reconnected', ...former])
      emitter.on(name as never, (event) => events.set(name, event))
    await sim.run(2_000)
    expect(events.size).toBe(0)
    sim.cut(worker)
    await sim.run(60_000)
    sim.heal()
    await sim.run(30_000)
    expect([...events.keys()]).toEqual(['reconnected', ...former])
    const { afterMs } = events.get('reconnected') as { afterMs: number }
    expect(afterMs).toBeGreaterThan(10_000)
    expect(afterMs).toBeLessThan(90_000)
    await sim.settle(Promise.resolve(emitter.close()))
  })
})

test('every option that counts attempts is named attemptsMax, or is its deprecated alias', () => {
  const counting = findInterfaces('Options|Policy').filter(({ body }) =>
    /readonly \w*(attempts|retries|tries)\w*\?/i.test(body),
  )
  expect(counting.length).toBeGreaterThan(4)
  for (const { name, body } of counting) {
    const current = body.replace(/@deprecated Use `attemptsMax`[^\n]*\n[^\n]*/g, '')
    const options = current.match(/(?<=readonly )\w*(attempts|retries|tries)\w*(?=\?)/gi)
    expect([name, options]).toEqual([name, ['attemptsMax']])
  }
})

test('close() of a recipe can be awaited, and repeated', async () => {
  const { client } = sim.worker('a')
  const group = new recipes.GroupMembership(client, 'g')
  const registry = new recipes.Registry(client, 'r')
  const objects = [
    new recipes.Config(client, 'c'),
    new recipes.ConfigTree(client, 't'),
    new recipes.Partitioner(group),
    recipes.checkAll(registry.service('s'), () => true),
    registry.service('s'),
    registry,
    group,
  ]
  for (const object of [...objects, ...objects])
    expect(await sim.settle(Promise.resolve(object.close()))).toBeUndefined()
})

describe('values of options', () => {
  test.each([
    ['overlap', 'buffer-one', 'bufferOne'],
    ['overlap', 'buffer-all', 'bufferAll'],
    ['overlap', 'cancel-other', 'cancelOther'],
    ['overlap', 'terminate-other', 'terminateOther'],
    ['recover', 'mark-lost', 'markLost'],
  ])('%s: %s is the same job as %s, and is stored that way', async (option, value, stored) => {
    const { client } = sim.worker('a')
    const cron = new recipes.Cron(client, 'g')
    const put = (spelling: string) => cron.put({ name: 'j', [option]: spelling, jitterMs: 1 })
    expect(await sim.settle(put(value))).toBe(true)
    expect(await sim.settle(put(stored))).toBe(false)
    await sim.settle(cron.trigger('j', option === 'overlap' ? { overlap: value as never } : {}))
    const { kvs } = await sim.settle(client.kv.getAll({ prefix: '' }))
    const records = kvs.map((kv) => kv.text()).join()
    expect(records).toContain(stored)
    expect(records).not.toContain(value)
  })

  test.each(['no-put', 'noPut'] as const)('the filter %s leaves out puts', async (filter) => {
    const { client } = sim.worker('a')
    const types: string[] = []
    const watcher = client
      .watch('k', { filters: [filter] })
      .on('event', ({ type }) => types.push(type))
    await sim.settle(watcher.created)
    await sim.settle(client.kv.put('k', 'v').then(() => client.kv.delete('k')))
    await sim.run(100)
    expect(types).toEqual(['delete'])
  })
})
