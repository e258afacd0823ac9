/** Reads lines from a stream on demand. */

import { PassThrough, type Readable } from 'node:stream'
import { decodeWord } from '../flags/word-bytes.js'

const LINE_FEED = 0x0a

/** Reads a stream line by line. Unlike `node:readline`, it ends lines only at LF, and keeps bytes. */
export class LineReader {
  readonly #input: Readable
  readonly #copy = new PassThrough()
  readonly #lines = readLines(this.#copy)

  constructor(input: Readable) {
    this.#input = input.on('error', (error) => this.#copy.destroy(error))
    input.pipe(this.#copy)
  }

  /** Reads the next line, as {@link decodeWord} does. Returns undefined at the end of the stream. */
  async next(): Promise<string | undefined> {
    const { done, value } = await this.#lines.next()
    return done ? undefined : decodeWord(value).replace(/\r$/, '')
  }

  /** Stops reading the stream. */
  close(): void {
    this.#input.unpipe(this.#copy).pause()
    this.#copy.end()
  }
}

async function* readLines(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  let parts: Buffer[] = []
  for await (let chunk of input) {
    for (let end = chunk.indexOf(LINE_FEED); end >= 0; end = chunk.indexOf(LINE_FEED)) {
      yield Buffer.concat([...parts, chunk.subarray(0, end)])
      parts = []
      chunk = chunk.subarray(end + 1)
    }
    if (chunk.length > 0) parts.push(chunk)
  }
  if (parts.length > 0) yield Buffer.concat(parts)
}
