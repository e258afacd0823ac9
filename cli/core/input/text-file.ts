/** Reads a configuration file in UTF-8 or UTF-16. */

import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'

const FILE_BYTES_MAX = 1024 * 1024

/**
 * Returns the text without a byte order mark, and with LF as the line ending.
 *
 * @throws {Error} if the file cannot be read, is larger than 1 MiB, or has another encoding.
 */
export async function readTextFile(path: string): Promise<string> {
  const bytes = await buffer(createReadStream(path, { end: FILE_BYTES_MAX }))
  if (bytes.length > FILE_BYTES_MAX) throw new Error('the file is larger than 1 MiB')
  let encoding = 'utf-8'
  if (bytes[0] === 0xff || bytes[1] === 0) encoding = 'utf-16le'
  if (bytes[0] === 0xfe || bytes[0] === 0) encoding = 'utf-16be'
  const text = new TextDecoder(encoding).decode(bytes)
  if (text.includes('\ufffd') || text.includes('\0'))
    throw new Error('the file is not in UTF-8 or UTF-16: save it as UTF-8')
  if (text.startsWith('```'))
    throw new Error('the file is a Markdown code block: remove the lines with ```')
  return text.replace(/\r\n?/g, '\n')
}
