/** The records of running services mean the same to the last release and to this version. */

import { createServer } from 'node:http'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { waitForAbort } from '../../../recipes/core/retry/abort.js'
import type { Coordinator, RunContext } from '../../../recipes/index.js'
import { ProcessCluster, waitFor } from '../../support/processes/process-cluster.js'
import { describeReleased } from '../released-build.js'
import { DEPLOYS, getServer, importRecipes, startService } from '../versions.js'

const LEAP_DAY = '0 3 29 2 *'
/** A small cron group has five members: the nodes whose names have the greatest hashes. */
const MEMBERS = [...'abcef']
const STANDBY = 'd'

describeReleased('the records of a service', () => {
  describe.each(DEPLOYS)('of %s, with a member and a service of %s', (from, to) => {
    let cluster: ProcessCluster
    beforeAll(async () => {
      const server = await getServer(to)
      cluster = await ProcessCluster.start(1, { server, flags: ['--storage=memory'] })
    })
    afterAll(() => cluster?.stop())
    const startBoth = () => Promise.all([startService(from, cluster), startService(to, cluster)])
    const inspect = async (version: typeof from, { client }: Coordinator) =>
      new (await importRecipes(version)).Inspector(client)

    test('list standby nodes, which take over from the members of the other version', async () => {
      const ran: string[] = []
      const start = async (version: typeof from, instance: string) => {
        const app = await startService(version, cluster, {}, instance)
        // Only a node with the same declaration replaces another, and the default has changed.
        const options = { catchUp: 'skip' } as const
        return {
          app,
          cron: await app.schedule('wide', LEAP_DAY, () => ran.push(instance), options),
        }
      }
      const members = await Promise.all(MEMBERS.map((name) => start(to, name)))
      const standby = await start(from, STANDBY)
      const { app, cron } = members[0]!
      await waitFor('the standby node', async () => {
        const { kvs } = await app.client.kv.getAll({ prefix: 'conclave/cron/' })
        return kvs.some(({ keyString }) => keyString.includes('/@standby/'))
      })
      expect((await cron.jobs())[0]!.nodes.slice(MEMBERS.length)).toEqual([STANDBY])
      await Promise.all(members.map(({ app }) => app.close()))
      await standby.cron.trigger('wide')
      await waitFor('the run', () => ran.length > 0)
      expect(ran).toEqual([STANDBY])
    })

    test('cancel a run on the other version', async () => {
      const [operator, worker] = await startBoth()
      const cron = await operator.schedule('other', LEAP_DAY, () => {})
      await new Promise<void>((started, fail) => {
        const work = ({ signal }: RunContext) => {
          started()
          return waitForAbort(signal)
        }
        worker.schedule('endless', LEAP_DAY, work, { firstRun: 'now' }).catch(fail)
      })
      expect(await cron.cancel('endless')).toBe(1)
      await waitFor('its end', async () => (await cron.history('endless')).length > 0)
      expect(await cron.history('endless')).toMatchObject([{ outcome: 'cancelled' }])
    })

    test('show a failing leader', async () => {
      const [first, second] = await startBoth()
      first.lead('failing', () => Promise.reject(new RangeError('no paper')))
      const inspector = await inspect(to, second)
      const read = async () => (await inspector.leaders()).items[0]?.failing
      await waitFor('the problem', async () => (await read()) !== undefined)
      expect(await read()).toMatchObject({ failure: { name: 'RangeError', message: 'no paper' } })
    })

    test('lead to an instance that is registered under another name', async () => {
      const [callee, caller] = await startBoth()
      const server = createServer(({ url }, response) => response.end(url)).listen(0, '127.0.0.1')
      await callee.register({ name: 'billing', server, metadata: { zone: 'a' } })
      expect(await (await caller.fetch('http://billing/invoices')).text()).toBe('/invoices')
      const { url } = await caller.resolve('billing')
      expect(await (await fetch(`${url}/refunds`)).text()).toBe('/refunds')
      const instances = caller.instances('billing')
      await waitFor('the view', () => instances.pickable().length > 0)
      expect(instances.pickable()).toMatchObject([{ id: from, metadata: { zone: 'a' } }])
      await callee.close()
      await waitFor('its removal', () => instances.pickable().length === 0)
    })
  })
})
