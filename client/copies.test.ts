/** Loads the client and the recipes twice. `test/packaging` mixes the real packages. */

import { expect, jest, test } from '@jest/globals'

async function loadCopy() {
  jest.resetModules()
  return { ...(await import('./index.js')), ...(await import('../recipes/index.js')) }
}

const [one, other] = [await loadCopy(), await loadCopy()]

test('every exported error class matches its own kind from another copy, and no other kind', () => {
  const classes = (copy: object) =>
    Object.entries(copy).filter(([, value]) => value.prototype instanceof Error)
  expect(one.ConclaveError).not.toBe(other.ConclaveError)
  for (const [name, type] of classes(one)) {
    const error: unknown = Object.create(type.prototype)
    const matches = classes(other).filter(([, candidate]) => error instanceof candidate)
    expect(new Set(matches.map(([match]) => match))).toEqual(new Set([name, 'ConclaveError']))
  }
})

test("a program's subclass matches only its own instances", () => {
  class Poison extends one.UnrecoverableError {}
  expect(new Poison()).toBeInstanceOf(Poison)
  expect(new Poison()).toBeInstanceOf(other.UnrecoverableError)
  expect(new one.UnrecoverableError()).not.toBeInstanceOf(Poison)
})
