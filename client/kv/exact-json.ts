/** Keeps the digits of stored numbers that JavaScript would round. */

// The compiler of the documentation site has no types for these yet.
declare global {
  interface JSON {
    parse(
      text: string,
      reviver: (key: string, value: unknown, context: { source?: string }) => unknown,
      // biome-ignore lint/suspicious/noExplicitAny: the overloads of `parse` must agree.
    ): any
    rawJSON(text: string): { readonly rawJSON: string }
    isRawJSON(value: unknown): value is { readonly rawJSON: string }
  }
}

/** A parsed text. */
export interface ExactJson {
  /** Has raw JSON in place of each number that would be rounded. */
  readonly value: unknown
  /** Gives the rounded integers in a JSON value their stored digits back. */
  readonly restore: (part: unknown) => unknown
}

/** @param refuse creates the error of `restore` for a number that several stored ones round to. */
export function parseExactly(text: string, refuse: (reason: string) => Error): ExactJson {
  if (!/\d{16}/.test(text)) return { value: JSON.parse(text), restore: (part) => part }
  const sources = new Map<unknown, Set<string>>()
  const value = JSON.parse(text, (_, one, { source = '' }) => {
    if (typeof one !== 'number' || source.length < 16) return one
    if (/^-?\d+$/.test(source))
      sources.set(one, (sources.get(one) ?? new Set<string>()).add(source))
    return source === String(one) ? one : JSON.rawJSON(source)
  })
  const restoreNumber = (_: string, one: unknown) => {
    const [source, other] = sources.get(one) ?? []
    if (other !== undefined)
      throw refuse(`JavaScript cannot tell its number ${source} from ${other}`)
    return source === undefined ? one : JSON.rawJSON(source)
  }
  const restore = (part: unknown) =>
    part === undefined ? part : JSON.parse(JSON.stringify(part), restoreNumber)
  return { value, restore }
}
