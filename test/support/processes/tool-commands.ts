/** Runs members and commands in the test's process, on loopback ports. */

import { runCommand } from '../../../cli/run-command.js'
import { silentLog } from '../../../client/host/log.js'
import type { ConnectOptions } from '../../../client/index.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { type ServerOptions, startServer } from '../../../server/start-server.js'
import { cleanups } from '../cleanups.js'
import { connectPatiently } from '../client/patient.js'
import { createTerminal } from '../tools/own-command.js'

/** Creates a client that closes after the test. */
export function connectTo(url: string, options: ConnectOptions = {}) {
  const client = connectPatiently({ endpoints: [url], env: {}, log: silentLog, ...options })
  cleanups.push(() => client.close())
  return client
}

/** Starts a cluster of one member. */
export async function startMember(options: ServerOptions = {}) {
  const [port] = await findFreePorts(1)
  const url = `${options.certFile ? 'https' : 'http'}://127.0.0.1:${port}`
  const server = await startServer({
    storage: 'memory',
    listenClientUrls: [url],
    advertiseClientUrls: [url],
    listenPeerUrls: ['http://127.0.0.1:0'],
    log: silentLog,
    ...options,
  })
  cleanups.push(() => server.stop())
  await server.ready()
  return { server, url, client: connectTo(url) }
}

/** Starts a command, whose words are separated by spaces. It is interrupted after the test. */
export function start(endpoints: string, line: string) {
  const { output, terminal } = createTerminal()
  const ended = runCommand([...line.split(' '), `--endpoints=${endpoints}`], terminal).then(
    (code) => ({ code, ...output }),
  )
  const interrupt = () => {
    process.emit('SIGINT')
    return ended
  }
  cleanups.push(interrupt)
  return { output, ended, interrupt }
}

/** Runs a command to its end. */
export function run(endpoints: string, line: string) {
  return start(endpoints, line).ended
}
