/** Reads and writes the quoting of shells. Expands nothing. */

/** An unfinished command line, without its quotes and escapes. */
export interface ShellLine {
  /** The finished words. */
  readonly words: readonly string[]
  /** The word at the cursor. Empty after a space. */
  readonly current: string
  /** The quote that is open at the cursor. Empty if there is none. */
  readonly quote: string
}

/** Splits the text before the cursor. Only fish has escapes between single quotes. */
export function splitShellLine(line: string, shell: string): ShellLine {
  const escapes: Record<string, RegExp> = {
    '': /\\(?:\n|(.)|$)/sy,
    '"': shell === 'zsh' ? /\\(?:\n|([$`"\\!])|$)/y : /\\(?:\n|([$`"\\])|$)/y,
    ...(shell === 'fish' && { "'": /\\(['\\])/y }),
  }
  const words: string[] = []
  let word: string | undefined
  let quote = ''
  const append = (text = '') => {
    word = (word ?? '') + text
  }
  const readCharacter = (character: string) => {
    if (character === quote) quote = ''
    else if (quote !== '' || !/['" \t\n]/.test(character)) append(character)
    else if (character === '"' || character === "'") {
      quote = character
      append()
    } else if (word !== undefined) {
      words.push(word)
      word = undefined
    }
  }
  for (let at = 0; at < line.length;) {
    const pattern = escapes[quote]
    if (pattern) pattern.lastIndex = at
    const escaped = pattern?.exec(line)
    if (!escaped) readCharacter(line[at]!)
    else if (escaped[1]) append(escaped[1])
    at += escaped?.[0].length ?? 1
  }
  return { words, current: word ?? '', quote }
}

/** Escapes text for bash, after the open quote `quote`, which may be empty. */
export function escapeForBash(text: string, quote: string): string {
  if (quote === "'") return text.replaceAll("'", "'\\''")
  // Between double quotes, bash would keep a backslash before `!`.
  if (quote === '"') return text.replace(/[$`"\\]/g, '\\$&').replaceAll('!', '"\\!"')
  return text.replace(/[^\w@%+=:,./\u0080-\uffff-]/g, '\\$&')
}

/**
 * Converts candidates to the text that bash inserts, since bash neither quotes nor filters them.
 *
 * @param replaced the end of `line` that bash replaces. It starts after a space, `:`, `=` or quote.
 */
export function toBashReplies(
  candidates: readonly string[],
  line: string,
  replaced: string,
): string[] {
  if (!line.endsWith(replaced)) return []
  const { current, quote } = splitShellLine(line.slice(0, line.length - replaced.length), 'bash')
  return candidates.map((candidate) => {
    const text = escapeForBash(candidate.slice(current.length), quote)
    // Readline takes a quote at either end of a reply for the opening or the closing one.
    return `${text.startsWith(quote) ? quote : ''}${text}${text.endsWith(quote) ? quote : ''}`
  })
}
