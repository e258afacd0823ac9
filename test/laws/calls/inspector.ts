/** The inspector, on the recipes of the other process's coordinator. */

import { Coordinator, Inspector } from '../../../recipes/index.js'
import { nothing, rows } from '../row.js'
import type { Scene } from '../scene.js'
import { YEARLY } from './cron.js'
import { failAll, fill, finishAll } from './queue.js'
import { ADDRESS } from './registry.js'

/** Runs a set-up with the recipes of coordinators, and returns an inspector. */
const inspect = (setUp: (s: Scene) => unknown) => async (s: Scene) => {
  await setUp({ ...s, isStandalone: false, other: { ...s.other, isStandalone: false } })
  return new Inspector(s.client)
}

const locks = inspect((s) => s.each((id) => s.other.app.lock(id)))
const leader = inspect((s) => new Promise((resolve) => s.other.app.lead(s.name, resolve)))
const shards = inspect((s) => s.other.app.shards(s.name).add(['acme']))
const service = inspect((s) => s.other.app.register({ name: s.name, ...ADDRESS }))
const items = inspect((s) => fill(s, { group: 'g' }))

const job = inspect(async (s) => {
  const cron = await s.other.app.schedule(s.name, YEARLY, nothing)
  await cron.trigger(s.name)
  await s.until(async () => (await cron.history(s.name)).length > 0)
})

const endedServices = inspect((s) =>
  s.each(async (id) => {
    const app = new Coordinator({ service: id, instance: id, client: s.other.client })
    await app.register(ADDRESS)
    await s.bed.sleep(100)
    await app.close()
  }),
)

export const INSPECTOR_ROWS = [
  ...rows('Inspector', 'reads timeoutMs', locks, {
    locks: (one, c) => one.locks(c.options),
    lock: (one, c) => one.lock(c.id, c.options),
  }),
  ...rows('Inspector', 'writes timeoutMs', locks, {
    releaseLock: (one, c) => one.releaseLock(c.id, c.options),
  }),
  ...rows('Inspector', 'reads timeoutMs', leader, {
    leaders: (one, c) => one.leaders(c.options),
    leader: (one, c) => one.leader(c.name, c.options),
  }),
  ...rows('Inspector', 'reads timeoutMs', shards, {
    shardSets: (one, c) => one.shardSets(c.options),
    shards: (one, c) => one.shards(c.name, c.options),
  }),
  ...rows('Inspector', 'reads timeoutMs', service, {
    services: (one, c) => one.services(c.options),
    instances: (one, c) => one.instances(c.name, c.options),
  }),
  ...rows('Inspector', 'writes timeoutMs', endedServices, {
    forgetService: (one, c) => one.forgetService(c.id, c.options),
  }),
  ...rows('Inspector', 'reads timeoutMs', job, {
    cronGroups: (one, c) => one.cronGroups(c.options),
    jobs: (one, c) => one.jobs(c.options),
    job: (one, c) => one.job(c.name, c.options),
    runs: (one, c) => one.runs(c.name, c.options),
    openJob: (one, c) => one.openJob(c.name, c.options),
    openCronGroup: (one, c) => one.openCronGroup(c.app.service, c.options),
  }),
  ...rows('Inspector', 'reads timeoutMs', items, {
    queues: (one, c) => one.queues(c.options),
    queue: (one, c) => one.queue(c.name, c.options),
    queueStats: (one, c) => one.queueStats(c.name, c.options),
    openQueue: (one, c) => one.openQueue(c.name, c.options),
    items: (one, c) => one.items(c.name, c.options),
    item: (one, c) => one.item(c.name, c.id, c.options),
    itemGroups: (one, c) => one.itemGroups(c.name, c.options),
  }),
  ...rows('Inspector', 'reads timeoutMs', inspect(failAll), {
    deadLetters: (one, c) => one.deadLetters(c.name, c.options),
    deadLetterErrors: (one, c) => one.deadLetterErrors(c.name, c.options),
  }),
  ...rows('Inspector', 'reads timeoutMs', inspect(finishAll), {
    finishedItems: (one, c) => one.finishedItems(c.name, c.options),
  }),
]
