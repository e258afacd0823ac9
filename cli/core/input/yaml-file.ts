/** Reads a YAML or JSON file in UTF-8 or UTF-16. */

import { LineCounter, parseDocument, visit } from 'yaml'
import { readTextFile } from './text-file.js'

/**
 * Returns the contents as maps, arrays, strings and null. Numbers and booleans stay as they are
 * written, so that `name: 007` keeps its zeros. If a key is repeated, the last one counts.
 *
 * @throws {Error} if the file cannot be read, is larger than 1 MiB, or is not valid.
 */
export async function readYamlFile(path: string): Promise<unknown> {
  const lineCounter = new LineCounter()
  const document = parseDocument(normalizeSpaces(await readTextFile(path)), {
    schema: 'failsafe',
    customTags: ['null'],
    merge: true,
    uniqueKeys: false,
    lineCounter,
  })
  let [error]: { readonly code: string; readonly pos: readonly number[] }[] = document.errors
  visit(document, {
    Alias(_, alias) {
      if (!alias.resolve(document)) error ??= { code: 'UNKNOWN_ALIAS', pos: alias.range! }
    },
  })
  if (error === undefined) return document.toJS({ mapAsMap: true })
  // The parser's message quotes the file, which may contain a password.
  const reason = error.code.toLowerCase().replaceAll('_', ' ')
  const { line, col } = lineCounter.linePos(error.pos[0]!)
  throw new Error(`invalid YAML at line ${line}, column ${col} (${reason})`)
}

function normalizeSpaces(text: string): string {
  // Text copied from a web page has no-break spaces, which YAML takes as part of a key.
  return text.replace(/^[ \u00a0]*([\w<-]+:[ \u00a0]*)?/gm, (start) =>
    start.replaceAll('\u00a0', ' '),
  )
}
