/** Cron groups that the released version has stored, and that both versions run together. */

import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals'
import { type Client, connect, type Logger } from '../../client/index.js'
import { RestoredGroups } from '../../recipes/cron/store/restored-groups.js'
import { Cron, type CronJob, type CronOptions } from '../../recipes/index.js'
import { type Cluster, startCluster } from '../../server/index.js'
import { sampleCases } from '../support/depth.js'
import { waitFor } from '../support/processes/process-cluster.js'
import {
  buildRelease,
  describeReleased,
  listReleases,
  type ReleasedBuild,
} from './released-build.js'

jest.setTimeout(60_000)

type Version = 'old' | 'new'

describeReleased('cron of the released version', () => {
  let build: ReleasedBuild
  let cluster: Cluster
  let versions: Record<Version, { connect: typeof connect; Cron: typeof Cron }>
  const opened: { readonly client: Client; readonly cron: Cron }[] = []
  const logged: string[] = []
  const warn = (line: string) => logged.push(line)
  const log: Logger = { debug() {}, info() {}, warn, error: warn }

  beforeAll(async () => {
    build = await buildRelease('0.1-second')
    cluster = await startCluster({ size: 1, storage: 'memory' })
    const old = { ...(await build.importClient()), ...(await build.importRecipes()) }
    versions = { old, new: { connect, Cron } }
  })
  afterEach(async () => {
    for (const { client, cron } of opened.splice(0)) {
      await cron.close({ drainMs: 0 })
      client.close()
    }
    logged.length = 0
  })
  afterAll(async () => {
    await cluster?.stop()
  })

  function open(version: Version, group: string, options: CronOptions = {}): Cron {
    const client = versions[version].connect({ endpoints: cluster.endpoints, log })
    const cron = new versions[version].Cron(client, group, options)
    opened.push({ client, cron })
    return cron
  }

  const waitForRuns = (cron: Cron, job: string, count: number) =>
    waitFor(`${count} runs of ${job}`, async () => (await cron.history(job)).length >= count)

  test('jobs, pauses and history open whole, and the same puts change nothing', async () => {
    const jobs: CronJob[] = [
      { name: 'daily', schedule: ' 0  6 1 1 * ', timeZone: 'Europe/Berlin', data: { a: [1] } },
      { name: 'abbreviated', schedule: '0 9 15 7 *', timeZone: 'BST', handler: 'daily' },
      { name: 'quartz', schedule: '0 15 10 ? 2 6L', nodes: 2, tags: { zone: 'a' } },
      { name: 'done', runInMs: 0, handler: 'daily' },
      { name: 'failed', runInMs: 0, retry: { attemptsMax: 2, backoffMinMs: 1 } },
      { name: 'follower', after: { job: 'failed', on: 'failure' }, handler: 'daily' },
    ]
    const old = open('old', 'stored')
    old.handle('daily', ({ log }) => log('sent')).handle('failed', () => Promise.reject('no paper'))
    await old.start()
    for (const job of jobs.toReversed()) await old.put(job)
    for (const name of ['done', 'follower']) await waitForRuns(old, name, 1)
    await old.close()
    await old.pause({ job: 'daily', note: 'audit', by: 'ops' })
    await old.pause()
    await old.resume()
    await old.trigger('daily')

    const current = open('new', 'stored')
    expect(await current.jobs()).toEqual(await old.jobs())
    for (const job of jobs) {
      expect(await current.history(job.name)).toEqual(await old.history(job.name))
      expect(await current.next(job.name, 3)).toEqual(await old.next(job.name, 3))
      expect(await current.put(job)).toBe(false)
    }
    expect(logged.join('\n')).toMatch(/Job 'abbreviated'.*Asia\/Dhaka.*Europe\/London/)

    logged.length = 0
    const ran: string[] = []
    const node = open('new', 'stored')
    for (const name of ['daily', 'failed']) node.handle(name, ({ job }) => ran.push(job))
    await node.start()
    await node.trigger('abbreviated')
    for (const name of ['daily', 'abbreviated']) await waitForRuns(node, name, 1)
    expect(ran.sort()).toEqual(['abbreviated', 'daily'])
    expect(logged).toEqual([expect.stringMatching(/'BST' is an abbreviation/)])
    expect(await old.history('failed')).toMatchObject([{ error: 'no paper', attempt: 2 }])
  })

  test('it computes the same times for schedules with a dialect or a prefix', async () => {
    const [old, current] = [open('old', 'pasted'), open('new', 'pasted')]
    const startMs = Date.parse('2127-06-01T00:00Z')
    const cases: [Partial<CronJob>, string][] = [
      [{ schedule: '0 15 10 ? * 6L', dialect: 'quartz' }, '2127-06-27T10:15Z'],
      [{ schedule: 'cron(0 18 ? * 2 *)', dialect: 'aws' }, '2127-06-02T18:00Z'],
      [{ schedule: '0 0 9 13 * FRI', dialect: 'spring' }, '2127-06-13T09:00Z'],
      [{ schedule: 'CRON_TZ=Asia/Tokyo 30 9 * * *' }, '2127-06-01T00:30Z'],
    ]
    for (const [job, time] of cases) {
      await current.put({ name: 'job', startMs, ...job })
      for (const cron of [old, current]) expect(await cron.next('job')).toEqual([Date.parse(time)])
    }
  })

  test('each version obeys the pauses of the other', async () => {
    const [old, current] = [open('old', 'pauses'), open('new', 'pauses')]
    await old.put({ name: 'job', schedule: '@daily' })
    for (const [one, other] of [
      [old, current],
      [current, old],
    ] as const) {
      await one.pause({ job: 'job', note: 'audit' })
      expect(await other.jobs()).toMatchObject([{ paused: { note: 'audit' }, nextMs: undefined }])
      await other.resume({ job: 'job' })
      expect(await one.jobs()).toMatchObject([{ paused: undefined }])
    }
  })

  test('through a rolling upgrade and back, no tick runs twice and none is lost', async () => {
    const ticks = new Map<string, number[]>(Array.from({ length: 8 }, (_, i) => [`job-${i}`, []]))
    const runsByNode = new Map<string, number>()
    const startNode = async (version: Version, node: string) => {
      const options = { node, standInMs: 300, ...(version === 'new' && { concurrency: 1 }) }
      const cron = open(version, 'mixed', options).handle('work', ({ job, scheduledMs }) => {
        ticks.get(job)!.push(scheduledMs)
        runsByNode.set(node, (runsByNode.get(node) ?? 0) + 1)
      })
      const job = { handler: 'work', schedule: '@every 250ms', catchUp: 'all' } as const
      for (const name of ticks.keys()) await cron.put({ name, ...job, overlap: 'bufferAll' })
      await cron.start()
      await waitFor(`runs on ${node}`, async () => (runsByNode.get(node) ?? 0) >= 8)
      return cron
    }
    const running = [await startNode('old', 'old-0')]
    for (const [i, version] of (['new', 'new', 'old', 'new', 'old'] as const).entries()) {
      running.push(await startNode(version, `${version}-${i + 1}`))
      await running.shift()!.close()
    }
    const endMs = Date.now()
    const isCaughtUp = async () => [...ticks.values()].every((list) => list.at(-1)! > endMs)
    await waitFor('all jobs to catch up', isCaughtUp)
    for (const list of ticks.values()) expect(list).toEqual(list.map((_, i) => list[0]! + 250 * i))
  })

  test.each(sampleCases(listReleases('0.1-first'), 2))(
    'a node of %s runs no tick from before a restore',
    async (release) => {
      const released = await buildRelease(release)
      const client = (await released.importClient()).connect({ endpoints: cluster.endpoints })
      const cron = new (await released.importRecipes()).Cron(client, release)
      // The first release has only the old name of the method.
      opened.push({ client, cron: Object.assign(cron, { close: cron.close ?? cron.stop }) })
      await cron.put({ name: 'beat', schedule: '* * * * * *', catchUp: 'all' })
      const key = `cron/${release}/jobs/beat`
      const untilMs = Date.now()
      const { times: _, ...job } = (await client.kv.get(key))!.json<{ times?: unknown }>()
      const value = Buffer.from(JSON.stringify({ ...job, sinceMs: untilMs - 60_000 }))
      const groups = new RestoredGroups()
      groups.visit(key, value)
      for (const edit of [{ key, value }, ...groups.listEdits(untilMs)])
        await client.kv.put(edit.key, edit.value!)
      const first = new Promise((ran) => cron.handle('beat', ({ scheduledMs }) => ran(scheduledMs)))
      await cron.start()
      expect(await first).toBeGreaterThan(untilMs)
    },
    300_000,
  )
})
