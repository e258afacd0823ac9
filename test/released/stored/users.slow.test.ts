/** The roles and limits of users and the revoked keys of a release hold in this version, and after a rollback. */

import { describe, expect, test } from '@jest/globals'
import { waitForAbort } from '../../../recipes/core/retry/abort.js'
import { toRowId } from '../../../recipes/cron/store/rows.js'
import { Inspector, type RunContext } from '../../../recipes/index.js'
import { cleanups } from '../../support/cleanups.js'
import { connectPatiently } from '../../support/client/patient.js'
import { sampleCases } from '../../support/depth.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { isServed } from '../../support/tools/is-served.js'
import { FolderCluster } from '../folder-cluster.js'
import { describeReleased, LAST_RELEASE } from '../released-build.js'
import { listBothWays, runConclave, type Version } from '../versions.js'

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
    const cluster = await FolderCluster.start(LAST_RELEASE)
    await cluster.run(LAST_RELEASE, 'credentials', 'orders')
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

  describe.each(sampleCases(listBothWays('0.4'), 1))('passes from %s to %s', (from, to) => {
    test("with a user's limits, what it has used, and the owners of leases", async () => {
      const cluster = await FolderCluster.start(from)
      const connectAs = (user: string) => {
        const client = connectPatiently({ env: cluster.readVariables(user) })
        cleanups.push(() => client.close())
        return client
      }
      const limits = ['--max-keys=100', '--max-leases=20', '--max-bytes=1MiB']
      await cluster.run(from, 'credentials', 'orders', '--write=app/', ...limits)
      await cluster.run(from, 'credentials', 'billing')
      const orders = connectAs('orders')
      for (let i = 0; i < 60; i++) await orders.kv.put(`app/old/${i}`, '')
      const lease = await orders.lease.grant(3_600)

      await cluster.restart(to)
      // A command that names no limit keeps the stored ones.
      await cluster.run(to, 'credentials', 'orders', '--queue=mails')
      const large = Buffer.alloc(200_000)
      expect(await countUntilRefused((i) => orders.kv.put(`app/large/${i}`, large))).toBeLessThan(7)
      await orders.kv.delete({ prefix: 'app/large/' })
      expect(await countUntilRefused((i) => orders.kv.put(`app/new/${i}`, ''))).toBe(40)
      expect(await countUntilRefused(() => orders.lease.grant(3_600))).toBeLessThan(20)
      await expect(connectAs('billing').lease.revoke(lease.id)).rejects.toMatchObject({
        code: 'permission-denied',
      })
    })

    test('with its revoked keys, to which the other version adds more', async () => {
      const cluster = await FolderCluster.start(from)
      const { folder, member } = cluster
      const changeCertificates = (version: Version, ...args: string[]) =>
        runConclave(version, 'certs', ...args, `--dir=${folder.dir}`)
      const holders = ['credentials/orders', 'credentials/billing']
      for (const name of ['orders', 'billing']) await cluster.run(from, 'credentials', name)
      const copyAll = () => holders.map((holder) => folder.copyTls(holder))
      const listServed = (copies: ReturnType<typeof copyAll>) =>
        Promise.all(copies.map((tls) => isServed(member.endpoint, tls)))
      const first = copyAll()
      await changeCertificates(from, 'renew')
      const leaked = [...first, ...copyAll()]
      await changeCertificates(from, 'revoke', 'orders')

      await cluster.restart(to)
      expect(await listServed(leaked)).toEqual([false, true, false, true])
      await changeCertificates(to, 'revoke', 'billing')
      await changeCertificates(to, 'renew')
      await cluster.restart(from)
      expect(await listServed(leaked)).toEqual([false, false, false, false])
      expect(await listServed(copyAll())).toEqual([true, true])
    })
  })
})
