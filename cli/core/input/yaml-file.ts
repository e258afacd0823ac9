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
  const text = await readTextFile(path)
  // YAML would take the space as a part of a key, whose setting would then be ignored.
  const spaced = text.split('\n').findIndex((line) => /^ *([\w<-]+: *)?\u00a0/.test(line))
  if (spaced >= 0) throw new Error(`line ${spaced + 1} has a no-break space: use a plain space`)
  const lineCounter = new LineCounter()
  const document = parseDocument(text, {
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
