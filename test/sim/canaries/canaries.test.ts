/**
 * Checks that every canary matches the code: the text that it replaces occurs exactly once, and the
 * result is a valid module. Needs compiled code that is up to date: run `npm run build` first.
 */

import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { SourceTextModule } from 'node:vm'
import { describe, expect, test } from '@jest/globals'
import { CANARIES, getCanary } from './canaries.js'
import type { Canary } from './canary.js'
import { applyPatches } from './patch.js'

const root = fileURLToPath(new URL('../../../', import.meta.url))

/** Returns the compiled text of a file. @throws if it is older than its source. */
function compiled(file: string): string {
  const path = join(root, 'dist', file)
  const source = join(root, file.replace(/\.js$/, '.ts'))
  if (!existsSync(path) || statSync(path).mtimeMs < statSync(source).mtimeMs)
    throw new Error(`${path} is missing or older than its source: run npm run build`)
  return readFileSync(path, 'utf8')
}

function filesOf({ patches }: Canary): string[] {
  return [...new Set(patches.map(({ file }) => file))]
}

describe('canaries', () => {
  test.each(CANARIES.map((canary) => [canary.name, canary] as const))(
    '%s matches the code',
    (_, canary) => {
      expect(canary.patches.length).toBeGreaterThan(0)
      for (const file of filesOf(canary)) {
        const before = compiled(file)
        const after = applyPatches(canary, file, before)
        expect(after).not.toBe(before)
        // Throws a SyntaxError for an invalid module.
        expect(new SourceTextModule(after, { identifier: file }).status).toBe('unlinked')
      }
    },
  )

  test('have unique names and descriptions', () => {
    const distinct = (values: readonly string[]) => new Set(values).size
    expect(distinct(CANARIES.map(({ name }) => name))).toBe(CANARIES.length)
    expect(distinct(CANARIES.map(({ description }) => description))).toBe(CANARIES.length)
    expect(CANARIES.filter(({ name }) => !/^[a-z]+(-[a-z]+)*$/.test(name))).toEqual([])
  })

  test('are found by exact name only', () => {
    expect(getCanary('vote-forgotten').name).toBe('vote-forgotten')
    expect(() => getCanary('vote')).toThrow('No canary is named vote')
  })
})

describe('patches', () => {
  const canary: Canary = {
    name: 'c',
    description: '',
    patches: [{ file: 'a.js', find: 'x', replace: '$&$1' }],
    seedsMax: 1,
  }

  test('replace text literally, and only in their own file', () => {
    expect(applyPatches(canary, 'a.js', '<x>')).toBe('<$&$1>')
    expect(applyPatches(canary, 'b.js', '<x>')).toBe('<x>')
  })

  test('fail if the text is missing or ambiguous', () => {
    expect(() => applyPatches(canary, 'a.js', 'y')).toThrow(
      'canary c: expected 1 match in a.js, found 0: x',
    )
    expect(() => applyPatches(canary, 'a.js', 'xx')).toThrow(
      'canary c: expected 1 match in a.js, found 2: x',
    )
  })
})
