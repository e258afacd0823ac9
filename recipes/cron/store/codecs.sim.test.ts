/** Jobs and runs are stored in the form that all releases share, and read with today's names. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import type { Cron } from '../cron.js'
import { Declarations } from '../worker/declarations.js'
import { OwnJobs } from '../worker/own-jobs.js'
import type { CronJob } from './job.js'

const KEY = 'cron/g/jobs/j'

let sim: CronSimulation
let cron: Cron

beforeEach(async () => {
  sim = await CronSimulation.start()
  cron = sim.createUnheardCron('a')
})
afterEach(() => sim.stop())

const store = (fields: object) =>
  sim.settle(cron.client.kv.put(KEY, JSON.stringify({ name: 'j', ...fields, sinceMs: 1 })))

test.each<[object, Partial<CronJob>]>([
  [{ overlap: 'bufferOne' }, { overlap: 'buffer-one' }],
  [{ overlap: 'bufferAll' }, { overlap: 'buffer-all' }],
  [{ overlap: 'cancelOther' }, { overlap: 'cancel-other' }],
  [{ overlap: 'terminateOther' }, { overlap: 'terminate-other' }],
  [
    { recover: 'markLost', data: 'markLost' },
    { recover: 'mark-lost', data: 'markLost' },
  ],
  [
    { timeoutMs: 5, jitterMs: 1 },
    { handlerTimeoutMs: 5, jitterMs: 1 },
  ],
  [{ retry: { attempts: 5, minMs: 0 } }, { attemptsMax: 5, backoffMinMs: 0, recover: 'mark-lost' }],
  [{ retry: { attempts: 5, impliesRerun: true }, recover: 'rerun' }, { attemptsMax: 5 }],
  [{ catchUp: 'all' }, { catchUp: 'all', windowMs: 86_400_000 }],
  [{ catchUp: 'all', windowMs: Number.MAX_SAFE_INTEGER }, { catchUp: 'all' }],
  [
    { schedule: '@daily', sinceMs: 1, catchUp: 'all', windowMs: 60_000, graceMs: 86_400_000 },
    { schedule: '@daily' },
  ],
  [
    { schedule: '@daily', catchUp: 'all', windowMs: 60_000 },
    { schedule: '@daily', catchUp: 'all', windowMs: 60_000 },
  ],
  [
    { retry: { attempts: 3, minMs: 10, maxMs: 20 }, jitterMs: 1 },
    { backoffMaxMs: 20, jitterMs: 1, attemptsMax: 3, backoffMinMs: 10, recover: 'mark-lost' },
  ],
])('a job with the stored fields %j has the options %j', async (stored, options) => {
  await store(stored)
  const { job } = (await sim.settle(cron.jobs()))[0]!
  expect(job).toStrictEqual({ name: 'j', ...options })
  for (const same of [job, { name: 'j', ...options }])
    expect(await sim.settle(cron.put(same))).toBe(false)
})

test.each([{}, { minMs: 1 }])('a job stored with the `retry` %j has no limit', async (retry) => {
  let attempts = 0
  await store({ retry })
  await sim.settle(cron.handle('j', () => Promise.reject(++attempts)).start())
  await sim.settle(cron.trigger('j'))
  await sim.run(40_000)
  expect(attempts).toBeGreaterThan(5)
})

test('a run has the stored spelling of `overlap` after each write', async () => {
  const overlaps = new Set<string>()
  const watcher = cron.client.watch({ prefix: 'cron/g/open/' })
  watcher.on('put', ({ kv }) => overlaps.add(kv.json<{ overlap: string }>().overlap))
  await sim.settle(watcher.created)
  const options = { overlap: 'buffer-all', attemptsMax: 2, backoffMinMs: 100 } as const
  await sim.settle(cron.put({ name: 'j', schedule: '@every 1s', ...options }))
  await sim.settle(
    cron.put({ name: 'next', handler: 'j', after: { job: 'j', on: 'end' }, ...options }),
  )
  await sim.settle(cron.cancel('j', { run: await sim.settle(cron.trigger('j')) }))
  await sim.settle(cron.backfill('j', 0, 2_000))
  await sim.settle(cron.handle('j', () => Promise.reject('no ink')).start())
  await sim.run(3_000)
  expect([...overlaps]).toEqual(['bufferAll'])
})

test('a declaration has the digest that 0.7 has stored for it', () => {
  const declarations = new Declarations(new OwnJobs())
  const retry = { backoffMinMs: 10, attemptsMax: 3 }
  const options = {
    overlap: 'buffer-one',
    ...retry,
    handlerTimeoutMs: 5,
    recover: 'rerun',
  } as const
  const job = { name: 'j', schedule: '@daily', catchUp: 'one', data: { a: 1 } } as const
  void declarations.add({ ...job, ...options }, { wantsFirstRun: false })
  expect(declarations.digestOf('j')).toBe('jJ16dyADb0BE')
})
