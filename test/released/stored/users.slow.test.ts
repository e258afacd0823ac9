/** The roles and limits of users and the revoked keys of a release hold in this version, and after a rollback. */

import { describe, expect, test } from '@jest/globals'
import { waitForAbort } from '../../../recipes/core/retry/abort.js'
import { toRowId } from '../../../recipes/cron/store/rows.js'
import { Coordinator, Inspector, type RunContext } from '../../../recipes/index.js'
import { cleanups } from '../../support/cleanups.js'
import { connectPatiently } from '../../support/client/patient.js'
import { sampleCases } from '../../support/depth.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { isServed } from '../../support/tools/is-served.js'
import { describeReleased, LAST_RELEASE } from '../released-build.js'
import { runConclave, type Version } from '../versions.js'
import { FolderCluster } from './folder-cluster.js'
import { LONGEST_DAYS, listBothWays } from './stored-data.js'

/** Repeats a call until it is refused for a limit, and returns the number of successes. */
async function countUntilRefused(call: (i: number) => Promise<unknown>): Promise<number> {
  let count = 0
  const repeat = async () => {
    for (; count < 500; count++) await call(count)
  }
  await expect(repeat()).rejects.toMatchObject({
    code: 'no-space',
    message: expect.stringContaining('orders'),
  })
  return count
}

describeReleased('a secured cluster', () => {
  test('lets a service change, repair and cancel its jobs with the role of the last release', async () => {
    const { cluster } = await FolderCluster.load(LAST_RELEASE, 'role', (version, first) =>
      first.run(version, 'credentials', 'orders', LONGEST_DAYS),
    )
    await cluster.restart('today')
    const app = await cluster.startService('today')
    const inspector = new Inspector(app.client)
    const readRows = async () => (await inspector.runs('orders/bills,7')).dropped
    const ticks: number[] = []
    const work = ({ data, scheduledMs, signal }: RunContext) =>
      data ? waitForAbort(signal) : ticks.push(scheduledMs)
    const job = ['bills', 7]
    const cron = await app.schedule(job, '@manually', work)
    await cron.pause({ job })
    await app.reschedule(job, '@every 50ms', work)
    await waitFor('a paused tick', async () => (await readRows()).length > 0)
    await app.reschedule(job, '@manually', work, { historyMax: 1 })
    const row = (await readRows())[0]!
    const rerun = async () => (await inspector.rerun('orders/bills,7', toRowId(row))).runs
    expect(await rerun()).toBe(row.count)
    await waitFor('the repair', async () => (await readRows())[0]!.isRepaired === true)
    expect([await rerun(), ticks.length]).toEqual([0, row.count])

    for (const data of [1, 2, 3]) await cron.trigger(job, { data })
    expect(await cron.cancel(job)).toBe(3)
    expect(await readRows()).toContainEqual(expect.objectContaining({ cause: 'cancelled' }))
    await cron.resume({ job })
    await app.unschedule(job)
    expect(await cron.jobs()).toEqual([])
  })

  test('lets a service of the last release use shards once `credentials` has run again', async () => {
    const { cluster } = await FolderCluster.load(LAST_RELEASE, 'role', (version, first) =>
      first.run(version, 'credentials', 'orders', LONGEST_DAYS),
    )
    await cluster.restart('today')
    await using client = connectPatiently({ env: cluster.readVariables('orders') })
    await using app = new Coordinator({ service: 'orders', client })
    const add = () => app.shards('tenants').add(['acme'])
    await expect(add()).rejects.toMatchObject({ code: 'permission-denied' })
    await cluster.run('today', 'credentials', 'orders')
    await add()
    expect((await client.kv.getAll('conclave/shards/')).count).toBeGreaterThan(0)
  })

  describe.each(sampleCases(listBothWays('0.4'), 1))('passes from %s to %s', (from, to) => {
    test("with a user's limits, what it has used, and the owners of leases", async () => {
      const { cluster, written: leaseId } = await FolderCluster.load(
        from,
        'limits',
        async (version, first) => {
          const limits = ['--max-keys=100', '--max-leases=20', '--max-bytes=1MiB']
          await first.run(version, 'credentials', 'orders', '--write=app/', ...limits, LONGEST_DAYS)
          await first.run(version, 'credentials', 'billing', LONGEST_DAYS)
          await using client = connectPatiently({ env: first.readVariables('orders') })
          for (let i = 0; i < 60; i++) await client.kv.put(`app/old/${i}`, '')
          return (await client.lease.grant(3_600)).id
        },
      )
      const connectAs = (user: string) => {
        const client = connectPatiently({ env: cluster.readVariables(user) })
        cleanups.push(() => client.close())
        return client
      }

      await cluster.restart(to)
      const orders = connectAs('orders')
      // A command that names no limit keeps the stored ones.
      await cluster.run(to, 'credentials', 'orders', '--queue=mails')
      const large = Buffer.alloc(200_000)
      expect(await countUntilRefused((i) => orders.kv.put(`app/large/${i}`, large))).toBeLessThan(7)
      await orders.kv.delete({ prefix: 'app/large/' })
      expect(await countUntilRefused((i) => orders.kv.put(`app/new/${i}`, ''))).toBe(40)
      expect(await countUntilRefused(() => orders.lease.grant(3_600))).toBeLessThan(20)
      await expect(connectAs('billing').lease.revoke(leaseId)).rejects.toMatchObject({
        code: 'permission-denied',
      })
    })

    test('with its revoked keys, to which the other version adds more', async () => {
      const changeCertificates = (version: Version, { folder }: FolderCluster, ...args: string[]) =>
        runConclave(version, 'certs', ...args, `--dir=${folder.dir}`)
      const users = ['orders', 'billing']
      const copyAll = ({ folder }: FolderCluster) =>
        users.map((user) => folder.copyTls(`credentials/${user}`))
      const { cluster, written: leaked } = await FolderCluster.load(
        from,
        'revoked',
        async (version, first) => {
          for (const user of users) await first.run(version, 'credentials', user, LONGEST_DAYS)
          const copies = copyAll(first)
          await changeCertificates(version, first, 'renew', LONGEST_DAYS)
          copies.push(...copyAll(first))
          await changeCertificates(version, first, 'revoke', 'orders', LONGEST_DAYS)
          return copies
        },
      )
      const listServed = (copies: typeof leaked) =>
        Promise.all(copies.map((tls) => isServed(cluster.member.endpoint, tls)))

      await cluster.restart(to)
      expect(await listServed(leaked)).toEqual([false, true, false, true])
      await changeCertificates(to, cluster, 'revoke', 'billing')
      await changeCertificates(to, cluster, 'renew')
      await cluster.restart(to === 'today' ? LAST_RELEASE : 'today')
      expect(await listServed(leaked)).toEqual([false, false, false, false])
      expect(await listServed(copyAll(cluster))).toEqual([true, true])
    })
  })
})
