/**
 * Tells systemd that a service with `Type=notify` is ready. By default, systemd listens only to the
 * service's main process, and Node has no Unix datagram sockets, so a package sends the message.
 */

import { execFile } from 'node:child_process'
import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import type { Log } from '../../../client/host/log.js'

const MESSAGE = Buffer.from('READY=1')
const PROGRAM_TIMEOUT_MS = 10_000

/** The native socket of `node-unix-socket`. */
interface DatagramSocket {
  init(self: DatagramSocket): void
  startRecv(): void
  sendTo(
    bytes: Buffer,
    at: number,
    length: number,
    path: string,
    done: (error?: Error) => void,
  ): void
  close(): void
}

/** Sends `READY=1` if `NOTIFY_SOCKET` is set. Logs a failure, and never rejects. */
export async function notifyReady(env: NodeJS.ProcessEnv, log: Log): Promise<void> {
  const address = env['NOTIFY_SOCKET']
  if (!address) return
  const reasons: string[] = []
  for (const send of [sendDatagram, runSystemdNotify])
    try {
      await send(address)
      log.info('successfully notified init daemon')
      return
    } catch (error) {
      reasons.push((error as Error).message.split('\n')[0]!)
    }
  log.error('failed to notify systemd for readiness: use Type=exec in the unit', {
    address,
    reason: reasons.join('; '),
  })
}

async function sendDatagram(path: string): Promise<void> {
  // On Deno, the package would end the process: it calls functions of libuv that Deno lacks.
  if (!path.startsWith('/') || 'deno' in process.versions)
    throw new Error('node-unix-socket needs Node.js and the path of a socket')
  const { DgramSocketWrap } = loadBinary()
  let socket: DatagramSocket | undefined
  await new Promise<void>((resolve, reject) => {
    socket = new DgramSocketWrap({ emit: (event, error) => event === '_error' && reject(error) })
    socket.init(socket)
    // Closing a socket that has not started receiving crashes the process.
    socket.startRecv()
    socket.sendTo(MESSAGE, 0, MESSAGE.length, path, (error) => (error ? reject(error) : resolve()))
  }).finally(() => socket?.close())
}

/**
 * Loads the binary without the package's JavaScript. That depends on binaries for systems without
 * systemd, and Yarn fails if a registry lacks one of them.
 */
function loadBinary(): {
  DgramSocketWrap: new (events: { emit(event: string, error: Error): unknown }) => DatagramSocket
} {
  // A computed name keeps bundlers from following it to native code.
  return createRequire(import.meta.url)(`node-unix-socket-linux-${process.arch}-gnu`)
}

/** Unless this process is privileged, systemd accepts the message only with `NotifyAccess=all`. */
async function runSystemdNotify(address: string): Promise<void> {
  const env = { ...process.env, NOTIFY_SOCKET: address }
  await promisify(execFile)('systemd-notify', ['--ready'], { env, timeout: PROGRAM_TIMEOUT_MS })
}
