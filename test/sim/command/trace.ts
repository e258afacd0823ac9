/** Writes an event log to a file or to standard output, many lines at a time. */

import { closeSync, openSync, writeSync } from 'node:fs'
import type { Job } from './job.js'

/** Number of lines per write. */
const LINES_MAX = 200
const STDOUT = 1

/** An open log. */
export interface Trace {
  /** Adds a line. */
  readonly write: (line: string) => void
  /** Writes the remaining lines. */
  close(): void
}

/** Opens the log of a job. An existing file is overwritten. */
export function openTrace(target: NonNullable<Job['trace']>): Trace {
  const descriptor = target === 'stdout' ? STDOUT : openSync(target.file, 'w')
  let lines: string[] = []
  const flush = () => {
    if (lines.length > 0) writeAll(descriptor, Buffer.from(`${lines.join('\n')}\n`))
    lines = []
  }
  return {
    write(line) {
      lines.push(line)
      if (lines.length >= LINES_MAX) flush()
    },
    close() {
      flush()
      if (descriptor !== STDOUT) closeSync(descriptor)
    },
  }
}

function writeAll(descriptor: number, bytes: Buffer): void {
  for (let at = 0; at < bytes.length;) {
    try {
      at += writeSync(descriptor, bytes, at)
    } catch (error) {
      // The program that reads from the pipe is slow (EAGAIN), so retry.
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
    }
  }
}
