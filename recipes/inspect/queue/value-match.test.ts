/** Which texts a search finds in a value. */

import { expect, test } from '@jest/globals'
import { createValueMatcher } from './value-match.js'

test.each([
  ['JÖRG', '"jörg"'],
  ['jörg', '"Jo\u0308rg"'],
  ['jörg 😀', '"J\\u00F6rg \\ud83d\\ude00"'],
  ['J\\u00f6rg', '"Jörg"'],
  ['strasse', '"Straße"'],
  ['ΟΔΟΣ', '"οδοσήμανση"'],
  ['istanbul', '"İstanbul"'],
  ['東京', '"東京都"'],
  ['say "hi"', JSON.stringify('say "hi"')],
  ['C:\\new', JSON.stringify('C:\\new')],
  ['new', 'C:\\new'],
  ['a/b', '"a\\/b"'],
  ['"to":"ada', '{"to":"ada"}'],
])('finds %s in %s', (text, value) => expect(createValueMatcher(text)(value)).toBeDefined())

test.each([
  ['a.c', 'abc'],
  ['jorg', 'jörg'],
  ['ö', JSON.stringify('\\u00f6')],
])('does not find %s in %s', (text, value) =>
  expect(createValueMatcher(text)(value)).toBeUndefined(),
)

test('returns the part around the match', () => {
  const value = `${'ß'.repeat(5_000)}Ada${'x'.repeat(5_000)}`
  expect(createValueMatcher('ada')(value)).toMatch(/^…ß{40}Adax{40}…$/)
})
