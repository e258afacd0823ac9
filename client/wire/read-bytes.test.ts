/** Compares the views that the codecs create with those of protobufjs. */

import { expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { Reader, readBytes } from './codec.js'

function tryRead(source: Uint8Array, read: (reader: Reader) => Uint8Array) {
  const reader = Reader.create(source)
  try {
    const bytes = read(reader)
    return { bytes: [...bytes], isBuffer: Buffer.isBuffer(bytes), end: reader.pos }
  } catch (error) {
    return String(error)
  }
}

test('readBytes returns what protobufjs does, and never reads beyond the message', async () => {
  await fc.assert(
    fc.property(fc.nat(12), fc.uint8Array({ maxLength: 12 }), (length, rest) => {
      const memory = [9, 9, length, ...rest, 9, 9]
      for (const whole of [Buffer.from(memory), Uint8Array.from(memory)]) {
        const source = whole.subarray(2, -2)
        expect(tryRead(source, readBytes)).toEqual(tryRead(source, (reader) => reader.bytes()))
      }
    }),
  )
})
