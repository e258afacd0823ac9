/** Every relative link and anchor in the documentation resolves, and the index reaches every page. */

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'
import { expect, test } from '@jest/globals'

const pagesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md'))
    .map((path) => join(folder, path.replaceAll('\\', '/')))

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

test('every page is in docs/README.md, or in the index of a folder that is', () => {
  const listed = linksOf('docs/README.md').flatMap(({ path }) =>
    path.endsWith('/README.md') ? [path, ...linksOf(path).map((link) => link.path)] : [path],
  )
  expect(MANUAL.filter((page) => page !== 'docs/README.md' && !listed.includes(page))).toEqual([])
})
