/** Asks a question whose default answer is no. */

import type { Readable } from 'node:stream'
import { LineReader } from './line-reader.js'

/** Returns whether the next line is `y` or `yes`. The end of the input and an abort mean no. */
export async function askToConfirm(
  question: string,
  stdin: Readable,
  output: NodeJS.WritableStream,
  signal?: AbortSignal,
): Promise<boolean> {
  if (signal?.aborted) return false
  output.write(`${question} [y/N] `)
  const input = new LineReader(stdin)
  signal?.addEventListener('abort', () => input.close())
  const answer = await input.next().finally(() => input.close())
  if (answer === undefined || !('isTTY' in stdin && stdin.isTTY)) output.write('\n')
  return /^y(es)?$/i.test(answer?.trim() ?? '')
}
