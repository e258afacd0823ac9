/** The jobs that a release has stored mean the same to this version, and after a rollback. */

import { describe, expect, jest, test } from '@jest/globals'
import { waitForAbort } from '../../../recipes/core/retry/abort.js'
import type { Coordinator, Cron, JobHandler, JobOptions } from '../../../recipes/index.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { describeReleased } from '../released-build.js'
import { importRecipes, startService, type Version } from '../versions.js'
import { listJobs } from './listed-jobs.js'
import { FAR_MS, FAR_SCHEDULE, listBothWays, loadMember } from './stored-data.js'

const waitForRuns = (cron: Cron, job: string, count: number) =>
  waitFor(`${count} runs of ${job}`, async () => (await cron.history(job)).length >= count)

const inspect = async (version: Version, { client }: Coordinator) =>
  new (await importRecipes(version)).Inspector(client)

describeReleased('the jobs of a service', () => {
  describe.each(listBothWays('0.4'))('of %s, on %s', (from, to) => {
    test('keep their options, pauses, history and waiting retries', async () => {
      const fail = () => Promise.reject(new RangeError('no paper'))
      const jobs: Record<string, [JobHandler, JobOptions]> = {
        done: [({ log }) => log('sent'), { timeZone: 'Europe/Berlin', data: { a: [1] } }],
        failed: [fail, { attemptsMax: 2, backoffMinMs: 1, pauseOnFailure: true }],
        slow: [({ signal }) => waitFor('the limit', () => signal.aborted), { handlerTimeoutMs: 1 }],
        retrying: [fail, { attemptsMax: 2, backoffMinMs: FAR_MS, backoffMaxMs: FAR_MS }],
      }
      const names = Object.keys(jobs)
      const declare = async (app: Coordinator) => {
        const calls = Object.entries(jobs).map(([name, [handler, options]]) =>
          app.schedule(name, FAR_SCHEDULE, handler, { catchUp: 'one', ...options }),
        )
        return (await Promise.all(calls))[0]!
      }
      const read = async (cron: Cron) => ({
        jobs: (await listJobs(cron)).map(({ nodes: _, ...job }) => job),
        runs: await Promise.all(names.map((name) => cron.history(name))),
      })
      const { member, written } = await loadMember(from, 'jobs', async (version, cluster) => {
        const old = await declare(await startService(version, cluster))
        for (const name of names) await old.trigger(name)
        for (const name of ['done', 'failed', 'slow']) await waitForRuns(old, name, 1)
        await waitFor('the retry', async () =>
          (await old.jobs()).some(({ waiting }) => waiting > 0),
        )
        await old.pause({ job: 'done', note: 'audit' })
        await old.close()
        return read(old)
      })
      expect(written.jobs).toMatchObject([
        { paused: { note: 'audit' } },
        { paused: { paused: true } },
        { waiting: 1 },
        { paused: undefined },
      ])
      const second = await startService(to, await member.open(to))
      const current = await declare(second)
      expect(await read(current)).toMatchObject(written)
      const inspector = await inspect(to, second)
      const readStanding = () =>
        Promise.all(
          ['done', 'failed', 'slow'].map(async (name) => (await inspector.job(name)).last?.outcome),
        )
      expect(await readStanding()).toEqual(['success', 'failure', 'timeout'])
    })
  })

  test.each([
    ['0.6', ['again']],
    ['0.7', ['again', 'kept']],
  ] as const)('of %s keep their policy for late ticks until a new put', async (from, expected) => {
    const names = ['kept', 'again']
    const { member } = await loadMember(from, 'late-ticks', async (version, cluster) => {
      const { client } = await startService(version, cluster)
      await using writer = new (await importRecipes(version)).Cron(client, 'late')
      for (const name of names) await writer.put({ name, schedule: FAR_SCHEDULE, handler: 'work' })
    })
    const { client } = await startService('today', await member.open('today'))
    await using node = new (await importRecipes('today')).Cron(client, 'late')
    const ran: string[] = []
    const schedule = `@at ${new Date(Date.now() - 300_000).toISOString()}`
    for (const name of names) {
      // As if the job had been put before five minutes of downtime.
      const key = `cron/late/jobs/${name}`
      const job = (await client.kv.get(key))!.json<object>()
      await client.kv.put(key, JSON.stringify({ ...job, schedule, sinceMs: 1 }))
    }
    await node.put({ name: 'again', schedule, handler: 'work' })
    for (const { job } of await node.jobs()) await node.put(job)
    let handled = 0
    node.on('missed', () => handled++).on('finished', () => handled++)
    await node.handle('work', ({ job }) => ran.push(job)).start()
    await waitFor('both ticks', () => handled === 2)
    expect(ran.sort()).toEqual(expected)
  })

  describe.each(listBothWays('0.5'))('of %s, on %s', (from, to) => {
    test('keep skipped ticks, a first run and the end of a pause in a data directory', async () => {
      const read = async (version: Version, cluster: { endpoints: string[] }) => {
        const app = await startService(version, cluster)
        const inspector = await inspect(version, app)
        const { pausedUntilMs } = await inspector.queue('mails')
        const { dropped } = await inspector.runs('slow')
        await app.close()
        // The ticks that the paused job misses grow with time.
        return { pausedUntilMs, skipped: dropped.filter(({ cause }) => cause === 'overlap') }
      }
      let firstRuns = 0
      const declare = (app: Coordinator) =>
        app.schedule('index', FAR_SCHEDULE, ({ data }) => data ?? firstRuns++, { firstRun: 'now' })
      const { member, written } = await loadMember(
        from,
        'skipped-ticks',
        async (version, cluster) => {
          const first = await startService(version, cluster)
          const inspector = await inspect(version, first)
          // A pause takes at most a year, so the clock is ahead.
          const now = jest.spyOn(Date, 'now').mockReturnValue(Date.now() + FAR_MS)
          await first
            .queue('mails')
            .pause({ durationMs: 3_600_000 })
            .finally(() => now.mockRestore())
          const cron = await declare(first)
          await first.schedule('slow', '@every 100ms', ({ signal }) => waitForAbort(signal), {
            catchUp: 'skip',
          })
          await waitFor(
            'a skipped tick',
            async () => (await inspector.runs('slow')).dropped.length > 0,
          )
          await waitFor('the first run', async () => (await cron.history('index')).length > 0)
          await cron.pause({ job: 'slow' })
          await cron.cancel('slow')
          await first.close()
          expect(firstRuns--).toBe(1)
          return read(version, cluster)
        },
      )
      expect(written.pausedUntilMs).toBeGreaterThan(Date.now() + 3_600_000)
      expect(written.skipped).not.toEqual([])

      expect(await read(to, await member.open(to))).toEqual(written)
      // A second first run would start before the triggered one.
      const next = await declare(await startService(to, member))
      await next.trigger('index', { data: 'triggered' })
      await waitFor('the next run', async () => (await next.history('index')).length > 1)
      expect(firstRuns).toBe(0)
    })
  })
})
