/** Tests that a long list of key-value pairs encodes like a plain one. */

import { expect, test } from '@jest/globals'
import { encodeBytes } from '../../../client/wire/codec.js'
import { DeleteRangeResponse } from '../../../client/wire/generated/rpc.js'
import { KvList } from './kv-list.js'

test('keeps all fields of all pairs, in order', () => {
  const plain = Array.from({ length: 4_500 }, (_, i) => ({
    key: Buffer.from(`key${i}`),
    value: Buffer.from(`value${i}`),
    createRevision: i + 1,
    modRevision: i + 2,
    version: i + 3,
    lease: BigInt(i),
  }))
  const list = new KvList(4096)
  for (const kv of plain) list.add(kv)
  const encode = (prevKvs: KvList['kvs']) => encodeBytes(DeleteRangeResponse, { prevKvs })
  expect(Buffer.compare(encode(list.kvs), encode(plain))).toBe(0)
})
