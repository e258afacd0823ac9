/**
 * The error for a wrong argument contains the argument's name and value. Covers queues, registries,
 * cron, STM, topics and rate limiters.
 */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { RecipeSimulation } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { grpcCheck } from '../../adapters/grpc/grpc-health.js'
import { registerConclaveResolver } from '../../adapters/grpc/grpc-resolver.js'
import { distribute, scheduleOn } from '../../adapters/node-cron/node-cron.js'
import { registryDispatcher } from '../../adapters/undici/undici-dispatcher.js'
import * as recipes from '../../index.js'

let sim: RecipeSimulation
let client: Client

beforeAll(async () => {
  sim = await RecipeSimulation.start()
  client = sim.worker('a').client
})
afterAll(() => sim.stop())

/** Passes a value that the types would reject. */
const wrong = (value: unknown) => value as never
const LIMIT = { limit: 1, intervalMs: 1_000 }
const INSTANCE = { name: 's', address: 'a', port: 1 }
const cron = () => new recipes.Cron(client, 'g')
const queue = () => new recipes.Queue<number>(client, 'q')
const registry = () => new recipes.Registry(client, 'r')
const topic = () => new recipes.Topic<number>(client, 't')
const inBody = (use: (tx: recipes.Transaction) => unknown) => recipes.stm(client, use)

/**
 * Name and value of the wrong argument as the error message shows them, and a call that passes it.
 */
const CASES: readonly (readonly [name: string, value: string, call: () => unknown])[] = [
  ['client', 'undefined', () => new recipes.Cron(wrong(undefined), 'g')],
  ['tags', '5', () => new recipes.Cron(client, 'g', { tags: wrong(5) })],
  ['handler', '5', () => cron().handle('a', wrong(5))],
  ['job', 'undefined', () => cron().put(wrong(undefined))],
  ['job', 'an array', () => cron().add(wrong([]))],
  ['after', "'b'", () => cron().put({ name: 'a', after: wrong('b') })],
  ['tags.zone', '1', () => cron().put({ name: 'a', tags: { zone: wrong(1) } })],
  ['data', 'BigInt', () => cron().put({ name: 'a', data: 1n })],
  ['schedule', '5', () => cron().put({ name: 'a', schedule: wrong(5) })],
  ['timeZone', '7n', () => cron().put({ name: 'a', timeZone: wrong(7n) })],
  ['count', "'3'", () => cron().next('a', wrong('3'))],
  ['fromMs', 'undefined', () => cron().backfill('a', wrong(undefined), 5)],
  ['note', '5', () => cron().pause({ note: wrong(5) })],
  ['options', '5', () => cron().resume(wrong(5))],
  ['drainMs', "'1'", () => cron().close({ drainMs: wrong('1') })],
  ['node', 'undefined', () => recipes.newGoJob(client, 'g', wrong(undefined))],
  ['task.getName', 'undefined', () => recipes.newGoJob(client, 'g', 'n').addJob('', wrong({}))],
  ['spec', '5', () => recipes.newGoJob(client, 'g', 'n').addJob(wrong(5), wrong({}))],
  ['schedule', '5', () => recipes.parseSchedule(wrong(5))],
  ['key', '5', () => new recipes.RunCoordinator(client).shouldRun(wrong(5), 1)],
  ['client', "'q'", () => new recipes.Queue(wrong('q'), 'q')],
  ['codec', '5', () => new recipes.Queue(client, 'q', { codec: wrong(5) })],
  ['backoffMs', '5', () => new recipes.Queue(client, 'q', { backoffMs: wrong(5) })],
  ['backoffMinMs', '-1', () => new recipes.Queue(client, 'q', { backoffMinMs: -1 })],
  ['items', 'an object', () => queue().enqueueMany(wrong({ value: 1 }))],
  ['items[0]', '1', () => queue().enqueueMany(wrong([1, 2]))],
  ['whenFull', "'never'", () => queue().enqueue(1, { whenFull: wrong('never') })],
  ['handler', 'undefined', () => queue().consume(wrong(undefined))],
  ['drainMs', '-1', () => queue().close({ drainMs: -1 })],
  ['client', 'null', () => new recipes.Registry(wrong(null), 'r')],
  ['instance', 'undefined', () => registry().register(wrong(undefined))],
  ['address', '5', () => registry().register({ ...INSTANCE, address: wrong(5) })],
  ['metadata', '5', () => registry().register({ ...INSTANCE, metadata: wrong(5) })],
  ['work', 'undefined', () => registry().service('s').using(wrong(undefined))],
  ['healthy', "'yes'", () => registry().service('s').report('a', wrong('yes'))],
  ['accepts', '5', () => registry().service('s', { accepts: wrong(5) })],
  ['ejection', '5', () => registry().service('s', { ejection: wrong(5) })],
  ['registration', 'undefined', () => recipes.checkOwn(wrong(undefined), async () => {})],
  ['service', "'s'", () => recipes.checkAll(wrong('s'), async () => {})],
  ['check', '5', () => recipes.checkAll(registry().service('s'), wrong(5))],
  ['path', '5', () => recipes.httpCheck({ path: wrong(5) })],
  ['service', '5', () => grpcCheck({ service: wrong(5) })],
  ['credentials', '5', () => grpcCheck({ credentials: wrong(5) })],
  ['registry', 'undefined', () => registerConclaveResolver(wrong(undefined))],
  ['grpc', 'an object', () => registerConclaveResolver(registry(), { grpc: wrong({}) })],
  ['registry', '5', () => registryDispatcher(wrong(5))],
  ['attemptsMax', "'2'", () => registryDispatcher(registry(), { attemptsMax: wrong('2') })],
  ['nodeCron', 'an object', () => distribute(client, { nodeCron: wrong({}) })],
  ['name', 'undefined', () => scheduleOn(client, '* * * * *', () => {}, wrong({}))],
  ['client', 'undefined', () => recipes.stm(wrong(undefined), () => {})],
  ['body', 'undefined', () => recipes.stm(client, wrong(undefined))],
  ['onConflict', '5', () => recipes.stm(client, () => {}, { onConflict: wrong(5) })],
  ['key', '5', () => inBody((tx) => tx.get(wrong(5)))],
  ['range', '5', () => inBody((tx) => tx.getAll(wrong(5)))],
  ['key', 'undefined', () => inBody((tx) => tx.rev(wrong(undefined)))],
  ['key', '5', () => inBody((tx) => tx.put(wrong(5), 1))],
  ['key', '5', () => inBody((tx) => tx.delete(wrong(5)))],
  ['codec', '5', () => inBody((tx) => tx.withCodec(wrong(5)))],
  ['client', '5', () => new recipes.Topic(wrong(5), 't')],
  ['retention', '5', () => new recipes.Topic(client, 't', { retention: wrong(5) })],
  ['from', 'an object', () => topic().subscribe({ from: wrong({}) })],
  ['message', 'undefined', () => topic().cursor('a').ack(wrong(undefined))],
  ['options', "'x'", () => new recipes.RateLimiter(client, 'l', wrong('x'))],
  ['options', 'undefined', () => new recipes.RateLimiter(client, 'l', wrong(undefined))],
  ['limit', "'1'", () => new recipes.RateLimiter(client, 'l', { ...LIMIT, limit: wrong('1') })],
]

test.each(CASES)(
  'an error names the argument %s and its value %s (%#)',
  async (name, value, call) => {
    const error = await sim.failure((async () => call())())
    expect({ code: error.code, message: error.message }).toEqual({
      code: 'invalid-argument',
      message: expect.stringContaining(name),
    })
    expect(error.message).toContain(value)
  },
)

/** Exported classes whose constructors only the recipes may call. */
const INTERNAL_CLASSES: Readonly<Record<string, unknown>> = {
  Consumer: recipes.Consumer,
  DeadLetters: recipes.DeadLetters,
  PickedInstance: recipes.PickedInstance,
  QueueItem: recipes.QueueItem,
  Registration: recipes.Registration,
  Service: recipes.Service,
  TopicCursor: recipes.TopicCursor,
  TopicMessage: recipes.TopicMessage,
  Transaction: recipes.Transaction,
}

test.each(Object.keys(INTERNAL_CLASSES))(
  'the error of new %s() names the call to use instead',
  async (name) => {
    const Internal = INTERNAL_CLASSES[name] as new (...all: unknown[]) => unknown
    const { code, message } = await sim.failure((async () => new Internal(client))())
    expect({ code, message }).toEqual({
      code: 'invalid-argument',
      message: expect.stringMatching(`${name} is internal. Call .+ instead`),
    })
  },
)
