/**
 * Invalid arguments are rejected by the client: nothing is sent, and the error says what is wrong.
 */

import { expect, test } from '@jest/globals'
import { type Client, ConclaveError, compare, connect } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

subject('argument validation', (server) => {
  test.each<[string, (client: Client) => unknown]>([
    ['an empty key', (c) => c.kv.put('', 'v')],
    ['a key that is not bytes', (c) => c.kv.get(5 as never)],
    ['a value that is not bytes', (c) => c.kv.put('k', {} as never)],
    ['a range that ends before it starts', (c) => c.kv.getAll({ from: 'b', to: 'a' })],
    ['an invalid range', (c) => c.kv.getAll({} as never)],
    ['a negative limit', (c) => c.kv.getAll('k', { limit: -1 })],
    ['an invalid revision', (c) => c.kv.get('k', { revision: 1.5 })],
    ['an unknown sort', (c) => c.kv.getAll('k', { sort: 'size' as never })],
    ['a lease that is not a bigint', (c) => c.kv.put('k', 'v', { lease: 1 as never })],
    ['a TTL of 0', (c) => c.lease.grant(0)],
    ['a value with ignoreValue', (c) => c.kv.put('k', 'v', { ignoreValue: true })],
    ['a compaction at revision 0', (c) => c.kv.compact(0)],
    ['a timeout of 0', (c) => c.kv.get('k', { timeoutMs: 0 })],
    ['an empty watch', (c) => c.watch('')],
    ['an awaited transaction', (c) => Promise.resolve(c.txn() as never)],
    ['an unknown operator', () => compare('k').version('==' as never, 1)],
  ])('%s is rejected before anything is sent', async (_name, act) => {
    const error = await expectFailure(() => act(server.client))
    expect(error).toMatchObject({ code: 'invalid-argument', etcd: undefined })
  })

  test.each([[], '', ' , ', 'http://a/b', ['ftp://x']])(
    'endpoints %j are rejected',
    (endpoints) => {
      expect(() => connect({ endpoints })).toThrow(ConclaveError)
    },
  )
})
