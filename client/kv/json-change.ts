/** Applies the difference between two JSON values to a third one. */

/**
 * Changes `stored` wherever `after` differs from `before`, and returns the result. Undefined stands
 * for a missing value.
 *
 * @param before what a reader saw of `stored`.
 * @param adopt converts each part that is taken from `after`.
 * @throws the error from `refuse` if the change removes an object of which the reader saw only a
 *   part, and adds one that may be its copy: at its index, in the same object, or with a value that
 *   told it apart.
 */
export function applyJsonChange(
  stored: unknown,
  before: unknown,
  after: unknown,
  refuse: (reason: string) => Error,
  adopt = (part: unknown) => part,
): unknown {
  const refuseCopy = () =>
    refuse('its schema leaves out a part of an object that the change moves or replaces')
  const [removedFields, addedFields] = [new Set<string>(), new Set<string>()]
  const replace = (stored: unknown, before: unknown, after: unknown, common?: Set<string>) => {
    const own = isSeenWhole(stored, before)
      ? []
      : listFields(before).filter((one) => !common?.has(one))
    // Unrelated objects often have equal flags.
    const telling = own.filter((field) => !/:(true|false|null)$/.test(field))
    for (const field of telling.length > 0 ? telling : own) removedFields.add(field)
    for (const field of listFields(after)) addedFields.add(field)
  }

  /** An element that the reader has kept stays as it is stored, wherever it is in the list. */
  const changeList = (stored: unknown[], before: unknown[], after: unknown[]) => {
    if (stored.length !== before.length) throw refuse('its schema changes the length of a list')
    const unused = Map.groupBy([...before.keys()].reverse(), (i) => JSON.stringify(before[i]))
    const origins = after.map((element) => unused.get(JSON.stringify(element))?.pop())
    const removed = new Set([...unused.values()].flat())
    const common = new Set(listFields(before.filter((_, i) => !removed.has(i))))
    for (const i of removed) replace(stored[i], before[i], undefined, common)
    return after.map((element, i) => {
      if (origins[i] !== undefined) return stored[origins[i]]
      replace(undefined, undefined, element)
      if (!removed.has(i) || !isContainer(element)) return adopt(element)
      if (!isSeenWhole(stored[i], before[i])) throw refuseCopy()
      return change(stored[i], before[i], element)
    })
  }

  const change = (stored: unknown, before: unknown, after: unknown): unknown => {
    if (JSON.stringify(before) === JSON.stringify(after)) return stored
    if (Array.isArray(stored) && Array.isArray(before) && Array.isArray(after))
      return changeList(stored, before, after)
    if (!isRecord(stored) || !isRecord(after)) {
      replace(stored, before, after)
      return adopt(after)
    }
    const [fields, seen, wanted] = [toMap(stored), toMap(before), toMap(after)]
    const names = [...new Set([...wanted.keys(), ...fields.keys()])]
    const isOnlyIn = (one: typeof seen, other: typeof seen) => (name: string) =>
      isContainer(one.get(name)) && !isContainer(other.get(name))
    const isPartlySeen = (name: string) => !isSeenWhole(fields.get(name), seen.get(name))
    if (
      names.filter(isOnlyIn(seen, wanted)).some(isPartlySeen) &&
      names.some(isOnlyIn(wanted, seen))
    )
      throw refuseCopy()
    return Object.fromEntries(
      names.map((name) => [name, change(fields.get(name), seen.get(name), wanted.get(name))]),
    )
  }

  const changed = change(stored, before, after)
  if (!removedFields.isDisjointFrom(addedFields)) throw refuseCopy()
  return changed
}

/** Returns the names and values of the scalar fields of all objects in a value. */
function listFields(value: unknown, name?: string): string[] {
  if (Array.isArray(value)) return value.flatMap((element) => listFields(element, name))
  if (isRecord(value)) return Object.entries(value).flatMap(([key, one]) => listFields(one, key))
  return name === undefined ? [] : [`${name}:${value}`]
}

function isSeenWhole(stored: unknown, seen: unknown): boolean {
  if (seen === undefined) return stored === undefined
  if (!isContainer(stored)) return true
  return Object.entries(stored).every(([name, field]) => isSeenWhole(field, getField(seen, name)))
}

/** Returns an own field of an object or an array. */
export function getField(value: unknown, name: string): unknown {
  return isContainer(value) && Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined
}

function toMap(value: unknown): Map<string, unknown> {
  return new Map(isRecord(value) ? Object.entries(value) : [])
}

function isRecord(value: unknown): value is object {
  return isContainer(value) && !Array.isArray(value)
}

/** Whether a JSON value is an object or an array. */
export function isContainer(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !JSON.isRawJSON(value)
}
