/** Starts and stops the worker processes for the examples. */

import { type ChildProcess, type ForkOptions, fork } from 'node:child_process'
import { endWithParent } from '../test/support/processes/end-with-parent.js'

const STOP_TIMEOUT_MS = 5_000

/** Starts a worker with an IPC channel. If this process exits first, the worker is killed. */
export function startWorker(
  program: string,
  args: readonly string[],
  options: ForkOptions = {},
): ChildProcess {
  const worker = fork(program, args, options)
  endWithParent(worker)
  return worker
}

/** Asks a worker to exit by closing its IPC channel, and waits until it has. Kills it after 5 s. */
export function stopWorker(worker: ChildProcess): Promise<void> {
  if (worker.exitCode !== null || worker.signalCode !== null) return Promise.resolve()
  return new Promise((resolve) => {
    worker.once('exit', () => resolve())
    if (worker.connected) worker.disconnect()
    setTimeout(() => worker.kill('SIGKILL'), STOP_TIMEOUT_MS).unref()
  })
}
