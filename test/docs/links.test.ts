/** Every relative link and anchor in the documentation resolves, and the index reaches every page. */

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'
import { expect, test } from '@jest/globals'
import { pagesIn } from '../support/docs/pages.js'

const SOURCE_FOLDERS = [
  'cli',
  'client',
  'dashboard',
  'deploy',
  'doctor',
  'recipes',
  'server',
  'testing',
]
const MANUAL = ['CONTRIBUTING.md', 'SECURITY.md', ...pagesIn('docs')]

const readProse = (page: string): string =>
  readFileSync(page, 'utf8').replace(/^ *```.*?^ *```$/gms, '')

/** Returns the relative links of a page, with their paths from the root of the repository. */
function linksOf(page: string): { readonly path: string; readonly anchor?: string }[] {
  return [...readProse(page).matchAll(/\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]+))?\)/g)].map(
    ([, path, anchor]) => ({ path: path ? join(dirname(page), path) : page, anchor }),
  )
}

/** Returns the anchors that GitHub gives the headings of a page. */
function anchorsOf(page: string): string[] {
  return [...readProse(page).matchAll(/^#+ (.+)$/gm)].map(([, title]) =>
    title!
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  )
}

test('every link leads to a file, and every anchor to a heading', () => {
  const broken = ['README.md', 'CHANGELOG.md', ...MANUAL, ...pagesIn('examples')].flatMap((page) =>
    linksOf(page)
      .filter(
        ({ path, anchor }) => !existsSync(path) || (anchor && !anchorsOf(path).includes(anchor)),
      )
      .map(({ path, anchor = '' }) => `${page}: ${path}#${anchor}`),
  )
  expect(broken).toEqual([])
})

/** Returns the pages that an index lists, directly or through the indexes of its subfolders. */
function listedIn(index: string): string[] {
  return linksOf(index).flatMap(({ path }) =>
    path.endsWith('/README.md') && join(path, '../..') === dirname(index)
      ? [path, ...listedIn(path)]
      : [path],
  )
}

test('the indexes lead to every page', () => {
  const listed = ['docs/README.md', ...listedIn('docs/README.md')]
  expect(MANUAL.filter((page) => !listed.includes(page))).toEqual([])
})

test('every page that a message, comment or settings file names exists', () => {
  const files = SOURCE_FOLDERS.flatMap((folder) =>
    readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile()),
  )
  const named = files.flatMap(
    ({ parentPath, name }) =>
      readFileSync(join(parentPath, name), 'utf8').match(/\bdocs\/[\w/-]+\.md/g) ?? [],
  )
  expect(named).not.toEqual([])
  expect(named.filter((page) => !existsSync(page))).toEqual([])
})
