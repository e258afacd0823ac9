/** Tests how results, key-value pairs and errors look in JSON and on the console. */

import { inspect } from 'node:util'
import { expect, test } from '@jest/globals'
import { CounterOverflowError, LostError } from '../../recipes/index.js'
import { createFakeMembers } from '../../test/support/client/fake-members.js'
import { ConclaveError, KeyValue } from '../index.js'
import { withToJson } from './json-form.js'

const parsed = (value: unknown) => JSON.parse(JSON.stringify(value))
const kv = (value: Uint8Array) =>
  new KeyValue({
    key: Buffer.from('app/ä'),
    value,
    createRevision: 2,
    modRevision: 3,
    version: 1,
    lease: 2n ** 62n,
  })

test('a key-value pair is shown as text, or as base64 if it is not UTF-8', () => {
  const numbers = { createRevision: 2, modRevision: 3, version: 1, lease: '4611686018427387904' }
  expect(parsed(kv(Buffer.from('on')))).toEqual({ key: 'app/ä', value: 'on', ...numbers })
  expect(parsed({ kv: kv(Uint8Array.of(255, 0)) }).kv).toEqual({
    key: 'app/ä',
    valueBase64: '/wA=',
    ...numbers,
  })
  expect(inspect(kv(Buffer.from('on')))).toMatch(/^KeyValue \{\s+key: 'app\/ä',\s+value: 'on'/)
})

test("the ids in a result's header become decimal strings", async () => {
  const { client, first } = createFakeMembers(1)
  first.onPut = () => ({ header: { clusterId: 2n ** 63n, memberId: 7n, revision: 5, raftTerm: 1 } })
  const result = await client.kv.put('a', '1')
  expect(parsed(result).header).toEqual({
    clusterId: '9223372036854775808',
    memberId: '7',
    revision: 5,
    raftTerm: 1,
  })
  expect(result.header).toEqual({ clusterId: 2n ** 63n, memberId: 7n, revision: 5, raftTerm: 1 })
  client.close()
})

test('withToJson() adds no visible properties', () => {
  const lease = withToJson({ id: 1n, keys: [Buffer.from('a')] })
  expect(parsed({ lease })).toEqual({ lease: { id: '1', keys: ['a'] } })
  expect(Object.keys(lease)).toEqual(['id', 'keys'])
})

test("an error includes its message and its cause's message", () => {
  const error = new ConclaveError('no-space', 'It is full.', { cause: new Error('disk') })
  expect(parsed(error)).toMatchObject({
    name: 'ConclaveError',
    code: 'no-space',
    message: 'It is full.',
    transient: false,
    cause: 'disk',
  })
  expect(parsed(new LostError('The lock a', 'expired'))).toMatchObject({ reason: 'expired' })
  expect(parsed(new CounterOverflowError('c', 1, 1))).toMatchObject({ code: 'overflow' })
})
