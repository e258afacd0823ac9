/** Every name that programs and scripts could use in a released version still exists. */

import { readFile } from 'node:fs/promises'
import { expect, test } from '@jest/globals'
import { type PublicApi, readPublicApi } from './api.js'

test('every released export, method and flag still exists', async () => {
  const released = JSON.parse(await readFile('test/released/api.json', 'utf8')) as PublicApi
  const current = await readPublicApi()
  const missing: string[] = []
  for (const part of ['exports', 'members', 'flags'] as const)
    for (const [owner, names] of Object.entries(released[part]))
      for (const name of names)
        if (!current[part][owner]?.includes(name)) missing.push(`${part}: ${owner} ${name}`)
  expect(missing).toEqual([])
}, 120_000)
