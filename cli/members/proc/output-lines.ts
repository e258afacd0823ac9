/** Splits the output of a process into lines. */

import type { Readable, Writable } from 'node:stream'

const LINE_LENGTH_MAX = 64 * 1024
/** Time after which text without a line ending, such as a prompt, is printed. */
const PARTIAL_LINE_DELAY_MS = 200

/**
 * Calls `onLine` for each line that is not empty. Buffers up to 64 KiB of an unfinished line.
 *
 * @param output the stream that `onLine` writes to. Reading pauses while it is full.
 */
export function forwardLines(
  input: Readable,
  output: Writable,
  onLine: (line: string) => void,
): void {
  let rest = ''
  let timer: NodeJS.Timeout | undefined
  const flush = () => {
    clearTimeout(timer)
    if (rest !== '') onLine(rest)
    rest = ''
  }
  const resume = () => {
    if (rest !== '') timer = setTimeout(flush, PARTIAL_LINE_DELAY_MS)
    input.resume()
  }
  input.setEncoding('utf8').once('end', flush)
  input.on('data', (text: string) => {
    clearTimeout(timer)
    const lines = (rest + text).split(/\r?\n/)
    rest = lines.pop()!
    for (const line of lines) if (line !== '') onLine(line)
    if (rest.length >= LINE_LENGTH_MAX) flush()
    if (!output.writableNeedDrain) return resume()
    input.pause()
    // Every process may wait for this stream.
    output.setMaxListeners(0).once('drain', resume)
  })
}
