/** Splits lines of `txn` and `watch -i` into words the way etcdctl does. */

import { unquote } from '../../../server/config/go-values.js'
import { CliError, ExitCode } from '../cli-error.js'
import { decodeWord, encodeWord } from '../flags/word-bytes.js'

/** Only ASCII spaces separate words. */
const WORD = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'" \t\n\f\r][^ \t\n\f\r]*/gs

/**
 * Splits a line at spaces outside of quotes. Go's escapes work in `"…"`, not in `'…'`.
 * {@link encodeWord} returns the bytes of a word.
 *
 * @throws {CliError} if an escape is invalid.
 */
export function splitWords(line: string): string[] {
  return (line.match(WORD) ?? []).map((word) => {
    if (word.startsWith("'")) return word.slice(1, -1)
    if (!word.startsWith('"')) return word
    const bytes = unquote(word, encodeWord)
    if (bytes !== undefined) return decodeWord(bytes)
    throw new CliError(
      ExitCode.INVALID_INPUT,
      `invalid syntax: ${word} has an invalid escape. Write \\\\ for a backslash, or use single quotes.`,
    )
  })
}
