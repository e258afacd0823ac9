/** Finds a text in the value of an item, whatever its case, Unicode form and JSON escapes. */

/** Number of characters that an excerpt has on each side of the match, roughly. */
const CONTEXT_CHARS = 40

/** Returns a function that gives the part of a value around `text`, or undefined if it has none. */
export function createValueMatcher(text: string): (value: string) => string | undefined {
  const wanted = listReadings(text).map(foldCase)
  return (value) => {
    for (const reading of listReadings(value)) {
      const folded = foldCase(reading)
      const index = wanted.map((one) => folded.indexOf(one)).find((one) => one >= 0)
      if (index !== undefined) return cutExcerpt(reading, index, text.length)
    }
    return undefined
  }
}

/** A backslash may start an escape of JSON, or stand for itself. */
function listReadings(text: string): string[] {
  // One call of the parser takes many escapes, with the plain text between them.
  const unescaped = text.replace(
    /(?:\\(?:u[\da-fA-F]{4}|["\\/bfnrt])[ !#-[\]-\uffff]*){1,1000}/g,
    (escapes) => JSON.parse(`"${escapes}"`),
  )
  return (unescaped === text ? [text] : [unescaped, text]).map((one) =>
    // Normalizing sorts each run of combining marks, in quadratic time.
    /\p{M}{32}/u.test(one) ? one : one.normalize(),
  )
}

/** Lower case alone keeps `ß` from `ss` and `ς` from `σ`, and leaves the dot of `İ` behind. */
function foldCase(text: string): string {
  return text.toLowerCase().toUpperCase().replaceAll('I\u0307', 'I')
}

/** Folding changes lengths, so the match is located by folding the text again, piece by piece. */
function cutExcerpt(text: string, foldedIndex: number, length: number): string {
  let [index, left] = [0, foldedIndex]
  while (left > 0 && index < text.length) {
    // A character folds to at most three.
    const step = Math.ceil(left / 3)
    left -= foldCase(text.slice(index, index + step)).length
    index += step
  }
  const [from, to] = [Math.max(0, index - CONTEXT_CHARS), index + length + CONTEXT_CHARS]
  const excerpt = text.slice(from, to).replace(/\p{Surrogate}/gu, '')
  return `${from > 0 ? '…' : ''}${excerpt}${to < text.length ? '…' : ''}`
}
