/** Parses the values of server flags the way Go's flag package does. */

import {
  parseBool,
  parseDurationMs,
  parseInteger,
  quoteForMessage,
  toSafeInteger,
} from '../../../server/config/go-values.js'
import type { FlagKind } from '../../../server/config/option-kinds.js'
import { parseMemberUrl, withoutPasswords } from '../../../server/config/urls.js'

/**
 * A parsed value: a number for `int`, `uint` and `duration` (in milliseconds), a list for `list`
 * and `urls`.
 */
export type FlagValue = string | boolean | number | readonly string[]

/** A value is invalid. The message is written to follow the flag's name: `must be …, not …`. */
export class FlagValueError extends Error {}

const ACCEPTED = {
  bool: 'true or false',
  int: 'a whole number',
  uint: 'a whole number',
  duration: 'a duration such as 10m or 1h30m',
} as const

/** Parses a value. @throws {FlagValueError} */
export function parseFlagValue(kind: FlagKind, text: string): FlagValue {
  if (typeof kind !== 'string') {
    if (kind.includes(text)) return text
    throw new FlagValueError(
      `must be one of ${kind.filter((each) => each !== '').join(', ')}, not ${quoteForMessage(text)}`,
    )
  }
  switch (kind) {
    case 'text':
      return text
    case 'list':
      return splitList(text)
    case 'urls':
      return parseUrls(text)
    default:
      return parseScalar(kind, text)
  }
}

function parseScalar(kind: keyof typeof ACCEPTED, text: string): boolean | number {
  try {
    if (kind === 'bool') return parseBool(text)
    if (kind === 'duration') return parseDurationMs(text)
    return toSafeInteger(parseInteger(text, kind === 'int'))
  } catch {
    const bound = kind === 'uint' && text.startsWith('-') ? ' of 0 or more' : ''
    throw new FlagValueError(`must be ${ACCEPTED[kind]}${bound}, not ${quoteForMessage(text)}`)
  }
}

/** Sorts the URLs and removes duplicates, like etcd. */
function parseUrls(text: string): readonly string[] {
  const urls = splitList(text)
  for (const url of urls) {
    try {
      parseMemberUrl(url)
    } catch (error) {
      const { message } = error as Error
      throw new FlagValueError(`must be a comma-separated list of URLs: ${message}`)
    }
  }
  return [...new Set(urls)].sort()
}

function splitList(text: string): readonly string[] {
  return text === ''
    ? []
    : withoutPasswords(text)
        .split(',')
        .map((item) => item.trim())
}
