/** The limits of users and the revoked keys of a release hold in this version, and after a rollback. */

import { describe, expect, test } from '@jest/globals'
import { cleanups } from '../../support/cleanups.js'
import { connectPatiently } from '../../support/client/patient.js'
import { sampleCases } from '../../support/depth.js'
import { isServed } from '../../support/tools/is-served.js'
import { FolderCluster } from '../folder-cluster.js'
import { describeReleased } from '../released-build.js'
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
