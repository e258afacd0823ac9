/** Tests the backend keys for ids and numbers. */

import { expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { idKey, numberKey } from './id-key.js'

const number = fc.oneof(fc.nat(), fc.maxSafeNat())

test('numbers and ids have the same keys, which sort in numeric order', async () => {
  await fc.assert(
    fc.property(number, number, (a, b) => {
      expect(numberKey(a)).toBe(idKey(BigInt(a)))
      expect(numberKey(a) < numberKey(b)).toBe(a < b)
    }),
  )
})
