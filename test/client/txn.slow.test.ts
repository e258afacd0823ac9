/** Transactions: compares, operations, nesting. */

import { expect, test } from '@jest/globals'
import { type Client, compare, op } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

subject('txn', (server) => {
  test('the first to create a key wins', async () => {
    const create = (who: string) =>
      server.client
        .txn()
        .if(compare(`${server.keyPrefix}lock`).missing())
        .then(op.put(`${server.keyPrefix}lock`, who))
        .else(op.get(`${server.keyPrefix}lock`))
        .commit()
    const first = await create('one')
    const second = await create('two')
    expect(first).toMatchObject({ succeeded: true, responses: [{ type: 'put' }] })
    expect(second.succeeded).toBe(false)
    const [seen] = second.responses
    expect(seen?.type === 'get' && seen.kvs[0]?.text()).toBe('one')
  })

  test('all compares and all operators work', async () => {
    const lease = await server.client.lease.grant(60)
    const { revision } = await server.client.kv.put(`${server.keyPrefix}k`, 'm', {
      lease: lease.id,
    })
    const holds = async (...compares: Parameters<ReturnType<Client['txn']>['if']>) =>
      (
        await server.client
          .txn()
          .if(...compares)
          .commit()
      ).succeeded
    const key = compare(`${server.keyPrefix}k`)
    expect(
      await holds(
        key.version('=', 1),
        key.version('<', 2),
        key.createRevision('=', revision),
        key.modRevision('>', revision - 1),
        key.modRevision('!=', revision + 1),
        key.value('=', 'm'),
        key.value('>', 'l'),
        key.value('<', 'n'),
        key.lease('=', lease.id),
        key.exists(),
        compare(`${server.keyPrefix}none`).missing(),
        compare({ prefix: server.keyPrefix }).version('=', 1),
      ),
    ).toBe(true)
    expect(await holds(key.version('>', 1))).toBe(false)
    expect(await holds(compare(`${server.keyPrefix}none`).value('!=', 'x'))).toBe(false)
  })

  test('transactions can be nested', async () => {
    await server.client.kv.put(`${server.keyPrefix}a`, '1')
    const inner = server.client
      .txn()
      .if(compare(`${server.keyPrefix}a`).value('=', '1'))
      .then(op.put(`${server.keyPrefix}b`, 'inner'), op.get(`${server.keyPrefix}b`))
    const result = await server.client
      .txn()
      .then(
        op.txn(inner),
        op.txn({
          compare: [compare(`${server.keyPrefix}zz`).exists()],
          failure: [op.get(`${server.keyPrefix}a`)],
        }),
        op.delete(`${server.keyPrefix}a`, { prevKv: true }),
      )
      .commit()
    const [first, second, third] = result.responses
    expect(first).toMatchObject({ type: 'txn', succeeded: true })
    expect(first?.type === 'txn' && first.responses[1]).toMatchObject({ type: 'get', count: 1 })
    expect(second).toMatchObject({ type: 'txn', succeeded: false })
    expect(third).toMatchObject({ type: 'delete', deleted: 1 })
  })

  test('a write has the new revision once the transaction has changed a key', async () => {
    const key = (name: string) => `${server.keyPrefix}${name}`
    const { responses, revision } = await server.client
      .txn()
      .then(op.delete(key('a')), op.put(key('b'), ''), op.delete(key('c')))
      .commit()
    const expected = [revision - 1, revision, revision].map((at) => ({ header: { revision: at } }))
    expect(JSON.parse(JSON.stringify(responses))).toMatchObject(expected)
  })

  test('all changes in a transaction share one revision', async () => {
    const { revision } = await server.client
      .txn()
      .then(op.put(`${server.keyPrefix}a`, '1'), op.put(`${server.keyPrefix}b`, '2'))
      .commit()
    const { kvs } = await server.client.kv.getAll(server.keyPrefix)
    expect(kvs.map((kv) => kv.modRevision)).toEqual([revision, revision])
  })

  test('a key may not be put twice', async () => {
    const error = await expectFailure(
      server.client
        .txn()
        .then(op.put(`${server.keyPrefix}a`, '1'), op.put(`${server.keyPrefix}a`, '2'))
        .commit(),
    )
    expect(error).toMatchObject({ code: 'duplicate-key', outcomeUnknown: false })
  })
})
