/** Removes characters that editors, Windows and env files leave around a value. */

/** Carriage returns, no-break and zero-width spaces, and byte order marks at both ends. */
const INVISIBLE_CHARACTERS = /^[\r\u00a0\u200b\u2060\ufeff]+|[\r\n\u00a0\u200b\u2060\ufeff]+$/g

const QUOTES: readonly string[] = ['""', "''", '“”', '„“', '‘’']

/** Removes invisible characters from both ends of a text. */
export function stripInvisibleCharacters(text: string): string {
  return text.replace(INVISIBLE_CHARACTERS, '')
}

/**
 * Removes the quotation marks around a value, which `docker run --env-file` passes to the process.
 */
export function stripQuotes(text: string): string {
  const isQuoted = text.length >= 2 && QUOTES.includes(text[0]! + text.at(-1)!)
  return isQuoted ? text.slice(1, -1) : text
}
