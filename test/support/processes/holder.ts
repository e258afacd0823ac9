/** Starts processes that hold something until they are killed. */

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { endWithParent } from './end-with-parent.js'
import type { HolderSpec } from './holder-program.js'

const PROGRAM = 'dist/test/support/processes/holder-program.js'

/** A process that has acquired what it was asked for. */
export interface Holder {
  /** Sends a message and returns the response. */
  ask(message?: string): Promise<unknown>
  /** Sends SIGKILL at once, and resolves when the process has ended. */
  kill(): Promise<unknown>
  /** Resolves with the exit code. */
  readonly exited: Promise<number | null>
}

/**
 * Starts a program with `spec` as its argument, in JSON, and waits for its first message.
 *
 * @throws {Error} if it exits first.
 */
export async function startHolder<Spec = HolderSpec>(
  spec: NoInfer<Spec>,
  program = PROGRAM,
): Promise<Holder> {
  const child = fork(program, [JSON.stringify(spec)], { execArgv: [] })
  endWithParent(child)
  const exited = once(child, 'exit').then(([code]) => code as number | null)
  const receive = async () => {
    const message = await Promise.race([once(child, 'message'), exited])
    if (!Array.isArray(message)) throw new Error(`${program} exited with ${message}`)
    return message[0]
  }
  await receive()
  return {
    exited,
    ask(message = 'state') {
      child.send(message)
      return receive()
    },
    kill() {
      child.kill('SIGKILL')
      return exited
    },
  }
}
