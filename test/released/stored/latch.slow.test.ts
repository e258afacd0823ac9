/** Callers that a release has counted stay counted, also those with its random ids. */

import { expect, test } from '@jest/globals'
import { Latch } from '../../../recipes/index.js'
import { describeReleased } from '../released-build.js'
import { importRecipes, startMember, startService } from '../versions.js'

describeReleased('a latch', () => {
  test('that 0.6 has begun opens with the remaining id', async () => {
    const cluster = await startMember('today')
    const { client } = await startService('0.6', cluster)
    const old = new (await importRecipes('0.6')).Latch(client, 'imports', 3)
    await old.countDown()
    await old.countDown({ id: 'customers' })

    const latch = new Latch((await startService('today', cluster)).client, 'imports', 3)
    expect(await latch.countDown({ id: 'customers' })).toBe(1)
    expect(await latch.countDown({ id: 'orders' })).toBe(0)
    await old.wait()
  }, 120_000)
})
