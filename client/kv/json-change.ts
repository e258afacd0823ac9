/** Applies the difference between two JSON values to a third one. */

import { isDeepStrictEqual } from 'node:util'

/**
 * Changes `stored` wherever `after` differs from `before`, and returns the result. Undefined stands
 * for a missing value.
 *
 * @param before what a reader saw of `stored`.
 * @throws the error from `refuse` if the change removes an object of which the reader saw only a
 *   part, and adds another. Objects have no identity, so that may be one that has moved.
 */
export function applyJsonChange(
  stored: unknown,
  before: unknown,
  after: unknown,
  refuse: (reason: string) => Error,
): unknown {
  let [removesUnseen, addsObject] = [false, false]
  const replace = (stored: unknown, before: unknown, after: unknown) => {
    removesUnseen ||= before !== undefined && !isSeenWhole(stored, before)
    addsObject ||= typeof after === 'object' && after !== null
    return after
  }

  /** An element that the reader has kept stays as it is stored, wherever it is in the list. */
  const changeList = (stored: unknown[], before: unknown[], after: unknown[]) => {
    if (stored.length !== before.length) throw refuse('its schema changes the length of a list')
    const unused = new Map<string, number[]>()
    for (let i = before.length - 1; i >= 0; i--) {
      const text = JSON.stringify(before[i])
      if (unused.has(text)) unused.get(text)!.push(i)
      else unused.set(text, [i])
    }
    const list = after.map((element) => {
      const i = unused.get(JSON.stringify(element))?.pop()
      return i === undefined ? replace(undefined, undefined, element) : stored[i]
    })
    for (const i of [...unused.values()].flat()) replace(stored[i], before[i], undefined)
    return list
  }

  const change = (stored: unknown, before: unknown, after: unknown): unknown => {
    if (isDeepStrictEqual(before, after)) return stored
    if (Array.isArray(stored) && Array.isArray(before) && Array.isArray(after))
      return changeList(stored, before, after)
    if (!isRecord(stored) || !isRecord(after)) return replace(stored, before, after)
    const fields = new Map(Object.entries(stored))
    const seen = new Map(Object.entries(isRecord(before) ? before : {}))
    const wanted = new Map(Object.entries(after))
    for (const name of new Set([...wanted.keys(), ...seen.keys()])) {
      const field = change(fields.get(name), seen.get(name), wanted.get(name))
      if (field === undefined) fields.delete(name)
      else fields.set(name, field)
    }
    return Object.fromEntries(fields)
  }

  const changed = change(stored, before, after)
  if (removesUnseen && addsObject)
    throw refuse('its schema leaves out a part of an object that the change moves or replaces')
  return changed
}

/** Returns an integer of the JSON text `stored` that `written` has in a rounded form. */
export function findRoundedNumber(stored: string, written: string): string | undefined {
  if (!/\d{16}/.test(stored)) return undefined
  const numbers = new Set(listNumbers(written))
  return listNumbers(stored).find(
    (one) => /^-?\d{16,}$/.test(one) && !numbers.has(one) && numbers.has(String(Number(one))),
  )
}

function listNumbers(json: string): string[] {
  const withoutStrings = json.replace(/\\./g, '').replace(/"[^"]*"/g, '')
  return withoutStrings.match(/-?\d[\d.eE+-]*/g) ?? []
}

function isSeenWhole(stored: unknown, seen: unknown): boolean {
  if (typeof stored !== 'object' || stored === null) return seen !== undefined
  return Object.entries(stored).every(([name, field]) => isSeenWhole(field, Object(seen)[name]))
}

function isRecord(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
