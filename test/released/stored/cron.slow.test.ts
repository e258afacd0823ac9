/** A cron group that 0.1 has stored opens whole. */

import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals'
import { type Client, connect, type Logger } from '../../../client/index.js'
import { Cron, type CronJob, type CronOptions } from '../../../recipes/index.js'
import { type Cluster, startCluster } from '../../../server/index.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { buildRelease, describeReleased, type ReleasedBuild } from '../released-build.js'
import { listJobs } from './listed-jobs.js'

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

  test('jobs, pauses and history open whole, and the same puts change only the defaults', async () => {
    const retry = { attemptsMax: 2, backoffMinMs: 1 }
    const jobs: CronJob[] = [
      { name: 'daily', schedule: ' 0  6 1 1 * ', timeZone: 'Europe/Berlin', data: { a: [1] } },
      { name: 'abbreviated', schedule: '0 9 15 7 *', timeZone: 'BST', handler: 'daily' },
      { name: 'quartz', schedule: '0 15 10 ? 2 6L', nodes: 2, tags: { zone: 'a' } },
      { name: 'done', runInMs: 0, handler: 'daily' },
      { name: 'failed', runInMs: 0, ...retry },
      { name: 'follower', after: { job: 'failed', on: 'failure' }, handler: 'daily' },
    ]
    const old = open('old', 'stored')
    old.handle('daily', ({ log }) => log('sent')).handle('failed', () => Promise.reject('no paper'))
    await old.start()
    for (const { attemptsMax, backoffMinMs: _, ...job } of jobs.toReversed())
      await old.put({ ...job, ...(attemptsMax && { retry }) })
    for (const name of ['done', 'follower']) await waitForRuns(old, name, 1)
    await old.close()
    await old.pause({ job: 'daily', note: 'audit', by: 'ops' })
    await old.pause()
    await old.resume()
    await old.trigger('daily')

    const current = open('new', 'stored')
    expect(await current.jobs()).toEqual(await listJobs(old))
    for (const job of jobs) {
      expect(await current.history(job.name)).toEqual(await old.history(job.name))
      expect(await current.next(job.name, 3)).toEqual(await old.next(job.name, 3))
      expect(await current.put(job)).toBe((job.schedule ?? job.attemptsMax) !== undefined)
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
})
