/** The page on the architecture names each folder of client, server and command, and no missing file. */

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'

const page = readFileSync('docs/internals/architecture.md', 'utf8')

test.each(['client', 'server', 'cli'])('has a row for each folder in %s', (layer) => {
  const cells = page.match(new RegExp(`^\\| \`${layer}/[^|]*`, 'gm'))!.join()
  const missing = readdirSync(layer, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .filter(({ name }) => !cells.includes(`${name}\``))
  expect(missing.map(({ name }) => name)).toEqual([])
})

test('names only files that exist', () => {
  const paths = [...page.matchAll(/`(\w+\/[\w/.-]+\.ts)`/g)].map(([, path]) => path!)
  expect(paths.filter((path) => !existsSync(path) && !existsSync(`server/${path}`))).toEqual([])
})
