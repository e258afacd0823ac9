/** Tests the quoting of shell words with seeded random text. */

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { expect, test } from '@jest/globals'
import { testWithTools } from '../../test/support/skip.js'
import { findTool } from '../../test/support/tools/find-tool.js'
import { escapeForBash, splitShellLine } from './shell-words.js'

const CHARACTERS = [...' \'"\\$`!*?~#(){},;&|=:é😀']
const texts = Array.from({ length: 500 }, (_, seed) => {
  const bytes = createHash('sha256')
    .update(`${seed}`)
    .digest()
    .subarray(0, 1 + (seed % 12))
  return Array.from(bytes, (byte) => CHARACTERS[byte % CHARACTERS.length]).join('')
})

const QUOTES = ['', "'", '"']
const bash = findTool('bash', 'BASH_BIN')

const toLine = (quote: string) =>
  texts.map((text) => `${quote}${escapeForBash(text, quote)}${quote} `).join('')

test.each(QUOTES)('the parser reads text that is escaped for quote %j', (quote) => {
  expect(splitShellLine(`${toLine(quote)}${quote}a`, 'bash')).toEqual({
    words: texts,
    current: 'a',
    quote,
  })
})

testWithTools({ bash }, 'bash reads the escaped text', () => {
  for (const quote of QUOTES) {
    const printed = execFileSync(bash!, ['-c', `printf '%s\\n' ${toLine(quote)}`], {
      encoding: 'utf8',
    })
    expect(printed).toBe(`${texts.join('\n')}\n`)
  }
})
