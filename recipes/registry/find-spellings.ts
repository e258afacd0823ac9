/**
 * Finds the registered services whose names differ from a given one only in case.
 *
 * The search reads the first key at or after the lowest spelling, skips to the lowest spelling that
 * can follow that key, and so on. It usually takes one to three reads, however many services exist.
 */

import type { Registry } from './registry.js'

/** The characters that may stand at each position, each list in the order of keys. */
type Pattern = readonly (readonly string[])[]

/** Longest name that is searched for, which is that of DNS. */
const NAME_CHARS_MAX = 253

/**
 * Returns up to two names of services that have keys and equal `name` when case is ignored.
 *
 * @throws {ConclaveError} `permission-denied`: the user may not read all services;
 *   `deadline-exceeded`, and other errors of a read.
 */
export async function findSpellings(
  { client, prefix }: Registry,
  name: string,
  timeoutMs: number,
): Promise<string[]> {
  if (name.length > NAME_CHARS_MAX) return []
  const pattern = Array.from(`${name}/`, listCases)
  const highest = pattern.map((cases) => cases.at(-1)).join('')
  const to = `${prefix}/${skipService(highest)}`
  const found: string[] = []
  let spelling = findNextSpelling(pattern, '')
  while (spelling !== undefined && found.length < 2) {
    const range = { from: `${prefix}/${spelling}`, to }
    const { kvs } = await client.kv.getAll(range, { limit: 1, keysOnly: true, timeoutMs })
    const key = kvs[0]?.keyString.slice(prefix.length + 1)
    if (key === undefined) break
    const previous = spelling
    spelling = findNextSpelling(pattern, key)
    if (spelling !== undefined && key.startsWith(spelling)) {
      found.push(spelling.slice(0, -1))
      spelling = findNextSpelling(pattern, skipService(spelling))
    }
    // A key that is not UTF-8 sorts differently once it is decoded.
    if (spelling !== undefined && !isBefore(previous, spelling)) break
  }
  return found
}

function listCases(character: string): string[] {
  const cases = new Set([character, character.toLowerCase(), character.toUpperCase()])
  const single = [...cases].filter((one) => [...one].length === 1)
  return single.sort((a, b) => (isBefore(a, b) ? -1 : 1))
}

/** Returns the lowest spelling that `key` starts with or comes before; undefined if none does. */
function findNextSpelling([cases, ...rest]: Pattern, key: string): string | undefined {
  if (cases === undefined) return ''
  for (const character of cases) {
    if (isBefore(key, character)) return character + rest.map(([lowest]) => lowest).join('')
    if (!key.startsWith(character)) continue
    const tail = findNextSpelling(rest, key.slice(character.length))
    if (tail !== undefined) return character + tail
  }
  return undefined
}

/** Returns the first key after all that start with `<service>/`. */
function skipService(spelling: string): string {
  return `${spelling.slice(0, -1)}0`
}

function isBefore(a: string, b: string): boolean {
  return Buffer.compare(Buffer.from(a), Buffer.from(b)) < 0
}
