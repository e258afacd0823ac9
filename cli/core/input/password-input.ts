/** Reads passwords from a terminal, without echo, or from a pipe. */

import { isUtf8 } from 'node:buffer'
import type { Readable } from 'node:stream'
import { ReadStream } from 'node:tty'
import { badArguments } from '../cli-error.js'

/** Upper bound on a line with a password, in bytes. */
const LINE_BYTES_MAX = 4096

const CTRL_C = 0x03
const CTRL_D = 0x04
const BACKSPACE = 0x08
const LINE_FEED = 0x0a
const CARRIAGE_RETURN = 0x0d
const CTRL_U = 0x15
const DELETE = 0x7f

/**
 * Prints a prompt and reads a password.
 *
 * @throws {CliError} see {@link readPassword}.
 */
export async function promptForPassword(
  { stdin, stdout }: { readonly stdin: Readable; readonly stdout: NodeJS.WritableStream },
  prompt: string,
): Promise<string> {
  // Echo must be off before the prompt appears, because a program may respond at once.
  const password = readPassword(stdin)
  stdout.write(prompt)
  return password.finally(() => stdout.write('\n'))
}

/**
 * Reads one line, without a byte order mark or line break. Later lines stay in the stream. Returns
 * an empty string at the end of the stream.
 *
 * @throws {CliError} if the line is longer than 4096 bytes or is not UTF-8.
 */
export async function readPassword(input: Readable): Promise<string> {
  const terminal = input instanceof ReadStream ? input : undefined
  terminal?.setRawMode(true)
  const line = await readLine(input, terminal === undefined ? addPipedByte : addTypedByte).finally(
    () => terminal?.setRawMode(false),
  )
  // Node reads ahead after a pause within a `data` event, and an open pipe would then keep the
  // process alive. Another pause outside of the event stops the reading.
  input.resume().pause()
  if (line.length > LINE_BYTES_MAX)
    throw badArguments(`the password on standard input is longer than ${LINE_BYTES_MAX} bytes`)
  if (!isUtf8(line) || line.includes(0))
    throw badArguments('the password on standard input is not UTF-8; convert it if it is UTF-16')
  return line.toString().replace(/^\ufeff|\r$/g, '')
}

/** Applies a byte to the line. Returns whether the line is complete. */
type AddByte = (line: number[], byte: number) => boolean

function readLine(input: Readable, addByte: AddByte): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const line: number[] = []
    const fail = (error: Error) => reject(badArguments(`failed to ask password: ${error.message}`))
    const finish = () => {
      input.pause().off('data', onData).off('end', finish).off('error', fail)
      resolve(Buffer.from(line))
    }
    const onData = (chunk: Buffer) => {
      const last = chunk.findIndex((byte) => addByte(line, byte) || line.length > LINE_BYTES_MAX)
      if (last < 0) return
      finish()
      if (last + 1 < chunk.length) input.unshift(chunk.subarray(last + 1))
    }
    if (input.readableEnded) finish()
    else input.on('data', onData).on('end', finish).on('error', fail).resume()
  })
}

function addPipedByte(line: number[], byte: number): boolean {
  if (byte === LINE_FEED) return true
  line.push(byte)
  return false
}

/** Handles the keys that a terminal in raw mode leaves to the program. */
function addTypedByte(line: number[], byte: number): boolean {
  if (byte === CARRIAGE_RETURN || byte === LINE_FEED || byte === CTRL_D) return true
  // Node restores the terminal when this signal ends the process.
  if (byte === CTRL_C) process.kill(process.pid, 'SIGINT')
  else if (byte === CTRL_U) line.length = 0
  else if (byte === DELETE || byte === BACKSPACE)
    line.length = Math.max(0, line.findLastIndex(startsUtf8Character))
  else line.push(byte)
  return false
}

function startsUtf8Character(byte: number): boolean {
  return (byte & 0xc0) !== 0x80
}
