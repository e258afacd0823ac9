/** The page on errors lists every error code. */

import { readFile } from 'node:fs/promises'
import { expect, test } from '@jest/globals'
import { ADVICE } from '../../client/error-codes.js'

test('docs/reference/errors.md lists every error code', async () => {
  const page = await readFile('docs/reference/errors.md', 'utf8')
  const missing = Object.keys(ADVICE).filter((code) => !page.includes(`\`${code}\``))
  expect(missing).toEqual([])
})
