/** Spans of keys. A position is a string with one character for each byte, so `<` orders keys. */

import type { Client, Keyspace, Range, RequestOptions } from '../../client/index.js'
import { hasCode } from '../core/errors.js'

/** The keys from the first position up to, but not including, the second. */
export type Span = readonly [from: string, to: string]

/** Sorts after every key. */
const END = '\u0100'

export const ALL_KEYS: Span = ['\0', END]

/** Returns the position of a key. */
export function toPosition(key: string | Uint8Array): string {
  return Buffer.from(key).toString('latin1')
}

/** Returns the first position after all that start with `position`. */
export function skipPrefix(position: string): string {
  let last = position.length - 1
  while (position[last] === '\xff') last--
  if (last < 0) return END
  return position.slice(0, last) + String.fromCharCode(position.charCodeAt(last) + 1)
}

/** Returns the keys with a prefix; with `after`, only those behind `prefix + after`. */
export function toSpan(prefix: string, after?: string): Span {
  const start = toPosition(prefix)
  return [after === undefined ? start : `${toPosition(prefix + after)}\0`, skipPrefix(start)]
}

/** Converts a span that is not empty. */
export function toKeyRange([from, to]: Span): Range {
  const first = Buffer.from(from, 'latin1')
  return to === END ? { fromKey: first } : { from: first, to: Buffer.from(to, 'latin1') }
}

/**
 * Returns the spans that the client's user may read, in order and without overlaps. Returns none if
 * the client does not know its user, as with a token or a certificate.
 */
export async function listReadableSpans(client: Keyspace, request: RequestOptions) {
  const { auth, username } = client as Partial<Client>
  if (auth === undefined || username === undefined) return []
  try {
    return await listGrantedSpans(
      auth,
      (await auth.users.get(username, request)).roles,
      'read',
      request,
    )
  } catch (error) {
    if (!hasCode(error, 'permission-denied')) throw error
    return []
  }
}

/** Returns the spans that the roles may read or write, in order and without overlaps. */
export async function listGrantedSpans(
  auth: Client['auth'],
  roles: readonly string[],
  wanted: 'read' | 'write',
  request: RequestOptions,
): Promise<Span[]> {
  const spans: Span[] = []
  for (const role of roles)
    for (const { access, key, rangeEnd } of (await auth.roles.get(role, request)).permissions) {
      const [from, to] = [toPosition(key), toPosition(rangeEnd)]
      if (access.includes(wanted)) spans.push([from, to === '\0' ? END : to || `${from}\0`])
    }
  let end = ''
  return spans
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([from, to]): Span[] => {
      if (to <= end) return []
      const start = from < end ? end : from
      end = to
      return [[start, to]]
    })
}
