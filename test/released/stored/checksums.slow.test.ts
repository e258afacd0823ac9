/** A database keeps working through a rollback, and is protected again afterwards. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { connectPatiently } from '../../support/client/patient.js'
import { describeReleased, sampleReleases } from '../released-build.js'
import { getServer, startMember } from '../versions.js'

describeReleased('checksums', () => {
  test.each(sampleReleases('0.1-second'))(
    'what %s writes is no damage, but a flipped bit is',
    async (release) => {
      const cluster = await startMember(release)
      const member = cluster.members[0]!
      for (const [i, next] of (['today', release, 'today', undefined] as const).entries()) {
        const client = connectPatiently({ endpoints: member.endpoint })
        expect(await client.kv.count({ prefix: 'orders/' })).toBe(i)
        await client.kv.put(`orders/${i}`, `<order ${i}>`)
        await client.kv.compact((await client.kv.get(`orders/${i}`))!.modRevision, {
          physical: true,
        })
        client.close()
        await member.end(i % 2 === 0 ? 'SIGKILL' : 'SIGTERM')
        if (next === undefined) break
        member.start({ server: await getServer(next) })
        await cluster.leader(true)
      }
      const file = join(member.dataDir, 'member', 'db')
      writeFileSync(
        file,
        readFileSync(file, 'latin1').replaceAll('<order 0>', '<order 8>'),
        'latin1',
      )
      member.start({ server: await getServer('today') })
      await member.waitForLog(`${file} is damaged`)
    },
  )
})
