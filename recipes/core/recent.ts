/** A map that keeps only what was used last. */

/** Returns an object from a map in which the least recently used one comes first. */
export function getRecent<T extends object>(
  recent: Map<string, object>,
  sizeMax: number,
  id: string,
  create: () => T,
): T {
  const object = (recent.get(id) as T | undefined) ?? create()
  recent.delete(id)
  recent.set(id, object)
  if (recent.size > sizeMax) recent.delete(recent.keys().next().value!)
  return object
}
