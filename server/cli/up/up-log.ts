/** Prints the logs of the members of `conclave up` as plain text. */

import type { Writable } from 'node:stream'
import type { ProcessLog } from '../proc/managed-process.js'
import { describeExit } from '../proc/process-group.js'

/** Creates a log with lines such as `infra1 | 12:00:05 warn: message key=value`. */
export function createUpLog(output: Writable): ProcessLog {
  const print = (name: string, text: string) => output.write(`${name} | ${text}\n`)
  return {
    output,
    onStart: () => {},
    onLine: (name, line) => print(name, formatRecord(line)),
    onExit: (name, exit) => {
      if (!exit.wasRequested || exit.wasKilled) print(name, `exited (${describeExit(exit)})`)
    },
  }
}

/** Formats a JSON log record. Other lines, such as stack traces, stay as they are. */
function formatRecord(line: string): string {
  try {
    const { time, ts, level, msg, ...fields } = JSON.parse(line)
    if (![time, level, msg].every((value) => typeof value === 'string')) return line
    const message = /\p{Cc}/u.test(msg) ? JSON.stringify(msg) : msg
    const pairs = Object.entries(fields).map(([key, value]) => `${key}=${formatValue(value)}`)
    return [new Date(time).toTimeString().slice(0, 8), `${level}:`, message, ...pairs].join(' ')
  } catch {
    return line
  }
}

function formatValue(value: unknown): string {
  return typeof value === 'string' && /^[\w.:/-]+$/.test(value) ? value : JSON.stringify(value)
}
