/** A `Coordinator` of the last release works beside today's. */

import { createServer } from 'node:http'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { Coordinator } from '../../../recipes/index.js'
import { cleanups } from '../../support/cleanups.js'
import { OUR_COMMAND, ProcessCluster, waitFor } from '../../support/processes/process-cluster.js'
import { buildRelease, describeReleased } from '../released-build.js'

/** Has the characters that keys escape. */
const NAME = ['a/b,c@%', 7]

async function open(version: string, { endpoints }: ProcessCluster, service = 'orders') {
  const released = await (await buildRelease()).importRecipes()
  const Class = version === 'old' ? released.Coordinator : Coordinator
  const clientOptions = { log: silentLog, timeoutMs: 30_000 }
  const app = new Class({ service, instance: version, endpoints, clientOptions })
  cleanups.push(() => app.close({ timeoutMs: 1_000 }))
  await app.ready()
  return app
}

describeReleased('a released Coordinator and this one', () => {
  describe.each([
    ['old', 'new'],
    ['new', 'old'],
  ])('on the %s server, with the %s Coordinator taking over', (from, to) => {
    let cluster: ProcessCluster
    beforeAll(async () => {
      const server = from === 'old' ? (await buildRelease()).server : OUR_COMMAND
      cluster = await ProcessCluster.start(1, { server, flags: ['--storage=memory'] })
    })
    afterAll(() => cluster?.stop())
    const openBoth = () => Promise.all([open(from, cluster), open(to, cluster)])

    test.each([false, true])('exclude each other from a lock, shared: %s', async (shared) => {
      const [first, second] = await openBoth()
      const held = await first.lock(NAME, { shared })
      await expect(second.lock(NAME, { shared, waitMs: 0 })).rejects.toMatchObject({ code: 'busy' })
      const next = second.lock(NAME, { shared })
      await held.release()
      expect((await next).fencingToken).toBeGreaterThan(held.fencingToken)
    })

    test('lead one after the other', async () => {
      const [first, second] = await openBoth()
      const events: string[] = []
      const lead = (app: Coordinator) =>
        app.lead(NAME, ({ signal }) => {
          events.push(`${app.instance} leads`)
          signal.addEventListener('abort', () => events.push(`${app.instance} stops`))
        })
      lead(first)
      await waitFor('a leader', () => events.length === 1)
      const selector = lead(second)
      await waitFor('both', async () => (await selector.participants()).length === 2)
      await first.close()
      await waitFor('the next leader', () => events.length === 3)
      expect(events).toEqual([`${from} leads`, `${from} stops`, `${to} leads`])
    })

    test('run each tick once', async () => {
      const apps = await openBoth()
      const ticks: number[] = []
      for (const app of apps)
        await app.schedule(NAME, '* * * * * *', (run) => ticks.push(run.scheduledMs), {
          overlap: 'allow',
        })
      for (const app of apps) {
        const before = ticks.length
        await waitFor('a tick', () => ticks.length > before)
        await app.close()
      }
      expect(ticks.sort()).toEqual(ticks.map((_, i) => ticks[0]! + i * 1_000))
    })

    test('share the items and ids of a queue', async () => {
      const [first, second] = await openBoth()
      const [a, b] = [first.queue<string>(NAME), second.queue<string>(NAME)]
      for (const id of ['held', 'free']) await a.enqueue(id, { id })
      expect(await b.enqueueMany([{ id: 'held', value: '' }])).toMatchObject([{ duplicate: true }])
      await a.receive()
      expect((await b.receive()).value).toBe('free')
      await a.close({ drainMs: 0 })
      expect((await b.receive()).value).toBe('held')
    })

    test('call each other through the registry', async () => {
      const [callee, caller] = [await open(from, cluster, 'billing'), await open(to, cluster)]
      const server = createServer(({ url }, response) => response.end(url)).listen(0, '127.0.0.1')
      await callee.register({ server })
      expect(await (await caller.fetch('http://billing/invoices')).text()).toBe('/invoices')
    })
  })
})
