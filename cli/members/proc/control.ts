/**
 * The connection from `conclave proc run` to a manager: one line of JSON each way, on loopback.
 * The protocol is not HTTP, so that a web page cannot send a request.
 */

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { ProcessStatus } from './managed-process.js'
import { procError } from './proc-error.js'
import { ACTIONS, type Action, type ProcessManager } from './process-manager.js'

/** goreman's default port. */
export const DEFAULT_CONTROL_PORT = 8555

const HOST = '127.0.0.1'
const CONNECTIONS_MAX = 64
const MESSAGE_LENGTH_MAX = 256 * 1024
const IDLE_TIMEOUT_MS = 10_000
/** While a request runs, the manager sends a space at this interval. */
const HEARTBEAT_INTERVAL_MS = 2000

/** A listener for requests. */
export interface ControlServer {
  readonly port: number
  /** Stops listening. Requests in progress still get their responses. */
  close(): void
}

/**
 * Listens for requests to a manager.
 *
 * @param port 0 chooses a free port.
 * @param isRequired whether to fail if the port is not available, instead of choosing a free one.
 * @throws {CliError} if it cannot listen.
 */
export async function listenForControl(
  manager: ProcessManager,
  port: number,
  isRequired = false,
): Promise<ControlServer> {
  const server = createServer((socket) => void respond(socket.unref(), manager))
  server.maxConnections = CONNECTIONS_MAX
  try {
    await once(server.listen(port, HOST), 'listening')
  } catch (error) {
    if (!isRequired) return listenForControl(manager, 0, true)
    throw procError(`${(error as Error).message}. Choose another control port with -p.`)
  }
  return { port: (server.address() as AddressInfo).port, close: () => void server.close() }
}

/**
 * Sends a request and waits until it is done. Returns undefined if the port refuses the connection.
 *
 * @throws {CliError} if the manager rejects the request, or sends nothing for 10 s.
 */
export async function sendRequest(
  port: number,
  action: Action,
  names: readonly string[],
): Promise<ProcessStatus[] | undefined> {
  const socket = connect(port, HOST)
  socket.write(`${JSON.stringify({ action, names })}\n`)
  const { processes, error } = await readMessage(socket)
  socket.destroy()
  if (Array.isArray(processes)) return processes
  if (typeof error === 'string') throw procError(error)
  if ((socket.errored as NodeJS.ErrnoException | null)?.code === 'ECONNREFUSED') return undefined
  throw procError(
    `no valid response from ${HOST}:${port}. Check that -p is the control port of 'conclave proc start'.`,
  )
}

async function respond(socket: Socket, manager: ProcessManager): Promise<void> {
  const { action: requested, names } = await readMessage(socket)
  const action = ACTIONS.find((known) => known === requested)
  const heartbeat = setInterval(() => socket.write(' '), HEARTBEAT_INTERVAL_MS)
  let response: object
  try {
    if (action === undefined || !Array.isArray(names))
      throw procError("invalid request: use 'conclave proc run'")
    response = { processes: await manager.request(action, names) }
  } catch (error) {
    response = { error: (error as Error).message }
  }
  clearInterval(heartbeat)
  socket.end(`${JSON.stringify(response)}\n`, () => socket.destroy())
}

/** Reads the first line. The result is empty if the line is missing, too long or not JSON. */
function readMessage(socket: Socket): Promise<Record<string, unknown>> {
  return new Promise((resolve) => {
    let text = ''
    const onData = (chunk: string) => {
      text += chunk
      if (text.length <= MESSAGE_LENGTH_MAX && !chunk.includes('\n')) return
      socket.off('data', onData)
      try {
        resolve(JSON.parse(text) ?? {})
      } catch {
        resolve({})
      }
    }
    socket.setEncoding('utf8').setTimeout(IDLE_TIMEOUT_MS, () => socket.destroy())
    socket.on('data', onData).on('error', () => {})
    socket.once('close', () => resolve({}))
  })
}
