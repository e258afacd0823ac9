/** Parses the key range in a command line. */

import { prefixEnd } from '../../../client/kv/range.js'
import { badArguments } from '../../core/cli-error.js'
import { encodeWord } from '../../core/flags/word-bytes.js'

/** Flags that turn a key into a range. */
export interface RangeFlags {
  readonly prefix?: boolean
  readonly fromKey?: boolean
}

/** The fields `key` and `range_end` of a request. */
export interface WireKeyRange {
  readonly key: Uint8Array
  readonly rangeEnd: Uint8Array
}

const ZERO = Uint8Array.of(0)

/**
 * Parses the range for `get` and `del`. An empty key with `--prefix` or `--from-key` selects all
 * keys.
 *
 * @throws {CliError} if both flags are set, or one of them together with a second argument.
 */
export function parseKeyRange(args: readonly string[], flags: RangeFlags): WireKeyRange {
  const { prefix = false, fromKey = false } = flags
  if (prefix && fromKey)
    throw badArguments('`--prefix` and `--from-key` cannot be set at the same time, choose one')
  const [first = '', end] = args
  if (end !== undefined && (prefix || fromKey))
    throw badArguments(
      'too many arguments, only accept one argument when `--prefix` or `--from-key` is set',
    )
  const key = encodeWord(first)
  if (!prefix && !fromKey) return { key, rangeEnd: encodeWord(end ?? '') }
  if (key.length === 0) return { key: ZERO, rangeEnd: ZERO }
  return { key, rangeEnd: fromKey ? ZERO : prefixEnd(key) }
}
