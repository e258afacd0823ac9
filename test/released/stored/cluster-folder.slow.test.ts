/** Today's server and commands work with a folder that a released `init` and `credentials` wrote. */

import { expect, test } from '@jest/globals'
import { cleanups } from '../../support/cleanups.js'
import { connectPatiently } from '../../support/client/patient.js'
import { describeReleased, LAST_RELEASE } from '../released-build.js'
import type { Version } from '../versions.js'
import { FolderCluster } from './folder-cluster.js'
import { LONGEST_DAYS, sampleReleases } from './stored-data.js'

describeReleased('the folder of a released cluster', () => {
  test.each(sampleReleases('0.3'))(
    '%s: serves through an upgrade, a renewal and new permissions',
    async (old) => {
      const { cluster } = await FolderCluster.load(old, 'credentials', (version, first) =>
        first.run(version, 'credentials', 'orders', '--queue=mails', LONGEST_DAYS),
      )
      const expectAccess = async (version: Version, queueName: string) => {
        const app = await cluster.startService(version)
        const queue = app.queue<number>(queueName)
        queue.consume(({ value }) => value + 1)
        expect(await app.lock('a', () => queue.run(1, { group: 'g' }))).toBe(2)
        expect(await app.once([version, queueName], () => 3, { keepMs: 60_000 })).toBe(3)
        await expect(app.client.kv.get('secret')).rejects.toMatchObject({
          code: 'permission-denied',
        })
        await app.close()
      }

      // The old role must be enough for today's recipes.
      await cluster.restart('today')
      await expectAccess('today', 'mails')
      await cluster.run('today', 'credentials', 'orders', '--queue=invoices')
      await cluster.run('today', 'credentials', 'billing', '--read=prices/')
      await expectAccess(LAST_RELEASE, 'invoices')

      const owners = ['authority', 'admin', 'members/localhost', 'credentials/orders']
      const readCertificates = () => owners.map((owner) => cluster.folder.read(`${owner}/cert.pem`))
      const before = readCertificates()
      await cluster.run('today', 'certs', 'renew')
      expect(readCertificates().filter((cert) => before.includes(cert))).toEqual([])
      // The wait for the leader still uses the certificates that the old version has issued.
      await cluster.restart('today')
      await expectAccess(LAST_RELEASE, 'mails')
      await expectAccess('today', 'invoices')
      const billing = connectPatiently({
        endpoints: cluster.member.endpoint,
        env: cluster.readVariables('billing'),
      })
      cleanups.push(() => billing.close())
      expect(await billing.kv.get('prices/1')).toBeNull()

      await cluster.run('today', 'credentials', 'orders', '--revoke', '--queue=mails')
      const app = await cluster.startService(LAST_RELEASE)
      await expect(app.queue('mails').enqueue(1)).rejects.toMatchObject({
        code: 'permission-denied',
      })
    },
  )
})
