/** Applies the difference between two JSON values to a third one. */

import { isDeepStrictEqual } from 'node:util'

/**
 * Changes `stored` wherever `after` differs from `before`, and returns the result. Undefined stands
 * for a missing value.
 *
 * @param before what a reader saw of `stored`.
 * @throws the error from `refuse` if an element of a list was edited, and the reader saw only a part
 *   of it. Elements have no identity, so nothing says where the other part belongs.
 */
export function applyJsonChange(
  stored: unknown,
  before: unknown,
  after: unknown,
  refuse: (reason: string) => Error,
): unknown {
  if (isDeepStrictEqual(before, after)) return stored
  if (Array.isArray(stored) && Array.isArray(before) && Array.isArray(after))
    return applyListChange(stored, before, after, refuse)
  if (!isRecord(stored) || !isRecord(after)) return after
  const fields = new Map(Object.entries(stored))
  const seen = new Map(Object.entries(isRecord(before) ? before : {}))
  const wanted = new Map(Object.entries(after))
  for (const name of new Set([...wanted.keys(), ...seen.keys()])) {
    const field = applyJsonChange(fields.get(name), seen.get(name), wanted.get(name), refuse)
    if (field === undefined) fields.delete(name)
    else fields.set(name, field)
  }
  return Object.fromEntries(fields)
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

/** An element that the reader has kept stays as it is stored, wherever it has moved. */
function applyListChange(
  stored: unknown[],
  before: unknown[],
  after: unknown[],
  refuse: (reason: string) => Error,
): unknown[] {
  if (stored.length !== before.length) throw refuse('its schema changes the length of a list')
  const unused = new Map<string, number[]>()
  for (let i = before.length - 1; i >= 0; i--) {
    const text = JSON.stringify(before[i])
    if (unused.has(text)) unused.get(text)!.push(i)
    else unused.set(text, [i])
  }
  const sources = after.map((element) => unused.get(JSON.stringify(element))?.pop())
  const gone = [...unused.values()].flat()
  if (sources.includes(undefined) && gone.some((i) => !isSeenWhole(stored[i], before[i])))
    throw refuse('its schema leaves out a part of a changed element of a list')
  return sources.map((source, i) => (source === undefined ? after[i] : stored[source]))
}

function isSeenWhole(stored: unknown, seen: unknown): boolean {
  if (typeof stored !== 'object' || stored === null) return seen !== undefined
  return Object.entries(stored).every(([name, field]) => isSeenWhole(field, Object(seen)[name]))
}

function isRecord(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
