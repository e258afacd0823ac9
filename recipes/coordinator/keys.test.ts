/** Different names never share or nest keys. */

import { expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { encodeName } from './keys.js'

const unit = fc.constantFrom('a', '/', ',', '%', '@', '2', 'F', 'C', '\ud800', '\udc00', '\ufffd')
const name = fc.array(fc.string({ unit, minLength: 1, maxLength: 3 }), {
  minLength: 1,
  maxLength: 2,
})

test('different names are stored as different segments that cron accepts', async () => {
  const names = new Map<string, string>()
  for (const parts of await fc.sample(name, { numRuns: 5_000 })) {
    const segment = Buffer.from(encodeName(parts)).toString()
    const text = JSON.stringify(parts)
    if (/[/@]/.test(segment)) throw new Error(`${text} has the segment ${segment}`)
    if ((names.get(segment) ?? text) !== text) throw new Error(`${text} is ${names.get(segment)}`)
    names.set(segment, text)
  }
  expect(names.size).toBeGreaterThan(2_000)
})

test('a string is a name with one part, and a number is its digits', () => {
  expect([encodeName('a'), encodeName(['a']), encodeName(['a', 7, 8n])]).toEqual([
    'a',
    'a',
    'a,7,8',
  ])
})

test.each([[''], [[]], [['order', undefined]], [['order', Number.NaN]], [[{}]], [undefined]])(
  'refuses %j',
  (wrong) => expect(() => encodeName(wrong as never)).toThrow(/A name/),
)
