/** Each kind of error has its own code, and a request that the client rejects is not sent. */

import { expect, test } from '@jest/globals'
import { op } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

subject('errors', (server) => {
  test('a request that is too large is rejected and not executed', async () => {
    const error = await expectFailure(
      server.client.kv.put(`${server.keyPrefix}big`, Buffer.alloc(1_700_000)),
    )
    expect(error).toMatchObject({ code: 'request-too-large', outcomeUnknown: false })
    const huge = await expectFailure(
      server.client.kv.put(`${server.keyPrefix}big`, Buffer.alloc(4_000_000)),
    )
    expect(huge).toMatchObject({ outcomeUnknown: false })
    expect(await server.client.kv.get(`${server.keyPrefix}big`)).toBeNull()
  })

  test('each rejection by the server has its own code, and the request is not executed', async () => {
    const { client, keyPrefix } = server
    const key = `${keyPrefix}a`
    const { id } = await client.lease.grant(60)
    const many = Array.from({ length: 200 }, (_, i) => op.put(`${keyPrefix}${i}`, 'v'))
    const rejections: Readonly<Record<string, () => Promise<unknown>>> = {
      'duplicate-key': () => client.txn().then(op.put(key, '1'), op.delete(key)).commit(),
      'too-many-operations': () =>
        client
          .txn()
          .then(...many)
          .commit(),
      'lease-not-found': () => client.kv.put(key, '1', { lease: 77n }),
      'lease-exists': () => client.lease.grant(60, { id }),
      'key-not-found': () => client.kv.put(key, '1', { ignoreLease: true }),
      'future-revision': () => client.kv.compact(1_000_000_000),
      'member-not-found': () => client.cluster.remove(77n),
    }
    for (const [code, act] of Object.entries(rejections))
      expect(await expectFailure(act)).toMatchObject({ code, outcomeUnknown: false })
    expect(await client.kv.count(keyPrefix)).toBe(0)
  })

  test('an error says what to do, and contains the text from the server and the cause', async () => {
    const error = await expectFailure(server.client.kv.put('k', 'v', { lease: 77n }))
    expect(error).toBeInstanceOf(Error)
    expect(error.message).toMatch(/^The lease does not exist/)
    expect(error.etcd?.text).toBe('etcdserver: requested lease not found')
    expect(error.cause).toBeDefined()
  })
})
