/** The tests that SECURITY.md names exist. */

import { readFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'

const NAMED_TEST = /"([^"]+)" \(`([^`]+\.test\.ts)`\)/g
const page = readFileSync('SECURITY.md', 'utf8')

test('every test that SECURITY.md names is in its file', () => {
  const missing = [...page.matchAll(NAMED_TEST)].filter(
    ([, title, path]) => !readFileSync(path!, 'utf8').includes(title!),
  )
  expect(missing.map(([named]) => named)).toEqual([])
})

test('every advisory names a test, or says that it is not prevented', () => {
  const [table] = page.slice(page.indexOf('| Advisory |')).split('\n\n')
  const rows = table!.trim().split('\n').slice(2)
  expect(rows).not.toEqual([])
  expect(rows.filter((row) => !row.match(NAMED_TEST) && !row.includes('Not prevented'))).toEqual([])
})
