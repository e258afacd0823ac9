/** Turns signals from the operating system into AbortSignals. */

import { isHangupIgnored } from './nohup.js'

/**
 * Environment variable that makes the end of standard input a request to shut down. On Windows, a
 * parent has no other way to ask: all signals that it can send kill the process.
 */
export const STOP_AT_END_OF_INPUT = 'CONCLAVE_STOP_AT_END_OF_INPUT'

/**
 * Creates an AbortSignal for SIGINT and SIGTERM. A second signal ends the process immediately.
 *
 * @param until once it aborts, the first signal ends the process again.
 */
export function createInterruptSignal(until?: AbortSignal): AbortSignal {
  const controller = new AbortController()
  for (const name of ['SIGINT', 'SIGTERM'] as const) {
    const abort = () => controller.abort(new Error(name))
    process.once(name, abort)
    until?.addEventListener('abort', () => process.off(name, abort))
  }
  return controller.signal
}

/**
 * Creates an AbortSignal for SIGTERM, SIGINT and SIGHUP. A second signal ends the process
 * immediately with exit code 1. SIGHUP is ignored if the process was started with `nohup`. Also
 * aborts for Ctrl-Break on Windows, and as {@link STOP_AT_END_OF_INPUT} describes. The message of
 * the reason is the name of the signal, or `end of input`.
 */
export function createShutdownSignal(): AbortSignal {
  const controller = new AbortController()
  onShutdownSignals((name) => {
    if (controller.signal.aborted) process.exit(1)
    controller.abort(new Error(name))
  })
  if (process.env[STOP_AT_END_OF_INPUT] === '1') {
    const stop = () => controller.abort(new Error('end of input'))
    process.stdin.on('end', stop).on('error', stop).resume()
  }
  return controller.signal
}

/**
 * Calls `onSignal` for each SIGTERM, SIGINT, Ctrl-Break and, unless under `nohup`, SIGHUP.
 *
 * @param until once it aborts, these signals end the process again.
 */
export function onShutdownSignals(
  onSignal: (name: NodeJS.Signals) => void,
  until?: AbortSignal,
): void {
  const listen = (name: NodeJS.Signals, listener: typeof onSignal) => {
    process.on(name, listener)
    until?.addEventListener('abort', () => process.off(name, listener))
  }
  listen('SIGTERM', onSignal)
  listen('SIGINT', onSignal)
  if (!isHangupIgnored()) listen('SIGHUP', onSignal)
  if (process.platform === 'win32') listen('SIGBREAK', onSignal)
}

/** Resolves when one of the signals aborts. */
export function waitForAnyAbort(...signals: readonly AbortSignal[]): Promise<void> {
  return new Promise((resolve) => {
    for (const signal of signals) {
      if (signal.aborted) resolve()
      else signal.addEventListener('abort', () => resolve(), { once: true })
    }
  })
}
