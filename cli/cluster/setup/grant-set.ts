/** Sets of permissions, and the differences between them. */

import type { Permission } from '../../../client/index.js'
import { toRange } from '../../../client/kv/range.js'
import type { Grant } from './permissions.js'

const VERBS = { read: 'read', write: 'write', readwrite: 'read and write' } as const

const toText = (bytes: Uint8Array) => Buffer.from(bytes).toString()
const areEqual = (a: Uint8Array, b: Uint8Array) => Buffer.compare(a, b) === 0

/** Returns a grant as a role stores it. */
export function toPermission({ access, keys }: Grant): Permission {
  return { access, ...toRange(keys) }
}

/** Whether two permissions are for the same keys. A role can have only one of them. */
export function hasSameKeys(a: Permission, b: Permission): boolean {
  return areEqual(a.key, b.key) && areEqual(a.rangeEnd, b.rangeEnd)
}

/** Whether a list has a permission, with the same access. */
export function includes(list: readonly Permission[], wanted: Permission): boolean {
  return list.some((one) => one.access === wanted.access && hasSameKeys(one, wanted))
}

/** Returns the permissions of `list` that `others` does not have, each once. */
export function subtract(list: readonly Permission[], others: readonly Permission[]): Permission[] {
  const rest: Permission[] = []
  for (const one of list) if (!includes(others, one) && !includes(rest, one)) rest.push(one)
  return rest
}

/** Returns one permission for each range of keys, which allows all that the list does. */
export function merge(list: readonly Permission[]): Permission[] {
  const merged = list.map((one): Permission => {
    const isMixed = list.some((other) => hasSameKeys(one, other) && other.access !== one.access)
    return isMixed ? { ...one, access: 'readwrite' } : one
  })
  return subtract(merged, [])
}

/** Returns a permission of the list that allows reading all keys of `inner`. */
export function findReader(list: readonly Permission[], inner: Permission): Permission | undefined {
  const toEnd = ({ key, rangeEnd }: Permission) =>
    rangeEnd.length === 0 ? Buffer.concat([key, Buffer.of(0)]) : rangeEnd
  const isOpen = ({ rangeEnd }: Permission) => areEqual(rangeEnd, Buffer.of(0))
  return list.find(
    (one) =>
      one.access !== 'write' &&
      Buffer.compare(one.key, inner.key) <= 0 &&
      (isOpen(one) || (!isOpen(inner) && Buffer.compare(toEnd(inner), toEnd(one)) <= 0)),
  )
}

/** Returns a text such as `read prices/*`. */
export function describePermission({ access, key, rangeEnd }: Permission): string {
  if (rangeEnd.length === 0) return `${VERBS[access]} ${toText(key)}`
  const isPrefix = areEqual(toRange({ prefix: key }).rangeEnd, rangeEnd)
  const keys = isPrefix
    ? `${toText(key)}*`
    : `the keys from ${JSON.stringify(toText(key))} to ${JSON.stringify(toText(rangeEnd))}`
  return `${VERBS[access]} ${keys}`
}

/** Returns a line for each permission that was added or removed. */
export function describeChanges(
  before: readonly Permission[],
  after: readonly Permission[],
): string[] {
  return [
    ...subtract(before, after).map((one) => `  - ${describePermission(one)}`),
    ...subtract(after, before).map((one) => `  + ${describePermission(one)}`),
  ]
}
