/** The coordinator's own calls. Those of its recipes are in the recipes' files. */

import { MockAgent } from 'undici'
import type { HeldLocks, OnceRun } from '../../../recipes/index.js'
import { type Call, nothing, rows } from '../row.js'
import type { Scene } from '../scene.js'
import { EVERY_SECOND, YEARLY } from './cron.js'
import { passOn } from './locks.js'
import { ADDRESS } from './registry.js'

const RATE = { limit: 1, intervalMs: 1_000 }

/** Registers a service for each call, because one that has been loaded needs no cluster. */
const registerServices = (s: Scene) => s.each((name) => s.other.app.register({ name, ...ADDRESS }))

/** Also returns a dispatcher that responds in place of the instances. */
async function mockServices(s: Scene) {
  await registerServices(s)
  const mock = new MockAgent()
  mock.disableNetConnect()
  mock
    .get(() => true)
    .intercept({ path: '/' })
    .reply(204)
    .persist()
  return mock as never
}

const scheduleJobs = (s: Scene) => s.each((id) => s.app.schedule(id, YEARLY, nothing))
const toJobOptions = (c: Call) => ({ data: c.value, runsMax: 1 })

async function readJobData(_: unknown, c: Call) {
  const cron = await c.other.app.reschedule(`${c.name}-reader`, YEARLY, nothing)
  return (await cron.jobs()).find(({ job }) => job.name === c.id)?.job.data
}

const readOnce = (_: unknown, c: Call) => c.other.app.once(c.id, () => 'not stored')

/** Resolves with the argument of a callback that goes on for 10 s. */
const enter = <T>(s: Scene, run: (work: (argument: T) => unknown) => Promise<unknown>) =>
  new Promise<T>((resolve, reject) => {
    run((argument) => Promise.all([resolve(argument), s.bed.sleep(10_000)])).catch(reject)
  })
const TTL = { ttlSeconds: 600 }
const takeHolds = (s: Scene) => s.each((id) => s.app.hold(id, TTL))
const takeOtherHolds = (s: Scene) => s.each((id) => s.other.app.hold(id, TTL))

const enterLocks = (s: Scene) => enter<HeldLocks>(s, (work) => s.app.lockAll(s.ids, work))
const enterOnce = (s: Scene) => enter<OnceRun>(s, (work) => s.app.once(s.name, work))

export const COORDINATOR_ROWS = [
  ...rows('Coordinator', 'writes waitMs', nothing, {
    lock: (_, c) => passOn(c.app.lock(c.name, c.options)),
    hold: (_, c) => c.app.hold(c.id, { ...TTL, ...c.options }),
  }),
  ...rows('Coordinator', 'reads timeoutMs', takeOtherHolds, {
    findHold: (holds, c) => c.app.findHold(c.id, holds[c.i]!.id, c.options),
  }),
  ...rows('Hold', 'reads timeoutMs', takeHolds, {
    renew: (holds, c) => holds[c.i]!.renew(c.options),
  }),
  ...rows('Hold', 'writes timeoutMs', takeHolds, {
    release: (holds, c) => holds[c.i]!.release(c.options),
  }),
  ...rows('Coordinator', 'writes waitMs work', nothing, {
    'lock (callback)': (_, c) => c.app.lock(c.name, c.callback, c.options),
    lockAll: (_, c) => c.app.lockAll([c.name, c.id], c.callback, c.options),
  }),
  ...rows('Coordinator', 'reads timeoutMs', (s) => s.other.app.lock(s.name), {
    lockHolder: (_, c) => c.app.lockHolder(c.name, c.options),
  }),
  ...rows('Coordinator', 'produces waitMs work result', nothing, readOnce, {
    once: (_, c) => c.app.once(c.id, c.callback, c.options),
  }),
  ...rows('Coordinator', 'reads waitMs', (s) => s.each((id) => s.other.app.once(id, () => 1)), {
    'once (stored result)': (_, c) => c.app.once(c.id, nothing, c.options),
  }),
  ...rows('HeldLocks', 'local', enterLocks, { guard: (locks) => locks.guard() }),
  ...rows('OnceRun', 'local', enterOnce, { guard: (run) => run.guard() }),
  ...rows('Coordinator', 'writes handler', nothing, {
    lead: (_, c) => c.app.lead(c.id, c.callback),
  }),

  ...rows('Coordinator', 'writes 3s handler input', nothing, readJobData, {
    schedule: (_, c) => c.app.schedule(c.id, EVERY_SECOND, c.callback, toJobOptions(c)),
  }),
  ...rows('Coordinator', 'writes 3s handler input', scheduleJobs, readJobData, {
    reschedule: (_, c) => c.app.reschedule(c.id, EVERY_SECOND, c.callback, toJobOptions(c)),
  }),
  ...rows('Coordinator', 'writes 3s', scheduleJobs, {
    unschedule: (_, c) => c.app.unschedule(c.id),
  }),

  ...rows('Coordinator', 'writes 3s', nothing, {
    register: (_, c) => c.app.register({ name: c.id, ...ADDRESS }),
  }),
  ...rows('Coordinator', 'reads waitMs', registerServices, {
    resolve: (_, c) => c.app.resolve(c.id, c.options),
  }),
  ...rows('Coordinator', 'reads waitMs', mockServices, {
    fetch: (dispatcher, c) => c.app.fetch(`http://${c.id}/`, { dispatcher, ...c.options }),
  }),

  ...rows('Coordinator', 'local', nothing, {
    rwLock: (_, c) => c.app.rwLock(c.id),
    semaphore: (_, c) => c.app.semaphore(c.id, { limit: 1 }),
    queue: (_, c) => c.app.queue(c.id),
    topic: (_, c) => c.app.topic(c.id),
    limiter: (_, c) => c.app.limiter(c.id, RATE),
  }),
  ...rows('Coordinator', 'reads', nothing, {
    config: (_, c) => c.app.config(c.id, { default: 1 }),
    instances: (_, c) => c.app.instances(c.id),
  }),
  ...rows('Coordinator', 'writes timeoutMs', nothing, { ready: (_, c) => c.app.ready(c.options) }),
  ...rows('Coordinator', 'reads 1s', nothing, { health: (_, c) => c.app.health() }),
  ...rows('Coordinator', 'writes timeoutMsIfSet noSignal alone', scheduleJobs, {
    close: (_, c) => c.app.close(c.options as object),
  }),
]
