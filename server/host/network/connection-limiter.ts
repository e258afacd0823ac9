/**
 * Rejects connections while a listener has too many, or while few file descriptors are free.
 *
 * A new socket gets the lowest free descriptor, so that number shows how many are in use.
 */

import type { Socket } from 'node:net'
import type { Log } from '../../../client/host/log.js'
import { RepeatedWarning } from '../log/repeated-warning.js'
import { getOpenFilesMax } from '../process/open-files.js'

/** Default for the maximum number of connections that a listener serves. */
const CONNECTIONS_MAX = 10_000
/** Maximum number of further connections that get an error as response. */
const REFUSED_CONNECTIONS_MAX = 500

/**
 * What to do with a new connection: serve it, respond to its first request with an error, or close
 * it.
 */
export type Admission = 'serve' | 'refuse' | 'drop'

/** Decides for each new connection of a listener whether to serve it. */
export class ConnectionLimiter {
  readonly #connectionsMax: number
  readonly #descriptorMax: number
  readonly #tooManyConnections: RepeatedWarning
  readonly #tooManyFiles: RepeatedWarning

  /**
   * @param filesKept number of descriptors to keep free, up to half of the process's limit.
   * @param connectionsMax default 10,000.
   */
  constructor(filesKept: number, log: Log, connectionsMax = CONNECTIONS_MAX) {
    const limit = getOpenFilesMax()
    this.#connectionsMax = connectionsMax
    this.#descriptorMax = limit - Math.min(filesKept, limit / 2)
    this.#tooManyConnections = new RepeatedWarning(log, 'refusing connections: too many are open')
    this.#tooManyFiles = new RepeatedWarning(
      log,
      'refusing connections: too few file descriptors are left. Raise the limit (ulimit -n, LimitNOFILE=)',
    )
  }

  /** @param openConnections number of connections that the listener has without this one. */
  admit(socket: Socket, openConnections: number): Admission {
    const descriptor = readDescriptor(socket)
    if (descriptor >= this.#descriptorMax) {
      const openFilesMax = getOpenFilesMax()
      this.#tooManyFiles.report({ openFilesMax })
      // Half of the descriptors that are kept free may be used to respond with an error.
      return descriptor < (this.#descriptorMax + openFilesMax) / 2 ? 'refuse' : 'drop'
    }
    if (openConnections < this.#connectionsMax) return 'serve'
    this.#tooManyConnections.report({ connectionsMax: this.#connectionsMax })
    return openConnections < this.#connectionsMax + REFUSED_CONNECTIONS_MAX ? 'refuse' : 'drop'
  }
}

/** Returns the socket's file descriptor, or -1 on Windows. */
function readDescriptor(socket: Socket): number {
  return (socket as unknown as { _handle?: { fd?: number } })._handle?.fd ?? -1
}
