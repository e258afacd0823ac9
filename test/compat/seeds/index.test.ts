/** The tests that the README in this folder names exist. */

import { readFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'

const read = (path: string) => readFileSync(`test/compat/seeds/${path}`, 'utf8')
const rows = read('README.md')
  .match(/^\| .*/gm)!
  .slice(2)

test.each(rows.map((row) => row.slice(2).split(' | ')))('%s has a test', (_, cell) => {
  const links = [...cell.matchAll(/\[(.+?)\]\((.+?\.test\.ts)\)/g)]
  expect(links).not.toEqual([])
  for (const [, title, path] of links) {
    const titles = read(path!).match(/(\btest\w*|\bdescribe\w*|\))\(\s*['"`].*/g)
    expect(titles).toContainEqual(expect.stringContaining(title!))
  }
})
