/** Each call, command and view takes and shows a name as the user wrote it. */

import { PassThrough, Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { runCommand } from '../../cli/run-command.js'
import type { Client } from '../../client/index.js'
import { Coordinator, Cron, Inspector, type RunRecord } from '../../recipes/index.js'
import { type Cluster, startCluster } from '../../server/index.js'
import { connectPatiently } from '../support/client/patient.js'
import { byDepth } from '../support/depth.js'
import { call } from './call.js'
import { type ServedDashboard, serveDashboard } from './serve.js'
import '../support/fast-check.js'

const PIECES = ['a', 'eu', '/', '@', '%', ',', ' ', '%2F', '%25', 'ü', '名', '😀']
const names = fc
  .array(fc.constantFrom(...PIECES), { minLength: 1, maxLength: 5 })
  .map((pieces) => `n${pieces.join('')}z`)
const RUNS = {
  numRuns: byDepth(8, 100),
  examples: [['eu/a@b 5%,ü']] as [string][],
  endOnFailure: true,
}
const NEVER = '0 0 29 2 *'

let cluster: Cluster
let client: Client
let dashboard: ServedDashboard
let inspector: Inspector

beforeAll(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory' })
  client = connectPatiently({ endpoints: cluster.endpoints })
  dashboard = await serveDashboard({ client })
  inspector = new Inspector(client)
})
afterEach(() => client.kv.delete({ all: true }))
afterAll(async () => {
  await dashboard.stop()
  client.close()
  await cluster.stop()
})

async function command(...args: string[]): Promise<string> {
  const stdout = new PassThrough()
  const output = text(stdout)
  const streams = { stdin: Readable.from([]), stdout, stderr: stdout, env: {} }
  const code = await runCommand([`--endpoints=${cluster.endpoints}`, ...args], streams)
  stdout.end()
  expect({ code, output: await output }).toMatchObject({ code: 0 })
  return output
}

async function view(query: string, params: Record<string, string> = {}) {
  const response = await call(`${dashboard.url}api/${query}?${new URLSearchParams(params)}`)
  expect(response).toMatchObject({ status: 200 })
  return response.data
}

async function withApp(work: (app: Coordinator) => Promise<void>): Promise<void> {
  const app = new Coordinator({ service: 'shop', client })
  try {
    await work(app)
  } finally {
    await app.close({ timeoutMs: 1_000 })
    await client.kv.delete({ all: true })
  }
}

const listNames = ({ items }: { items: readonly { name: string }[] }) =>
  items.map(({ name }) => name)

function awaitRun(cron: Cron): Promise<RunRecord> {
  return new Promise((resolve) => cron.on('finished', resolve))
}

test('locks, leaders and queues', async () => {
  const check = (name: string) =>
    withApp(async (app) => {
      const leading = Promise.withResolvers<void>()
      app.lead(name, ({ signal }) => {
        leading.resolve()
        return new Promise((resolve) => signal.addEventListener('abort', resolve))
      })
      await leading.promise
      await app.queue(name).enqueue(1)
      const full = `shop/${name}`
      const locks = [full, `${full},@rw`, `${full}@once`, `${full}@semaphore`]
      const expectLocks = async () => {
        expect(listNames(await inspector.locks({ filter: name })).sort()).toEqual(locks.toSorted())
        for (const lock of locks) {
          expect(await view('lock', { name: lock })).toMatchObject({ held: { name: lock } })
          expect(await command('locks', '--filter', name)).toContain(lock)
        }
        for (const lock of locks.slice(1))
          expect(await inspector.lock(lock.slice('shop/'.length))).toMatchObject({ name: lock })
      }
      await app.lock(name, () =>
        app
          .rwLock(name)
          .write.using(() =>
            app.semaphore(name, { limit: 2 }).using(() => app.once(name, expectLocks)),
          ),
      )
      await app.lock(name, () => command('locks', name))
      for (const given of [name, full]) {
        expect(await inspector.leader(given)).toMatchObject({ name: full })
        await command('leaders', given)
      }
      expect(listNames(await inspector.queues({ filter: name }))).toEqual([name])
      expect(await view('queue', { name })).toMatchObject({ name })
      expect(await command('queue', 'pause', name)).toContain(name)
      expect(await view('names')).toEqual(
        expect.arrayContaining([
          { kind: 'leaders', name: full },
          { kind: 'queues', name },
        ]),
      )
    })
  await fc.assert(fc.property(names, check), RUNS)
})

test.each(['declared', 'put'])('a job that is %s', async (kind) => {
  const check = (name: string) =>
    withApp(async (app) => {
      const seen: string[] = []
      const handler = ({ job }: { job: string }) => void seen.push(job)
      const cron = await app.schedule(kind === 'put' ? 'other' : name, NEVER, handler)
      if (kind === 'put') await cron.handle(name, handler).put({ name, schedule: NEVER })
      const finished = awaitRun(cron)
      await cron.trigger(name)
      expect([(await finished).job, ...seen]).toEqual([name, name])
      expect(await cron.history(name)).toMatchObject([{ job: name }])
      expect(await cron.next(name)).toHaveLength(1)
      expect(await cron.cancel(name)).toBe(0)
      await cron.pause({ job: name })
      const full = `shop/${name}`
      for (const given of [name, full]) {
        expect(await inspector.job(given)).toMatchObject({ name: full, job: { name }, paused: {} })
        expect((await inspector.runs(given)).items).toMatchObject([{ job: name }])
        await view('job', { name: given })
      }
      expect(await command('cron', 'ls', '--filter', name)).toContain(full)
      expect(await command('cron', 'resume', name)).toContain(full)
      const { job, paused } = (await cron.jobs()).find((one) => one.job.name === name)!
      expect(paused).toBeUndefined()
      const count = (await cron.jobs()).length
      await cron.put(job)
      expect(await cron.jobs()).toHaveLength(count)
    })
  await fc.assert(fc.property(names, check), RUNS)
})

test('a job can follow one with such a name', () =>
  withApp(async (app) => {
    const cron = await app.schedule('eu/import', NEVER, () => {})
    const job = { name: 'ann@example.org', after: { job: 'eu/import' } }
    const ran = new Promise((resolve) => cron.handle(job.name, resolve))
    await cron.put(job)
    await cron.trigger('eu/import')
    expect(await ran).toMatchObject({ job: job.name })
    expect((await cron.jobs())[0]!.job).toEqual(job)
  }))

test('the spelling of a key works, unless it is the name of another recipe', () =>
  withApp(async (app) => {
    const cron = await app.schedule('a/b', NEVER, () => {})
    await app.queue('a/b').enqueue(1)
    const find = async () => [
      (await inspector.job('shop/a%2Fb')).name,
      (await inspector.queue('a%2Fb')).name,
    ]
    expect(await find()).toEqual(['shop/a/b', 'a/b'])
    expect(await cron.next('a%2Fb')).toHaveLength(1)
    await app.schedule('a%2Fb', NEVER, () => {})
    await app.queue('a%2Fb').enqueue(1)
    expect(await find()).toEqual(['shop/a%2Fb', 'a%2Fb'])
    await cron.pause({ job: 'a%2Fb' })
    const paused = (await cron.jobs()).filter((one) => one.paused)
    expect(paused.map(({ job }) => job.name)).toEqual(['a%2Fb'])
  }))

test('a name in parts is found as an array, and with commas', () =>
  withApp(async (app) => {
    const cron = await app.schedule(['eu/daily', 7], NEVER, () => {})
    expect(await cron.next(['eu/daily', 7])).toEqual(await cron.next('eu/daily,7'))
    await app.schedule(['bob@x', 'a,b'], NEVER, () => {})
    expect(await inspector.job('bob@x,a%2Cb')).toMatchObject({ name: 'shop/bob@x,a%2Cb' })
    expect(await inspector.job('eu/daily,7')).toMatchObject({ name: 'shop/eu/daily,7' })
  }))

test('a job that is put with percent signs keeps its key and its name', async () => {
  const cron = new Cron(client, 'mails')
  await cron.put({ name: 'ann%40example.org', schedule: NEVER })
  expect(await client.kv.get('cron/mails/jobs/ann%40example.org')).not.toBeNull()
  expect(listNames(await inspector.jobs())).toEqual(['cron/mails/ann%40example.org'])
  expect((await cron.jobs())[0]!.job.name).toBe('ann%40example.org')
})

test.each([
  ['a/b', 'a%2Fb'],
  ['a%2Fb', 'a/b'],
])('the job %s is not replaced by %s', async (first, second) => {
  const cron = new Cron(client, 'mails')
  await cron.put({ name: first })
  for (const method of ['put', 'add'] as const)
    await expect(cron[method]({ name: second })).rejects.toMatchObject({ code: 'already-exists' })
  expect((await cron.jobs()).map(({ job }) => job.name)).toEqual([first])
})

test('the error of a cancelled run has the name', () =>
  withApp(async (app) => {
    const cron = await app.schedule(
      'a/b',
      NEVER,
      ({ signal }) =>
        new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
    )
    cron.on('started', () => cron.cancel('a/b'))
    const finished = awaitRun(cron)
    await cron.trigger('a/b')
    expect((await finished).error).toContain("'a/b' was cancelled")
  }))
