/** Every public export has a doc comment. Functions and classes of the client have an example. */

import { resolve } from 'node:path'
import { describe, expect, test } from '@jest/globals'
import { ENTRY_POINTS, examplesIn, exportsOf } from '../support/docs/entry-points.js'

const ROOT = resolve('.')

describe.each(Object.entries(ENTRY_POINTS))('all exports of %s', (entryPoint, file) => {
  const all = exportsOf(ROOT, file)

  test('have a doc comment', () => {
    expect(all.length).toBeGreaterThan(0)
    const missing = all.filter(({ comment }) => comment === '')
    expect(missing.map(({ name, file: at }) => `${at}: ${name}`)).toEqual([])
  })

  if (entryPoint !== 'conclave' && entryPoint !== 'conclave/opentelemetry') return

  test('have an example if they are functions or classes', () => {
    const callable = all.filter(({ kind }) => kind === 'class' || kind === 'function')
    expect(callable.length).toBeGreaterThan(0)
    const missing = callable.filter(({ text }) => examplesIn(text).length === 0)
    expect(missing.map(({ name, file: at }) => `${at}: ${name}`)).toEqual([])
  })
})
