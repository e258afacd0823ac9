/** A queue recognizes its own keys, whatever characters its name and ids have. */

import { expect, test } from '@jest/globals'
import { KeyValue } from '../../client/index.js'
import { KeyValue as WireKeyValue } from '../../client/wire/generated/kv.js'
import { QueueKeys } from './keys.js'

const ENCODERS = [
  (text: string) => Buffer.from(text),
  (text: string) => new TextEncoder().encode(text),
]

test.each(['q', 'büro/📬', 'a/live/item'])('parses the live keys of the queue %s', (name) => {
  const keys = new QueueKeys(name)
  for (const encode of ENCODERS) {
    const parse = (key: string) =>
      keys.parse(new KeyValue(WireKeyValue.create({ key: encode(key) })))
    for (const id of ['1', 'größe-📦', '\ufeffid', 'item']) {
      expect(parse(keys.item(id))).toEqual({ kind: 'item', id })
      expect(parse(keys.claim(id))).toEqual({ kind: 'claim', id })
    }
    expect(parse(keys.consumer(255n))).toEqual({ kind: 'consumer', id: 'ff' })
    for (const rest of ['', 'paused', 'item', 'item/', 'items/1', 'ite/1', 'item/1/2', '/item/1'])
      expect(parse(keys.live.prefix + rest)).toBeUndefined()
  }
})
