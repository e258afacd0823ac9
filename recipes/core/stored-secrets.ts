/** Notes in a stored record by which rule its secrets are hidden, and hides those of other records. */

import { hidePasswords } from '../../client/internal.js'

type Fields = Record<string, unknown>

/** The value of the field `hidden`. Change it when `hidePasswords` hides more. 0.7 stored a number. */
const RULE = 'v2'
/** The fields of stored records that can hold the text of a failure. */
const TEXT_FIELDS = ['error', 'failure', 'note', 'log']
/** Levels from such a field to its deepest text, as in `failure.causes[0].message`. */
const TEXT_DEPTH = 3

/**
 * Returns a record as it is stored. Its texts must come from `recordFailure`, `hidePasswords` or
 * {@link hideOldSecrets}.
 */
export function markHidden(record: object): object {
  return hasText(record) ? { ...record, hidden: RULE } : record
}

/** Undoes {@link markHidden} for a parsed value. Hides the secrets of a record that has no valid note. */
export function hideOldSecrets<T>(stored: T): T {
  if (!hasText(stored)) return stored
  const { hidden, ...record }: Fields = stored
  if (hidden !== RULE)
    for (const field of TEXT_FIELDS)
      if (field in record) record[field] = hideNested(record[field], TEXT_DEPTH)
  return record as T
}

function hasText(record: unknown): record is Fields {
  return TEXT_FIELDS.some((field) => (record as Fields | undefined)?.[field])
}

function hideNested(value: unknown, depth: number): unknown {
  if (typeof value === 'string') return hidePasswords(value)
  if (typeof value !== 'object' || value === null || depth === 0) return value
  const hide = (one: unknown) => hideNested(one, depth - 1)
  if (Array.isArray(value)) return value.map(hide)
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, hide(one)]))
}
