/** Tells text from binary data, for the API and for the page's editor. */

/** Whether a text has control characters besides tabs and line breaks. */
export function hasControlCharacters(text: string): boolean {
  return /[^\P{Cc}\t\r\n]/u.test(text)
}
