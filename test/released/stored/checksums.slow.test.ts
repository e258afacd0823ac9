/** A database keeps working through a rollback, and is protected again afterwards. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { connectPatiently } from '../../support/client/patient.js'
import { describeReleased, LAST_RELEASE } from '../released-build.js'
import { getServer } from '../versions.js'
import { loadMember, sampleReleases } from './stored-data.js'

async function addOrder(endpoints: string[], count: number): Promise<void> {
  await using client = connectPatiently({ endpoints })
  expect(await client.kv.count({ prefix: 'orders/' })).toBe(count)
  const { revision } = await client.kv.put(`orders/${count}`, `<order ${count}>`)
  await client.kv.compact(revision, { physical: true })
}

describeReleased('checksums', () => {
  test.each(sampleReleases('0.1-second'))(
    'what %s writes is no damage, but a flipped bit is',
    async (release) => {
      const { member } = await loadMember(release, 'compacted', (_, { endpoints }) =>
        addOrder(endpoints, 0),
      )
      for (const [i, version] of (['today', LAST_RELEASE, 'today'] as const).entries()) {
        await member.open(version)
        await addOrder(member.endpoints, i + 1)
        await member.end(i % 2 === 0 ? 'SIGTERM' : 'SIGKILL')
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
