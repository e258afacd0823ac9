/** Ranges of any size, read in pages or key by key, all at one revision. */

import { expect, test } from '@jest/globals'
import type { KeyValue } from '../../client/index.js'
import { type ServerUnderTest, subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

const KEYS = 250

async function fill({ client, keyPrefix }: ServerUnderTest): Promise<string[]> {
  const names = Array.from({ length: KEYS }, (_, i) => `${keyPrefix}${String(i).padStart(4, '0')}`)
  await Promise.all(names.map((name) => client.kv.put(name, name)))
  return names
}

const keysOf = (kvs: readonly KeyValue[]) => kvs.map((kv) => kv.keyString)

subject('large ranges', (server) => {
  test('all pages have the same revision, even with concurrent writes', async () => {
    const names = await fill(server)
    const { kv } = server.client
    const seen: string[] = []
    const revisions = new Set<number>()
    for await (const page of kv.pages(server.keyPrefix, { pageSize: 40 })) {
      expect(page.kvs.length).toBeLessThanOrEqual(40)
      expect(page.count).toBe(KEYS)
      revisions.add(page.revision)
      seen.push(...keysOf(page.kvs))
      await kv.put(`${server.keyPrefix}0000a`, 'new')
      await kv.delete(names.at(-1)!)
    }
    expect(seen).toEqual(names)
    expect(revisions.size).toBe(1)
  })

  test('a stream returns the keys one by one, in descending order and with a limit if requested', async () => {
    const names = await fill(server)
    const read = async (options: Parameters<typeof server.client.kv.stream>[1]) => {
      const seen: KeyValue[] = []
      for await (const one of server.client.kv.stream(server.keyPrefix, options)) seen.push(one)
      return keysOf(seen)
    }
    expect(await read({})).toEqual(names)
    expect(await read({ limit: 7 })).toEqual(names.slice(0, 7))
    expect(await read({ order: 'descending', limit: 3 })).toEqual(names.slice(-3).reverse())
  })

  test('values of many megabytes are streamed, and the loop can end early', async () => {
    const { kv } = server.client
    const value = Buffer.alloc(256 * 1024, 'v')
    for (let i = 0; i < 24; i++) await kv.put(`${server.keyPrefix}${i}`, value)
    let bytes = 0
    for await (const one of kv.stream(server.keyPrefix)) bytes += one.value.length
    expect(bytes).toBe(24 * value.length)
    for await (const one of kv.stream(server.keyPrefix)) {
      expect(one.value).toHaveLength(value.length)
      break
    }
    expect(await kv.count(server.keyPrefix)).toBe(24)
  })

  test('reading pages fails with compacted if their revision is compacted in the meantime', async () => {
    await fill(server)
    const { kv } = server.client
    const pages = kv.pages(server.keyPrefix, { pageSize: 10 })
    expect((await pages.next()).done).toBe(false)
    const { revision } = await kv.put(`${server.keyPrefix}x`, '1')
    await kv.compact(revision)
    expect((await expectFailure(pages.next())).code).toBe('compacted')
  })

  test('an aborted read fails with cancelled', async () => {
    await fill(server)
    const abort = new AbortController()
    const pages = server.client.kv.pages(server.keyPrefix, { pageSize: 10, signal: abort.signal })
    await pages.next()
    abort.abort()
    expect((await expectFailure(pages.next())).code).toBe('cancelled')
  })

  test('an empty range has one empty page and no keys', async () => {
    const { kv } = server.client
    const sizes: number[] = []
    for await (const page of kv.pages(`${server.keyPrefix}none`)) sizes.push(page.kvs.length)
    expect(sizes).toEqual([0])
    expect(await kv.stream(`${server.keyPrefix}none`).next()).toMatchObject({ done: true })
  })
})
