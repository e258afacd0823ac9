/**
 * Runs the `conclave` command: a server, a local cluster, and etcdctl's client commands.
 *
 * A server does not load the client commands, to save memory.
 */

import { resizeHeap } from '../server/host/process/heap-node.js'
import { limitYoungGeneration } from '../server/host/process/tune-v8.js'
import { honorNohup } from './core/nohup.js'

honorNohup()
if (process.argv[2] === 'server') resizeHeap()

// Closing the reading end of a pipe, as `| head` does, is not an error.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE' || error.code === 'EIO') process.exit(0)
  throw error
})
// A server must shut down gracefully after its terminal has closed.
process.stderr.on('error', () => {})

const EXIT_DELAY_MS = 100

/** Resolves when the command has ended. The bundle is CommonJS, which cannot await it. */
export const finished = main(process.argv.slice(2)).then((exitCode) => {
  process.exitCode = exitCode
})

async function main(args: readonly string[]): Promise<number> {
  if (args[0] === 'proc') {
    const { procCommand } = await import('./members/proc/proc-command.js')
    return procCommand(args.slice(1), process)
  }
  if (args[0] !== 'server') {
    const { runCommand } = await import('./run-command.js')
    return runCommand(args, process)
  }
  limitYoungGeneration()
  const { serverCommand } = await import('./members/server/server-command.js')
  const exitCode = await serverCommand(args.slice(1))
  // Handles that the stopped server has left open must not keep the process alive.
  setTimeout(() => process.exit(), EXIT_DELAY_MS).unref()
  return exitCode
}
