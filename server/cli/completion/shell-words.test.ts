/** Tests the quoting of shell words with seeded random text. */

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { expect, test } from '@jest/globals'
import { escapeForBash, splitShellLine } from './shell-words.js'

const CHARACTERS = [...' \'"\\$`!*?~#(){},;&|=:é😀']
const texts = Array.from({ length: 500 }, (_, seed) => {
  const bytes = createHash('sha256')
    .update(`${seed}`)
    .digest()
    .subarray(0, 1 + (seed % 12))
  return Array.from(bytes, (byte) => CHARACTERS[byte % CHARACTERS.length]).join('')
})

test.each(['', "'", '"'])('bash and the parser read text that is escaped for quote %j', (quote) => {
  const line = texts.map((text) => `${quote}${escapeForBash(text, quote)}${quote} `).join('')
  expect(splitShellLine(`${line}${quote}a`, 'bash')).toEqual({ words: texts, current: 'a', quote })
  const printed = execFileSync('bash', ['-c', `printf '%s\\n' ${line}`], { encoding: 'utf8' })
  expect(printed).toBe(`${texts.join('\n')}\n`)
})
