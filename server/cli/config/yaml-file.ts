/** Reads a YAML or JSON file in UTF-8 or UTF-16. */

import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { LineCounter, parseDocument } from 'yaml'

const FILE_BYTES_MAX = 1024 * 1024

/**
 * Returns the contents as maps, arrays, strings and null. Numbers and booleans stay as they are
 * written, so that `name: 007` keeps its zeros. If a key is repeated, the last one counts.
 *
 * @throws {Error} if the file cannot be read, is larger than 1 MiB, or is not valid.
 */
export async function readYamlFile(path: string): Promise<unknown> {
  const bytes = await buffer(createReadStream(path, { end: FILE_BYTES_MAX }))
  if (bytes.length > FILE_BYTES_MAX) throw new Error('the file is larger than 1 MiB')
  const lineCounter = new LineCounter()
  const document = parseDocument(decode(bytes), {
    schema: 'failsafe',
    customTags: ['null'],
    merge: true,
    uniqueKeys: false,
    lineCounter,
  })
  const [error] = document.errors
  if (error === undefined) return document.toJS({ mapAsMap: true })
  // The parser's message quotes the file, which may contain a password.
  const reason = error.code.toLowerCase().replaceAll('_', ' ')
  const { line, col } = lineCounter.linePos(error.pos[0])
  throw new Error(`invalid YAML at line ${line}, column ${col} (${reason})`)
}

function decode(bytes: Buffer): string {
  let encoding = 'utf-8'
  if (bytes[0] === 0xff || bytes[1] === 0) encoding = 'utf-16le'
  if (bytes[0] === 0xfe || bytes[0] === 0) encoding = 'utf-16be'
  const text = new TextDecoder(encoding).decode(bytes)
  if (text.includes('\ufffd') || text.includes('\0'))
    throw new Error('the file is not in UTF-8 or UTF-16: save it as UTF-8')
  if (text.startsWith('```'))
    throw new Error('the file is a Markdown code block: remove the lines with ```')
  // Text copied from a web page has no-break spaces, which YAML takes as part of a key.
  return text
    .replace(/\r\n?/g, '\n')
    .replace(/^[ \u00a0]*([\w<-]+:[ \u00a0]*)?/gm, (start) => start.replaceAll('\u00a0', ' '))
}
