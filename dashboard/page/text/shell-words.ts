/** Formats commands for a POSIX shell. */

/** Joins words into a command line that passes each of them unchanged. */
export function formatCommand(words: readonly string[]): string {
  return words.map(quote).join(' ')
}

function quote(word: string): string {
  if (/^[\w./,:@%+-][\w./,:@%+=-]*$/.test(word)) return word
  if (!/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/u.test(word))
    return `'${word.replaceAll("'", "'\\''")}'`
  // A pasted control character would act on the terminal, even between quotes.
  const toEscapes = (char: string) =>
    Array.from(
      new TextEncoder().encode(char),
      (byte) => `\\x${byte.toString(16).padStart(2, '0')}`,
    ).join('')
  return `$'${word.replace(/[^\w ./,:@-]/gu, toEscapes)}'`
}
