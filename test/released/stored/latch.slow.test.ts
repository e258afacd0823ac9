/** Callers that a release has counted stay counted, also those with its random ids. */

import { expect, test } from '@jest/globals'
import { Latch } from '../../../recipes/index.js'
import { startService } from '../versions.js'
import { loadMember } from './stored-data.js'

test('a latch that 0.6 has begun opens with the remaining id', async () => {
  // Of three callers, one without an id and 'customers' have counted down.
  const { member } = await loadMember('0.6', 'latch')
  const { client } = await startService('today', await member.open('today'))
  const latch = new Latch(client, 'imports', 3)
  expect(await latch.countDown({ id: 'customers' })).toBe(1)
  expect(await latch.countDown({ id: 'orders' })).toBe(0)
  await latch.wait()
})
