/** Removes Unix socket files that a killed process has left behind. */

import { stat, unlink } from 'node:fs/promises'
import { connect } from 'node:net'

/** Deletes a Unix socket file if no process listens on it. */
export async function removeStaleSocket(path: string): Promise<void> {
  const found = await stat(path).catch(() => undefined)
  if (found?.isSocket() && !(await isListening(path))) await unlink(path)
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path)
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'ECONNREFUSED'))
  })
}
