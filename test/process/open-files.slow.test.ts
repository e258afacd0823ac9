/** A member has more clients than file descriptors. */

import { once } from 'node:events'
import { connect as connectHttp2, type IncomingHttpHeaders } from 'node:http2'
import { connect as connectTcp, type Socket } from 'node:net'
import { afterEach, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { FrameType, frame, grpcMessage, PREFACE } from '../support/bytes/http2-bytes.js'
import { COMMAND, ProcessCluster, waitFor } from '../support/processes/process-cluster.js'

jest.setTimeout(120_000)

const FILES = 300
const LIMITED = {
  program: 'sh',
  first: ['-c', `ulimit -n ${FILES}; exec "$@"`, 'sh', process.execPath, COMMAND, 'server'],
}

let cluster: ProcessCluster
let client: Client
const sockets: Socket[] = []

afterEach(async () => {
  client.close()
  for (const socket of sockets.splice(0)) socket.destroy()
  await cluster.stop()
})

/** Sends a request on a new connection. @returns the gRPC status and message. */
async function ask(): Promise<string> {
  const session = connectHttp2(cluster.endpoints[0]!)
  session.on('error', () => {})
  const path = '/etcdserverpb.Maintenance/Status'
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
  })
  stream.on('error', () => {})
  const answer = new Promise<string>((resolve) => {
    const read = (headers: IncomingHttpHeaders) => {
      const status = headers['grpc-status']
      if (status !== undefined) resolve(`${status} ${headers['grpc-message'] ?? ''}`)
    }
    stream.on('response', read).on('trailers', read)
    stream.on('close', () => resolve('closed'))
  })
  stream.resume().end(grpcMessage(Buffer.alloc(0)))
  try {
    return await answer
  } finally {
    session.destroy()
  }
}

/** Connects without sending a request. */
async function idle(): Promise<void> {
  const port = Number(new URL(cluster.endpoints[0]!).port)
  const socket = connectTcp(port, '127.0.0.1')
  sockets.push(socket)
  socket.on('error', () => {}).resume()
  await once(socket, 'connect')
  socket.write(Buffer.concat([PREFACE, frame(FrameType.SETTINGS, 0, 0, Buffer.alloc(0))]))
}

test('the member refuses new clients with a reason, keeps writing, and accepts clients again later', async () => {
  cluster = await ProcessCluster.start(1, { server: LIMITED })
  const [member] = cluster.members
  client = connect({ endpoints: cluster.endpoints, timeoutMs: 15_000 })
  await client.kv.put('k', 'v')
  for (let i = 0; i < FILES; i++) await idle()
  await waitFor('a refusal', async () => (await ask()).startsWith('14 too many connections'))
  await member!.waitForLog('refusing connections')
  // Write more data than fits into one log segment, so that the member has to open another file.
  const value = Buffer.alloc(1_000_000)
  for (let i = 0; i < 70; i++) await client.kv.put('k', value)
  // The member closes connections on which no request has arrived, so there is room again.
  await waitFor('room for a new client', async () => (await ask()).startsWith('0'))
  expect(member!.isUp).toBe(true)
})
