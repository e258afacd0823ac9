/** Writes with a condition, and values with a codec. */

import { expect, test } from '@jest/globals'
import { json, text } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

subject('guarded writes and codecs', (server) => {
  test('only the first create succeeds; the others get the existing key', async () => {
    const { kv } = server.client
    const tries = await Promise.all(
      Array.from({ length: 10 }, (_, i) => kv.create(`${server.keyPrefix}a`, `${i}`)),
    )
    const winners = tries.filter((one) => one.succeeded)
    expect(winners).toHaveLength(1)
    const there = (await kv.get(`${server.keyPrefix}a`))?.text()
    for (const one of tries) if (!one.succeeded) expect(one.existing.text()).toBe(there)
  })

  test('a key is replaced only if it is unchanged, and keeps its lease', async () => {
    const { kv, lease } = server.client
    const { id } = await lease.grant(60)
    const { revision } = await kv.put(`${server.keyPrefix}a`, '1', { lease: id })
    expect((await kv.replace(`${server.keyPrefix}a`, '2', revision)).succeeded).toBe(true)
    const late = await kv.replace(`${server.keyPrefix}a`, '3', revision)
    expect(late.succeeded || late.existing?.text()).toBe('2')
    expect(await kv.get(`${server.keyPrefix}a`)).toMatchObject({ lease: id, version: 2 })
    const gone = await kv.replace(`${server.keyPrefix}none`, '1', revision)
    expect(gone.succeeded || gone.existing).toBeNull()
  })

  test('fifty concurrent increments add up to fifty', async () => {
    const { kv } = server.client
    const key = `${server.keyPrefix}counter`
    const add = () =>
      kv.update(key, (now) => String(Number(now?.text() ?? 0) + 1), { attemptsMax: 1000 })
    await Promise.all(Array.from({ length: 50 }, add))
    expect((await kv.get(key))?.text()).toBe('50')
  })

  test('an update that gives up fails with conflict, and one without a change writes nothing', async () => {
    const { kv } = server.client
    const key = `${server.keyPrefix}a`
    await kv.put(key, '1')
    const error = await expectFailure(
      kv.update(
        key,
        async () => {
          await kv.put(key, 'faster')
          return 'mine'
        },
        { attemptsMax: 2 },
      ),
    )
    expect(error).toMatchObject({ code: 'conflict', outcomeUnknown: false })
    const { changed, prev } = await kv.update(key, () => undefined)
    expect([changed, prev?.text()]).toEqual([false, 'faster'])
  })

  test('values are decoded as they were encoded, and rejected if they are invalid', async () => {
    const limits = server.client.kv.withCodec(json<{ perSecond: number }>())
    await limits.put(`${server.keyPrefix}api`, { perSecond: 100 })
    expect((await limits.get(`${server.keyPrefix}api`))?.value.perSecond).toBe(100)
    const { kvs } = await limits.getAll(server.keyPrefix)
    expect(kvs.map((kv) => kv.value)).toEqual([{ perSecond: 100 }])
    await server.client.kv.put(`${server.keyPrefix}api`, 'no JSON')
    expect((await expectFailure(limits.get(`${server.keyPrefix}api`))).code).toBe('invalid-value')
    const words = server.client.kv.withCodec(text)
    const { prev } = await words.put(`${server.keyPrefix}api`, 'ü', { prevKv: true })
    expect(prev?.value).toBe('no JSON')
    await server.client.kv.put(`${server.keyPrefix}api`, Buffer.from([0xff]))
    expect((await expectFailure(words.get(`${server.keyPrefix}api`))).code).toBe('invalid-value')
  })
})
