/** Sets of shards on real servers. */

import { expect, test } from '@jest/globals'
import { Coordinator } from '../../../recipes/index.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { onServers } from './on-servers.js'

onServers((server) => {
  const start = (instance: string) =>
    new Coordinator({ service: 'worker', instance, client: server.client() })

  test('instances share a set with the longest names, and hand it over', async () => {
    const names = Array.from({ length: 250 }, (_, i) => `${i}`.padEnd(512, '\ud800/é'))
    const [a, b] = [start('a'), start('b')]
    const count = (app: Coordinator) => names.filter((one) => app.shards('long').owned(one)).length
    await a.shards('long').add(names)
    for (const app of [a, b]) app.shards('long').run(() => {})
    await waitFor('even shares', () => count(a) === 125 && count(b) === 125)
    await a.close()
    await waitFor('the hand-over', () => count(b) === 250)
    const listed = await b.shards('long').list()
    expect(listed.map(({ shard }) => shard).sort()).toEqual(names.toSorted())
    expect(new Set(listed.map(({ owner }) => owner))).toEqual(new Set(['b']))
    await b.shards('long').remove(names)
    await waitFor('the callbacks to stop', () => count(b) === 0)
    await b.close()
  })

  test('instances add the same 10,000 shards at once, and the next one is refused', async () => {
    const names = Array.from({ length: 10_000 }, (_, i) => `t${i}`)
    const apps = [start('a'), start('b')]
    await Promise.all(apps.map((app) => app.shards('full').add(names)))
    await expect(apps[0]!.shards('full').add(['t0', 'more'])).rejects.toMatchObject({
      code: 'invalid-argument',
      message: expect.stringContaining('can have 10000 shards'),
    })
    expect(await apps[1]!.shards('full').list()).toHaveLength(10_000)
    await Promise.all(apps.map((app) => app.close()))
  }, 120_000)
})
