/**
 * The local cache of a key range, and watches that list the keys again after a compaction, against
 * real servers.
 */

import { expect, test } from '@jest/globals'
import { op } from '../../client/index.js'
import { subject } from '../support/client/subject.js'

subject('cache', (server) => {
  test("contains a write once it has reached the write's revision", async () => {
    const { client, keyPrefix } = server
    await client.kv.put(`${keyPrefix}a`, '1')
    await using cache = client.cache(keyPrefix)
    await cache.ready()
    expect(cache.get(`${keyPrefix}a`)?.text()).toBe('1')
    const { revision } = await client
      .txn()
      .then(op.delete(`${keyPrefix}a`), op.put(`${keyPrefix}b`, '2'))
      .commit()
    await cache.waitFor(revision)
    expect([cache.has(`${keyPrefix}a`), cache.get(`${keyPrefix}b`)?.text(), cache.size]).toEqual([
      false,
      '2',
      1,
    ])
  })

  test('a consistent read sees every write that was acknowledged before it', async () => {
    const { client, keyPrefix } = server
    const other = server.connect()
    await using cache = other.cache(keyPrefix)
    await cache.ready()
    for (let i = 0; i < 50; i++) {
      // Alternate between keys inside and outside the cache's range. After a write outside, the
      // cache gets no event and has to ask the server.
      const key = i % 2 === 0 ? `${keyPrefix}n` : `beside-${keyPrefix}`
      const { revision } = await client.kv.put(key, String(i))
      const read = await cache.get(`${keyPrefix}n`, { consistent: true })
      expect(read?.text()).toBe(String(i - (i % 2)))
      expect(cache.revision).toBeGreaterThanOrEqual(revision)
    }
  })

  test('a cache in a namespace contains only the keys of the namespace', async () => {
    const team = server.client.namespace(server.keyPrefix)
    await team.kv.put('x/1', 'one')
    await using cache = team.cache('x/')
    await cache.ready()
    expect([...cache.entries()].map(([key, kv]) => [key, kv.text()])).toEqual([['x/1', 'one']])
    await team.kv.delete('x/1')
    expect(await cache.get('x/1', { consistent: true })).toBeUndefined()
  })

  test('a watch from a compacted revision delivers the current keys if `onCompacted` is `relist`', async () => {
    const { client, keyPrefix } = server
    const { revision } = await client.kv.put(`${keyPrefix}a`, '1')
    const last = await client.kv.put(`${keyPrefix}b`, '2')
    await client.kv.compact(last.revision)
    const options = { startRevision: revision, onCompacted: 'relist' } as const
    const watcher = client.watch({ prefix: keyPrefix }, options)
    const reported: string[] = []
    for await (const { kv, synthetic } of watcher) {
      reported.push(`${kv.keyString.slice(keyPrefix.length)} ${synthetic}`)
      if (reported.length === 2) await client.kv.put(`${keyPrefix}c`, '3')
      if (reported.length === 3) break
    }
    expect(reported).toEqual(['a true', 'b true', 'c false'])
  })
})
