/** Tests the diff of two values. */

import { expect, test } from '@jest/globals'
import { diffLines } from './line-diff.js'

const show = (before: string, after: string) =>
  diffLines(before, after).map(({ kind, text }) => `${kind} ${text}`)

test('finds several changes, and leaves out lines that are far from them', () => {
  expect(show([...'abcdefgh'].join('\n'), [...'Abcdefg'].join('\n'))).toEqual([
    ...['removed a', 'added A', 'same b', 'same c', 'gap …'],
    ...['same f', 'same g', 'removed h'],
  ])
})

test('bounds the result for large texts that have no line in common', () => {
  const lines = diffLines('a\n'.repeat(60_000), 'b\n'.repeat(60_000))
  expect(lines).toHaveLength(101)
  expect(lines.at(-1)?.text).toContain('not shown')
})
