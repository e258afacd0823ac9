/** Names this process, and closes coordinators when it receives a signal. */

import { randomBytes } from 'node:crypto'
import { constants, hostname } from 'node:os'
import { readProperty, shareWithCopies } from '../../../client/internal.js'

/**
 * Returns `<host name>-<pid>-<8 random hex digits>`. Worker threads share the first two parts, and
 * so may containers.
 */
export function createInstanceName(): string {
  return `${hostname().replaceAll('/', '-')}-${process.pid}-${randomBytes(4).toString('hex')}`
}

const SIGNALS: readonly NodeJS.Signals[] =
  process.platform === 'win32' ? ['SIGTERM', 'SIGINT', 'SIGBREAK'] : ['SIGTERM', 'SIGINT']

/** npm and other parents pass on a Ctrl-C that the terminal has already delivered. */
const REPEATED_SIGNAL_MS = 1_000

const closers = new Set<() => Promise<void>>()
let firstSignalMs: number | undefined
let exitsWhenClosed = false

/**
 * Calls `close` on SIGTERM or SIGINT. The process then exits, unless the program has a listener of
 * its own. A second signal ends it at once.
 *
 * All copies of the package use the function of the first, and so have one listener.
 *
 * @param close must call `done` when it has finished, whatever caused it.
 * @returns `done`.
 */
export const closeOnSignals = shareWithCopies('closeOnSignals', addCloser)

function addCloser(close: () => Promise<void>): () => void {
  // Listeners that were added with `once` are gone by the time that later ones run.
  if (closers.size === 0) for (const signal of SIGNALS) process.prependListener(signal, onSignal)
  closers.add(close)
  return () => {
    if (!closers.delete(close) || closers.size > 0) return
    for (const signal of SIGNALS) process.off(signal, onSignal)
    if (exitsWhenClosed) process.exit()
    firstSignalMs = undefined
  }
}

function onSignal(signal: NodeJS.Signals): void {
  if (firstSignalMs === undefined) {
    firstSignalMs = performance.now()
    exitsWhenClosed = countOtherListeners(signal) <= 0
    for (const close of closers) void close()
  } else if (exitsWhenClosed && performance.now() - firstSignalMs > REPEATED_SIGNAL_MS)
    process.exit(128 + constants.signals[signal])
}

/** The package `signal-exit` acts only if there are no other listeners, so its own do not count. */
function countOtherListeners(signal: NodeJS.Signals): number {
  const emitters = [
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
    readProperty(process, '__signal_exit_emitter__'),
  ]
  const passive = emitters.map((one) => Number(readProperty(one, 'count') ?? 0))
  return process.listenerCount(signal) - 1 - passive[0]! - passive[1]!
}
