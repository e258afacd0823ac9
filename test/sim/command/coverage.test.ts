/** Tests that the branches of a script are found, and whether V8's counts show them as taken. */

import { describe, expect, test } from '@jest/globals'
import { transformSync } from '@swc/core'
import { findBranches } from './branches.js'
import { isTaken } from './coverage.js'

const SOURCE = `// é is two bytes in UTF-8, but one unit in UTF-16.
export function f(a: number, b: number): number {
  if (a < 0) throw new Error('a is negative')
  if (a > 1) return b
  const c = a > 0 && b > 0 ? 1 : 2
  switch (c) {
    case 1:
    case 2:
      return c ?? 3
  }
  try {
    if (b) return 1
    else throw new RangeError('no b')
  } catch {
    return 4
  }
}
`

const { code, map } = transformSync(SOURCE, {
  jsc: { target: 'es2022', parser: { syntax: 'typescript' } },
  module: { type: 'es6' },
  sourceMaps: true,
})
const branches = findBranches(code, map!)

function at(text: string): { startOffset: number; endOffset: number } {
  const startOffset = code.indexOf(text)
  if (startOffset < 0) throw new Error(`The script does not contain ${text}`)
  return { startOffset, endOffset: startOffset + text.length }
}

describe('the branches of a script', () => {
  test('are listed by source line, with assertions marked', () => {
    expect(branches.map(({ kind, line, isAssertion }) => `${line} ${kind} ${isAssertion}`)).toEqual(
      [
        '3 if true',
        '3 else false',
        '4 if false',
        '4 else false',
        '5 ? false',
        '5 : false',
        '5 && false',
        '7 case false',
        '8 case false',
        '9 ?? false',
        '12 if false',
        '12 else false',
        '14 catch false',
      ].map((line) => line.replace('12 else', '13 else')),
    )
  })

  test('are taken if the innermost range around them has been executed', () => {
    const whole = { startOffset: 0, endOffset: code.length, count: 5 }
    const taken = (extra: { startOffset: number; endOffset: number; count: number }) =>
      new Set(
        branches.filter((branch) => isTaken(branch, [[whole, extra]])).map(({ kind }) => kind),
      )
    expect(taken({ ...at('&& b > 0'), count: 0 }).has('&&')).toBe(false)
    expect(taken({ ...at('&& b > 0'), count: 1 }).has('&&')).toBe(true)
  })

  test('include a missing else, which is taken if the if statement runs more often than its arm', () => {
    const other = branches.find(({ kind, line }) => kind === 'else' && line === 4)!
    const whole = { startOffset: 0, endOffset: code.length, count: 5 }
    const arm = at('return b')
    expect(isTaken(other, [[whole, { ...arm, count: 5 }]])).toBe(false)
    expect(isTaken(other, [[whole, { ...arm, count: 4 }]])).toBe(true)
    expect(
      isTaken(other, [
        [whole, { ...arm, count: 5 }],
        [whole, { ...arm, count: 2 }],
      ]),
    ).toBe(true)
  })

  test('are not taken if no process has loaded the script', () => {
    expect(branches.some((branch) => isTaken(branch, []))).toBe(false)
  })
})
