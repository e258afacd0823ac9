/** What the calls that manage jobs store, read, and wait for. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { connect, KeyValue } from '../../../client/index.js'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import { Cron, type CronJob } from '../../index.js'

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

describe('a pasted schedule', () => {
  test('is stored without its dialect and its prefix', async () => {
    const cron = sim.createUnheardCron('a')
    const job = {
      name: 'pay',
      schedule: 'CRON_TZ=Asia/Tokyo 0 0 9 ? * 6L',
      dialect: 'quartz',
    } as const
    await sim.settle(cron.put(job))
    const stored = (await sim.settle(cron.jobs()))[0]!.job
    expect(stored).toMatchObject({ schedule: '0 0 9 ? * friL', timeZone: 'Asia/Tokyo' })
    expect(stored).not.toHaveProperty('dialect')
    for (const same of [job, stored]) expect(await sim.settle(cron.put(same))).toBe(false)
    expect(sim.logged).toEqual([])
  })

  test('that looks like another dialect is logged once', async () => {
    const cron = sim.createUnheardCron('a')
    for (const name of ['a', 'b']) await sim.settle(cron.put({ name, schedule: '0 0 9 ? * 6L' }))
    expect(sim.logged).toEqual([expect.stringMatching(/Job 'a'.*in Quartz it is 'fri'/)])
  })

  test('is refused with an abbreviation as its zone', async () => {
    const cron = sim.createUnheardCron('a')
    await sim.settle(cron.put({ name: 'known', schedule: '@daily' }))
    for (const name of ['known', 'new'])
      for (const job of [{ schedule: '@daily', timeZone: 'BST' }, { schedule: 'TZ=BST @daily' }])
        expect((await sim.failure(cron.put({ name, ...job }))).message).toMatch(/Europe\/London/)
  })
})

test('a call about one job does not read the others', async () => {
  const { worker } = await sim.startNode('a', { one: 0, all: 0 })
  const admin = sim.createNode('admin')
  const jobs: CronJob[] = [
    { name: 'first' },
    { name: 'one', schedule: '@hourly', after: { job: 'first' } },
    { name: 'all', schedule: '@hourly', nodes: 'all' },
  ]
  for (const job of jobs) await sim.put(admin, job)
  await sim.settle(worker.client.kv.put('cron/g/jobs/other', '{ "name": "other" }'))
  const keys: string[] = []
  const { prototype } = KeyValue
  const decode = prototype.decode
  worker.clock.pause()
  const spy = jest.spyOn(prototype, 'decode').mockImplementation(function (this: KeyValue, codec) {
    keys.push(this.keyString)
    return decode.call(this, codec)
  })
  for (const job of jobs.slice(1)) {
    const calls = [
      admin.cron.put(job),
      admin.cron.next(job.name),
      admin.cron.trigger(job.name),
      admin.cron.backfill(job.name, sim.wallMs - 7_200_000, sim.wallMs),
      admin.cron.pause({ job: job.name }),
      admin.cron.history(job.name),
    ]
    await sim.settle(Promise.all(calls))
  }
  spy.mockRestore()
  expect(keys).toContain('cron/g/jobs/one')
  expect(keys).not.toContain('cron/g/jobs/other')
})

describe.each(['before', 'after'])('if the cluster goes down %s the first response', (when) => {
  const TIMEOUT_MS = 2_000

  test.each<[string, (cron: Cron) => Promise<unknown>]>([
    ['put', (cron) => cron.put({ name: 'other', after: { job: 'work' } })],
    ['add', (cron) => cron.add({ name: 'other' })],
    ['remove', (cron) => cron.remove('work')],
    ['pause', (cron) => cron.pause()],
    ['resume', (cron) => cron.resume({ note: 'note' })],
    ['trigger', (cron) => cron.trigger('work')],
    ['backfill', (cron) => cron.backfill('work', 0, 7_200_000)],
    ['jobs', (cron) => cron.jobs()],
    ['next', (cron) => cron.next('work')],
    ['history', (cron) => cron.history('work')],
    ['start', (cron) => cron.start({ timeoutMs: TIMEOUT_MS })],
  ])('%s() fails within its time limit', async (_name, call) => {
    const { clock, machines, network } = sim.members
    const endpoints = machines.map(({ clientUrl }) => clientUrl)
    const transport = network.createView('a')
    const client = connect({ endpoints, transport, clock, timeoutMs: TIMEOUT_MS, log: silentLog })
    const cron = new Cron(client, 'g')
    if (when === 'after') await sim.settle(cron.put({ name: 'work', schedule: '@hourly' }))
    network.isolate(
      'a',
      machines.map(({ name }) => name),
    )
    const startMs = sim.now
    // The later calls wait for the first one, within their own limits.
    const calls = [1, 2, 3].map(() => call(cron).catch((error) => error.code))
    for (const code of await sim.settle(Promise.all(calls)))
      expect(code).toMatch(/unavailable|deadline-exceeded|outcome-unknown/)
    expect(sim.now - startMs).toBeLessThan(1.5 * TIMEOUT_MS)
    await sim.settle(cron.close())
    client.close()
  })
})
