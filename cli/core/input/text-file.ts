/** Reads a configuration file in UTF-8, or in UTF-16 with a byte order mark. */

import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js'

const FILE_BYTES_MAX = 1024 * 1024

/**
 * Returns the text without a byte order mark, and with LF as the line ending.
 *
 * @throws {Error} if the file cannot be read, is larger than 1 MiB, or has another encoding.
 */
export async function readTextFile(path: string): Promise<string> {
  const bytes = await buffer(createReadStream(path, { end: FILE_BYTES_MAX }))
  if (bytes.length > FILE_BYTES_MAX) throw new Error('the file is larger than 1 MiB')
  const text = legacyHookDecode(bytes)
  if (text.includes('\ufffd') || text.includes('\0'))
    throw new Error('the file is not in UTF-8: save it as UTF-8')
  return text.replace(/\r\n?/g, '\n')
}
