/** Cached header blocks lose their meaning when any block changes the HPACK table. */

import { expect, test } from '@jest/globals'
import { RequestHeaderReader } from './request-headers.js'

/** A block that adds a token to the table. */
const addToken = (token: string) =>
  Buffer.from([0x40, 5, ...Buffer.from('token'), token.length, ...Buffer.from(token)])
/** A block that refers to the newest entry of the table. */
const NEWEST_ENTRY = Buffer.from([0x80 | 62])

test.each(['headers', 'trailers'])('a repeated block sees an entry that %s have added', (kind) => {
  const reader = new RequestHeaderReader(new Map())
  const readToken = (block: Buffer) => reader.read(block, 0, block.length).metadata['token']
  readToken(addToken('first'))
  expect(readToken(NEWEST_ENTRY)).toBe('first')

  if (kind === 'headers') readToken(addToken('second'))
  else reader.readTrailers(addToken('second'))

  expect(readToken(NEWEST_ENTRY)).toBe('second')
})
