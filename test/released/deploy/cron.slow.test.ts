/** The last release and this version run their jobs together. */

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { type Coordinator, Cron, type RunContext } from '../../../recipes/index.js'
import { cleanups } from '../../support/cleanups.js'
import { sampleCases } from '../../support/depth.js'
import { ProcessCluster, waitFor } from '../../support/processes/process-cluster.js'
import { describeReleased } from '../released-build.js'
import { DEPLOYS, getServer, importRecipes, startMember, startService } from '../versions.js'

const LEAP_DAY = '0 3 29 2 *'

const waitForRuns = (cron: Cron, job: string, count: number) =>
  waitFor(`${count} runs of ${job}`, async () => (await cron.history(job)).length >= count)

describeReleased('the jobs of a service', () => {
  describe.each(DEPLOYS)('of %s, with a member and a service of %s', (from, to) => {
    let cluster: ProcessCluster
    beforeAll(async () => {
      const server = await getServer(to)
      cluster = await ProcessCluster.start(1, { server, flags: ['--storage=memory'] })
    })
    afterAll(() => cluster?.stop())
    const startBoth = () => Promise.all([startService(from, cluster), startService(to, cluster)])

    const cases = sampleCases([false, true], 1)
    test.each(cases)('run each tick once during a deploy, shared: %s', async (shared) => {
      const ticks = new Map<string, number[]>(['a', 'b', 'c', 'd'].map((name) => [name, []]))
      const options = { shared, catchUp: 'all', overlap: 'buffer-all' } as const
      const declare = async (app: Coordinator) => {
        for (const [name, list] of ticks)
          await app.schedule(name, '@every 250ms', (run) => list.push(run.scheduledMs), options)
      }
      const waitForTicks = () => {
        const endMs = Date.now() + 500
        return waitFor('ticks', () => [...ticks.values()].every((list) => list.at(-1)! > endMs))
      }
      const [first, second] = await startBoth()
      for (const app of [first, second]) {
        await declare(app)
        await waitForTicks()
      }
      await first.close()
      await waitForTicks()
      for (const list of ticks.values())
        expect(list).toEqual(list.map((_, i) => list[0]! + 250 * i))
    })

    test('run each tick once while many instances are replaced, and then rolled back', async () => {
      const ticks: number[] = []
      const options = { catchUp: 'all', overlap: 'buffer-all' } as const
      let count = 0
      const start = async (version: typeof from) => {
        const app = await startService(version, cluster, {}, `i${count++}`)
        await app.schedule('wide', '@every 100ms', (run) => ticks.push(run.scheduledMs), options)
        return app
      }
      const apps = await Promise.all(Array.from({ length: 9 }, () => start(from)))
      for (const version of [to, from])
        for (const [i, old] of apps.entries()) {
          apps[i] = await start(version)
          await old.close()
          const closedMs = Date.now()
          await waitFor('a tick', () => ticks.at(-1)! > closedMs)
        }
      expect(ticks).toEqual(ticks.map((_, i) => ticks[0]! + 100 * i))
    })

    test('run no tick twice while the instances and the member are killed and replaced', async () => {
      const cluster = await startMember(from)
      const ticks: string[] = []
      let count = 0
      const start = async (version: typeof from) => {
        const app = await startService(version, cluster, {}, `i${count++}`)
        const work = ({ job, scheduledMs }: RunContext) => ticks.push(`${job} ${scheduledMs}`)
        for (const job of 'abcd')
          await app.schedule(job, '@every 100ms', work, { catchUp: 'all', overlap: 'allow' })
        return app
      }
      const waitForTicks = () => {
        const enough = ticks.length + 12
        return waitFor('ticks', () => ticks.length > enough)
      }
      for (const old of [await start(from), await start(from)]) {
        await start(to)
        await waitForTicks()
        old.client.close()
        await cluster.members[0]!.end('SIGKILL')
        cluster.members[0]!.start({ server: await getServer(to) })
        await waitForTicks()
      }
      expect(ticks).toEqual([...new Set(ticks)])
    })

    test('run no tick twice while a deploy and its rollback change the schedule', async () => {
      const ticks: number[] = []
      let count = 0
      const start = async (version: typeof from, when: string) => {
        const app = await startService(version, cluster, {}, `i${count++}`)
        await app.schedule('moved', when, (run) => ticks.push(run.scheduledMs), { attemptsMax: 2 })
        const endMs = Date.now() + 300
        await waitFor('a tick', () => ticks.at(-1)! > endMs)
        return app
      }
      const first = await start(from, '@every 100ms')
      const second = await start(to, '@every 150ms')
      await first.close()
      const third = await start(from, '@every 100ms')
      await second.close()
      await third.close()
      await start(to, '@every 50ms')
      expect(ticks).toEqual([...new Set(ticks)])
    })

    test('obey the defaults of this version for triggers and attempts on either version', async () => {
      const apps = await startBoth()
      const [today, old] = to === 'today' ? [apps[1], apps[0]] : apps
      const cron = new Cron(today.client, 'defaults')
      const node = new (await importRecipes(from)).Cron(
        from === 'today' ? today.client : old.client,
        'defaults',
      )
      cleanups.push(() => node.close())
      await cron.put({ name: 'report', backoffMaxMs: 1 })
      const requested = Promise.withResolvers<void>()
      node.handle('report', () => requested.promise.then(() => Promise.reject('no ink')))
      await node.start()
      for (const data of [1, 2]) await cron.trigger('report', { data })
      requested.resolve()
      await waitForRuns(cron, 'report', 2)
      expect((await cron.history('report')).map(({ attempt }) => attempt)).toEqual([5, 5])
    })

    test('run on the other version when they are triggered', async () => {
      const [worker, operator] = await startBoth()
      const cron = await operator.schedule('other', LEAP_DAY, () => {})
      const received: unknown[] = []
      await worker.schedule('triggered', LEAP_DAY, ({ data }) => received.push(data))
      await cron.trigger('triggered', { data: 7 })
      await waitForRuns(cron, 'triggered', 1)
      expect(received).toEqual([7])
    })
  })
})
