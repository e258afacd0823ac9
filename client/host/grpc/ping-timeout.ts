/**
 * The time limit for the responses to pings. That of grpc-js passes while the event loop is blocked,
 * and then closes a healthy connection whose response has not been read yet.
 */

import type { Socket } from 'node:net'
import { backgroundRunningClock as clock } from './clocks.js'

const CHECK_INTERVAL_MS = 1_000

/**
 * Destroys a socket that has open calls, and so pings, but receives nothing.
 *
 * @param silentMsMax the interval of the pings plus their time limit.
 */
export function destroyWhenSilent(
  socket: Socket,
  silentMsMax: number,
  hasCalls: () => boolean,
): void {
  let bytesRead = 0
  let heardAtMs = clock.now()
  const check = () => {
    if (socket.destroyed) return
    if (socket.bytesRead !== bytesRead || !hasCalls()) heardAtMs = clock.now()
    bytesRead = socket.bytesRead
    const leftMs = heardAtMs + silentMsMax - clock.now()
    if (leftMs > 0) clock.after(Math.min(leftMs, CHECK_INTERVAL_MS), check)
    else socket.destroy()
  }
  check()
}
