/** Ranges of keys: order, limits and older revisions. */

import { expect, test } from '@jest/globals'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

subject('range', (server) => {
  test('keys can be read by prefix, by interval or from a first key on, with a limit and an order', async () => {
    for (const name of ['a', 'b', 'c', 'd'])
      await server.client.kv.put(server.keyPrefix + name, name)
    const names = (kvs: { text(): string }[]) => kvs.map((kv) => kv.text()).join('')
    expect(names((await server.client.kv.getAll(server.keyPrefix)).kvs)).toBe('abcd')
    const slice = await server.client.kv.getAll({
      from: `${server.keyPrefix}b`,
      to: `${server.keyPrefix}d`,
    })
    expect(names(slice.kvs)).toBe('bc')
    const limited = await server.client.kv.getAll(
      { prefix: server.keyPrefix },
      { limit: 2, order: 'descending' },
    )
    expect(names(limited.kvs)).toBe('dc')
    expect(limited).toMatchObject({ more: true, count: 4 })
    expect(await server.client.kv.count(server.keyPrefix)).toBe(4)
    const rest = await server.client.kv.getAll({ fromKey: `${server.keyPrefix}c` })
    expect(names(rest.kvs.slice(0, 2))).toBe('cd')
    expect(
      (await server.client.kv.getAll({ all: true }, { countOnly: true })).count,
    ).toBeGreaterThan(3)
  })

  test('a range can omit values, be sorted by value, or be filtered by revision', async () => {
    await server.client.kv.put(`${server.keyPrefix}1`, 'z')
    const { revision } = await server.client.kv.put(`${server.keyPrefix}2`, 'a')
    const bare = await server.client.kv.getAll(server.keyPrefix, {
      keysOnly: true,
      serializable: true,
    })
    expect(bare.kvs.map((kv) => kv.text())).toEqual(['', ''])
    const byValue = await server.client.kv.getAll(server.keyPrefix, { sort: 'value' })
    expect(byValue.kvs.map((kv) => kv.text())).toEqual(['a', 'z'])
    const late = await server.client.kv.getAll(server.keyPrefix, { minModRevision: revision })
    expect(late.kvs.map((kv) => kv.text())).toEqual(['a'])
  })

  test('an older revision can be read until it is compacted', async () => {
    const { revision } = await server.client.kv.put(`${server.keyPrefix}a`, 'old')
    const newer = await server.client.kv.put(`${server.keyPrefix}a`, 'new')
    expect((await server.client.kv.get(`${server.keyPrefix}a`, { revision }))?.text()).toBe('old')
    await server.client.kv.compact(newer.revision, { physical: true })
    const error = await expectFailure(server.client.kv.get(`${server.keyPrefix}a`, { revision }))
    expect(error).toMatchObject({ code: 'compacted', outcomeUnknown: false })
    expect(error.etcd?.text).toBe('etcdserver: mvcc: required revision has been compacted')
    expect((await server.client.kv.get(`${server.keyPrefix}a`))?.text()).toBe('new')
  })

  test('a future revision is rejected', async () => {
    const error = await expectFailure(
      server.client.kv.get(`${server.keyPrefix}a`, { revision: 10_000_000 }),
    )
    expect(error.code).toBe('future-revision')
  })
})
