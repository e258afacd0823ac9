/** The client and all recipes use one name for one thing. */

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

/** For each type of events that reports outages: an emitter. */
const EMITTERS: Record<string, (client: Client) => Emitter> = {
  WatcherEvents: (client) => client.watch('k').on('put', () => {}),
  CacheEvents: (client) => client.cache('k'),
  ServiceEvents: (client) => new recipes.Registry(client, 'r').service('s'),
  ConfigEvents: (client) => new recipes.Config(client, 'k', { default: 1 }),
  CronEvents: (client) => started(new recipes.Cron(client, 'g'), (cron) => cron.start()),
  ConsumerEvents: (client) => new recipes.Queue(client, 'q').consume(() => {}),
  GroupEvents: (client) =>
    started(new recipes.GroupMembership(client, 'g', { memberId: 'a' }), (group) => group.join(1)),
  PersistentNodeEvents: (client) =>
    started(new recipes.PersistentNode(client, 'k', 'v'), (node) => node.start()),
  LeaderSelectorEvents: (client) =>
    started(new recipes.LeaderSelector(client, 'l'), (selector) =>
      selector.run(({ signal }) => new Promise((end) => signal.addEventListener('abort', end))),
    ),
}

/** Returns the names and bodies of the exported interfaces whose name ends with `suffix`. */
function findInterfaces(suffix: string): { name: string; body: string }[] {
  const pattern = new RegExp(`^export interface (\\w*(?:${suffix}))\\b([^]*?)^\\}`, 'gm')
  return ['client', 'recipes', 'doctor']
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
    const worker = sim.worker('a')
    const emitter = EMITTERS[type]!(worker.client)
    const events: unknown[] = []
    emitter.on('reconnected' as never, (event) => events.push(event))
    for (const name of ['resumed', 'fresh', type === 'CronEvents' ? 'clockSkew' : 'recovered'])
      expect(() => emitter.on(name as never, () => {})).toThrow(`Unknown event '${name}'`)
    await sim.run(2_000)
    expect(events).toEqual([])
    sim.cut(worker)
    await sim.run(60_000)
    sim.heal()
    await sim.run(30_000)
    const { afterMs } = events.at(-1) as { afterMs: number }
    expect(afterMs).toBeGreaterThan(10_000)
    expect(afterMs).toBeLessThan(90_000)
    await sim.settle(Promise.resolve(emitter.close()))
  })
})

test('every option that counts attempts is named attemptsMax', () => {
  const counting = findInterfaces('Options|Policy').filter(({ body }) =>
    /readonly \w*(attempts|retries|tries)\w*\?/i.test(body),
  )
  expect(counting.length).toBeGreaterThan(4)
  for (const { name, body } of counting) {
    const options = body.match(/(?<=readonly )\w*(attempts|retries|tries)\w*(?=\?)/gi)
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

test.each<[string, (client: Client, options: never) => unknown, object[]]>([
  ['kv.update', (client, o) => client.kv.update('k', () => 'v', o), [{ attempts: 2 }]],
  [
    'watch',
    (client, o) => client.watch('k', o),
    [{ filters: ['noPut'] }, { filters: ['noDelete'] }],
  ],
  [
    'a service',
    (client, ejection) => new recipes.Registry(client, 'r').service('s', { ejection }),
    [{ baseMs: 1 }, { maxMs: 100_000 }],
  ],
  [
    'a job',
    (client, o: object) => new recipes.Cron(client, 'g').put({ name: 'j', ...o }),
    [{ timeoutMs: 1 }, { retry: {} }, { overlap: 'bufferOne' }, { recover: 'markLost' }],
  ],
  [
    'trigger',
    (client, o) => new recipes.Cron(client, 'g').trigger('j', o),
    [{ overlap: 'bufferAll' }],
  ],
])('%s refuses other spellings of its options', async (_, call, cases) => {
  const { client } = sim.worker('a')
  for (const options of cases) {
    const calling = (async () => call(client, options as never))()
    expect(await sim.failure(calling)).toMatchObject({ code: 'invalid-argument' })
  }
})
