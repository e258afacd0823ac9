/** `npm run docs` writes a page for each export, with its doc comment and without internals. */

import { execFile } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { ENTRY_POINTS, exportsOf } from '../support/docs/entry-points.js'

const out = mkdtempSync(join(tmpdir(), 'conclave-api-'))
let pages: string[]

beforeAll(async () => {
  await promisify(execFile)('npm', ['run', 'docs', '--', '--out', out])
  pages = readdirSync(out, { recursive: true, encoding: 'utf8' })
}, 300_000)

afterAll(() => rmSync(out, { recursive: true }))

/** Returns the text of an export's page, without markup; empty if there is no such page. */
function readPage(entryPoint: string, name: string): string {
  const page = pages.find((path) => path.endsWith(`/${entryPoint.replace('/', '_')}.${name}.html`))
  return page === undefined ? '' : readFileSync(join(out, page), 'utf8').replace(/<[^>]*>/g, '')
}

/** Returns the plain words at the start of a doc comment, up to the first markup or line break. */
const firstWords = (comment: string): string => /\w[\w ,.-]*/.exec(comment)![0].trim()

test.each(Object.entries(ENTRY_POINTS))('describes each export of %s', (entryPoint, file) => {
  const missing = exportsOf('.', file).filter(({ name, comment }) => {
    if (/^\/\*\*\s+(\* )?@internal/.test(comment)) return false
    const words = firstWords(comment.replace('@deprecated', ''))
    // A name that two entry points export has one page.
    return ![entryPoint, 'conclave', 'conclave/recipes'].some((owner) =>
      readPage(owner, name).includes(words),
    )
  })
  expect(missing.map(({ name }) => name)).toEqual([])
})

test('shows signatures, defaults and deprecations', () => {
  expect(readPage('conclave', 'connect')).toMatch(/connect\(options\?: \w+\): Client/)
  const options = readPage('conclave/recipes', 'EjectionOptions')
  expect(options).toContain('Default: 300,000')
  expect(readPage('conclave/server', 'ServerOptions')).toMatch(
    /cors\?: readonly string\[\]\s*Origins from which/,
  )
  expect(options).toMatch(/Deprecated\s*Use backoffMinMs/)
})

test('leaves out internal members', () => {
  const session = readPage('conclave/recipes', 'Session')
  expect(session).toContain('orphan')
  expect(session).not.toContain('getLocalLock')
})
