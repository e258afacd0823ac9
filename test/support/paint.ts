/** Colours for terminals, unless `NO_COLOR` is set. */

/** Colours a text, or returns it unchanged if the stream has no colours. */
export interface Paint {
  red(text: string): string
  green(text: string): string
}

/** Returns the colours for a stream. */
export function paintFor(stream: { readonly isTTY?: boolean }): Paint {
  const isColourful = stream.isTTY === true && process.env['NO_COLOR'] === undefined
  const paint = (code: number) => (text: string) =>
    isColourful ? `\x1b[${code}m${text}\x1b[0m` : text
  return { red: paint(31), green: paint(32) }
}
