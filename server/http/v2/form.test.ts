/** Parses random forms. */

import { expect, test } from '@jest/globals'
import { SeededRandom } from '../../../test/support/random.js'
import { V2Error } from '../../v2/v2-error.js'
import { parseForm } from './form.js'

test('a random form reads as in URLSearchParams, unless Go rejects it', () => {
  const random = new SeededRandom(1)
  const pieces = [...'aF09+&&==%;', '%26', '%3d', '%2B', '%00', '%e2%82%AC', '%0D%0A']
  for (let i = 0; i < 1_000; i++) {
    const text = Array.from({ length: random.int(12) }, () => random.pick(pieces)).join('')
    if (/[%;]/.test(text.replace(/%[\da-f]{2}/gi, ''))) {
      expect(() => parseForm(text)).toThrow(V2Error)
      continue
    }
    const fields = [...parseForm(text)].map(([name, value]) => [name, `${value}`])
    expect(Object.fromEntries(fields)).toEqual(
      Object.fromEntries([...new URLSearchParams(text)].reverse()),
    )
  }
})

test('a form with too many fields is rejected', () => {
  expect(() => parseForm('a&'.repeat(1_000))).toThrow(V2Error)
})
