/**
 * Tells systemd that a service with `Type=notify` is ready. By default, systemd listens only to the
 * service's main process, and Node has no Unix datagram sockets, so a package sends the message.
 */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Log } from '../../client/host/log.js'

const MESSAGE = Buffer.from('READY=1')
const PROGRAM_TIMEOUT_MS = 10_000

/** The part of `node-unix-socket` that is used here. */
interface DatagramSocket {
  on(event: 'error', listener: (error: Error) => void): void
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
      reasons.push((error as Error).message)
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
  // A computed name keeps bundlers from following the import to native code.
  const { DgramSocket } = await import(['node-unix-socket'].join())
  const socket: DatagramSocket = new DgramSocket()
  await new Promise<void>((resolve, reject) => {
    socket.on('error', reject)
    socket.sendTo(MESSAGE, 0, MESSAGE.length, path, (error) => (error ? reject(error) : resolve()))
  }).finally(() => socket.close())
}

/** Unless this process is privileged, systemd accepts the message only with `NotifyAccess=all`. */
async function runSystemdNotify(address: string): Promise<void> {
  const env = { ...process.env, NOTIFY_SOCKET: address }
  await promisify(execFile)('systemd-notify', ['--ready'], { env, timeout: PROGRAM_TIMEOUT_MS })
}
