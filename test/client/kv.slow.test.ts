/** Operations on a single key: put, get, delete, and their results. */

import { expect, test } from '@jest/globals'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

subject('kv', (server) => {
  test('a key that does not exist is null', async () => {
    expect(await server.client.kv.get(`${server.keyPrefix}nothing`)).toBeNull()
  })

  test('JSON is read as it was written', async () => {
    await server.client.kv.put(`${server.keyPrefix}j`, JSON.stringify({ ok: [1, 'ü'] }))
    expect((await server.client.kv.get(`${server.keyPrefix}j`))?.json()).toEqual({ ok: [1, 'ü'] })
  })

  test('keys and values can be any bytes', async () => {
    const key = Buffer.concat([Buffer.from(server.keyPrefix), Buffer.from([0, 255, 128])])
    const value = Buffer.from([0, 1, 2, 255])
    await server.client.kv.put(key, value)
    expect(Buffer.from((await server.client.kv.get(key))!.value)).toEqual(value)
  })

  test('delete returns the number of keys and their previous values', async () => {
    await server.client.kv.put(`${server.keyPrefix}a`, '1')
    await server.client.kv.put(`${server.keyPrefix}b`, '2')
    const one = await server.client.kv.delete(`${server.keyPrefix}a`, { prevKv: true })
    expect(one.deleted).toBe(1)
    expect(one.prev.map((kv) => kv.text())).toEqual(['1'])
    expect((await server.client.kv.delete({ prefix: server.keyPrefix })).deleted).toBe(1)
    expect((await server.client.kv.delete({ prefix: server.keyPrefix })).deleted).toBe(0)
  })

  test('a put can keep the value of a key, or its lease', async () => {
    const lease = await server.client.lease.grant(60)
    await server.client.kv.put(`${server.keyPrefix}a`, 'v', { lease: lease.id })
    await server.client.kv.put(`${server.keyPrefix}a`, 'w', { ignoreLease: true })
    expect(await server.client.kv.get(`${server.keyPrefix}a`)).toMatchObject({ lease: lease.id })
    await server.client.kv.put(`${server.keyPrefix}a`, '', { ignoreValue: true })
    expect(await server.client.kv.get(`${server.keyPrefix}a`)).toMatchObject({ lease: 0n })
    expect((await server.client.kv.get(`${server.keyPrefix}a`))?.text()).toBe('w')
    const error = await expectFailure(
      server.client.kv.put(`${server.keyPrefix}none`, '', { ignoreValue: true }),
    )
    expect(error.code).toBe('key-not-found')
  })

  test('many concurrent requests all get a response', async () => {
    const puts = Array.from({ length: 500 }, (_, i) =>
      server.client.kv.put(`${server.keyPrefix}${i}`, `${i}`),
    )
    const revisions = new Set((await Promise.all(puts)).map((put) => put.revision))
    expect(revisions.size).toBe(500)
    expect(await server.client.kv.count(server.keyPrefix)).toBe(500)
  })
})
