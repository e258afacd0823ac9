/** A search finds recipes between large folders of other keys, and reads few of those. */

import { createHash } from 'node:crypto'
import { expect, test } from '@jest/globals'
import type { Span } from './key-spans.js'
import type { Reader } from './reader.js'
import { searchPaths } from './search.js'

const times = (count: number, toKey: (i: number) => string) =>
  Array.from({ length: count }, (_, i) => toKey(i))
const hash = (i: number) => createHash('md5').update(String(i)).digest('hex')

const RECIPES = ['app/cron', 'app/dispatch', 'app/mails', 'zone']

test.each<[string, () => string[]]>([
  ['numbers', () => times(100_000, (i) => `app/data/${2 * i}`)],
  ['a folder for each user', () => times(100_000, (i) => `app/accounts/${i}/name`)],
  ['hashes without a folder', () => times(20_000, hash).filter((key) => key[0] !== 'a')],
  [
    'several folders',
    () =>
      ['a', 'b', 'cache', 'config', 'data', 'e'].flatMap((name, n) =>
        times(n === 3 ? 100 : 10_000, (i) => `app/${name}/${i}`),
      ),
  ],
])('with %s', async (_, createKeys) => {
  const keys = [...createKeys(), ...RECIPES.map((path) => `${path}/recipe`)].sort()
  let pages = 0
  const scan = async ([from]: Span, limit: number) => {
    pages++
    const start = keys.findIndex((key) => key >= from)
    return start < 0 ? [] : keys.slice(start, start + limit).map((key) => ({ key, keyString: key }))
  }
  const reader = {
    client: { clock: { now: () => 0 } },
    prefix: 'conclave',
    isPartial: false,
    scanKeys: scan,
  } as unknown as Reader
  const found: string[] = []
  const search = searchPaths(reader, undefined, (kv) => /^(.*)\/recipe$/.exec(kv.keyString)?.[1])
  for await (const path of search) found.push(path)
  expect([found, reader.isPartial]).toEqual([RECIPES, false])
  expect(pages).toBeLessThan(70)
})
