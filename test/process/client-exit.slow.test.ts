/**
 * A closed client does not keep its process alive, whatever it was doing.
 *
 * Each case runs in a separate process with the compiled client. It starts every kind of call and
 * closes the client. Each call must then fail with `closed`, and the process must exit without
 * unhandled rejections.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect as connectTcp, createServer, type Server, type Socket } from 'node:net'
import { dirname, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { type ConnectOptions, connect } from '../../client/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { pauseProcess } from '../support/processes/pause-process.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'

const root = resolve(dirname(fileURLToPath(import.meta.url)), '../..')
const clientModule = pathToFileURL(resolve(root, 'dist/client/index.js')).href

/** The program that each case runs. Its argument contains the options of the client. */
const PROGRAM = `
const { connect } = await import(${JSON.stringify(clientModule)})
const client = connect(JSON.parse(process.argv[1]))
const outcomes = []
const record = (call) =>
  call.then(() => outcomes.push('done'), (error) => outcomes.push(error.code))
const calls = [
  record(client.kv.get('k')),
  record(client.kv.put('k', 'v')),
  record(client.lease.grant(5)),
  record(client.lease.keepAliveOnce(1n)),
  record((async () => { for await (const _ of client.watch('k')) break })()),
  record(new Promise((_, reject) => client.lease.keepAlive(1n, { onLost: reject }))),
]
setTimeout(() => client.close(), 300)
await Promise.all(calls)
console.log(outcomes.join(' '))
`

/** Length of the accept queue. */
const QUEUE_MAX = 1

/**
 * A listener that is paused with SIGSTOP: when its accept queue is full, connection attempts get no
 * response.
 */
const LISTENER = `
const server = require('node:net').createServer()
server.listen(0, '127.0.0.1', ${QUEUE_MAX}, () => console.log(server.address().port))
`

/**
 * A program whose client has a pipeline session. It puts a key, prints `ready`, waits for input,
 * and closes the client during calls. The last line that it prints is the time from `close()` to
 * its exit in milliseconds.
 */
const PIPELINE_PROGRAM = `
const { connect } = await import(${JSON.stringify(clientModule)})
const client = connect(JSON.parse(process.argv[1]))
await client.kv.put('k', 'v')
console.log('ready', client.guarantees.transport)
await new Promise((resolve) => process.stdin.once('data', resolve))
process.stdin.destroy()
const outcomes = {}
const record = (call) => call.then(() => 'done', ({ code }) => code).then((outcome) => {
  outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
})
const calls = Array.from({ length: 300 }, (_, i) =>
  record(i % 3 === 0 ? client.kv.get('k') : client.kv.put('k', String(i))))
await Promise.race([calls[0], new Promise((resolve) => setTimeout(resolve, 100))])
const closedMs = performance.now()
client.close()
process.on('exit', () => console.log(Math.round(performance.now() - closedMs)))
await Promise.all(calls)
console.log(JSON.stringify(outcomes))
`

/** Maximum time from close() to the exit of the process. */
const CLOSED_MS_MAX = 2_000

/** Timeout of a process. */
const TIMEOUT_MS = 20_000

interface Ended {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

function run(
  options: ConnectOptions,
  program = PROGRAM,
  onReady: (child: ChildProcess) => void = () => {},
): Promise<Ended> {
  const args = ['--input-type=module', '-e', program, JSON.stringify(options)]
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'pipe'] })
  endWithParent(child)
  const last = setTimeout(() => child.kill('SIGKILL'), TIMEOUT_MS)
  let stdout = ''
  let stderr = ''
  child.stdout.on('data', (bytes) => {
    stdout += bytes
    if (bytes.includes('ready')) onReady(child)
  })
  child.stderr.on('data', (bytes) => {
    stderr += bytes
  })
  return new Promise((resolveEnded, reject) => {
    child.once('error', reject)
    child.once('close', (code) => {
      clearTimeout(last)
      resolveEnded({ code, stdout, stderr })
    })
  })
}

describe('a process exits if its client is closed', () => {
  let silent: Server
  let silentAddress: string
  let unusedAddress: string
  let full: ChildProcess
  let fullAddress: string
  const sockets = new Set<Socket>()

  beforeAll(async () => {
    silent = createServer((socket) => {
      sockets.add(socket)
      socket.on('error', () => {})
    })
    await new Promise<void>((listening) => silent.listen(0, '127.0.0.1', listening))
    const address = silent.address()
    if (address === null || typeof address === 'string') throw new Error('no port')
    silentAddress = `127.0.0.1:${address.port}`
    full = spawn(process.execPath, ['-e', LISTENER], { stdio: ['ignore', 'pipe', 'inherit'] })
    endWithParent(full)
    const port = Number(await once(full.stdout!, 'data'))
    await pauseProcess(full.pid!)
    fullAddress = `127.0.0.1:${port}`
    for (let i = 0; i < QUEUE_MAX + 4; i++) {
      const socket = connectTcp(port, '127.0.0.1')
      socket.on('error', () => {})
      sockets.add(socket)
    }
    unusedAddress = `127.0.0.1:${(await findFreePorts(1))[0]}`
  })
  afterAll(async () => {
    full?.kill('SIGKILL')
    for (const socket of sockets) socket.destroy()
    await new Promise((closed) => silent.close(closed))
  })

  test.each<[string, () => ConnectOptions]>([
    ['while a member does not respond to calls', () => ({ endpoints: silentAddress })],
    ['while a connection is pending', () => ({ endpoints: fullAddress })],
    ['during the pause before a retry', () => ({ endpoints: unusedAddress })],
    [
      'during authentication',
      () => ({ endpoints: silentAddress, auth: { username: 'a', password: 'b' } }),
    ],
    ['during a TLS handshake', () => ({ endpoints: silentAddress, tls: true })],
    ['during a DNS lookup', () => ({ discovery: { domain: 'nobody.invalid' } })],
    [
      'between two updates of the member list',
      () => ({ endpoints: unusedAddress, syncIntervalMs: 60_000 }),
    ],
  ])(
    '%s',
    async (_when, options) => {
      const ended = await run({ env: {}, timeoutMs: 60_000, ...options() })
      expect(ended).toMatchObject({ code: 0, stderr: '' })
      expect(ended.stdout.trim().split(' ')).toHaveLength(6)
      expect(ended.stdout).not.toContain('done')
    },
    TIMEOUT_MS + 5_000,
  )
})

describe('a process exits if its client with a pipeline session is closed', () => {
  let cluster: ProcessCluster
  beforeAll(async () => {
    cluster = await ProcessCluster.start(1)
  }, 60_000)
  afterAll(() => cluster.stop())

  /** Runs the program. @returns the number of calls by outcome. */
  async function closeDuringCalls(
    onReady: (child: ChildProcess) => void,
  ): Promise<Record<string, number>> {
    const options: ConnectOptions = { env: {}, endpoints: cluster.endpoints, pipeline: 'require' }
    const { code, stderr, stdout } = await run(options, PIPELINE_PROGRAM, onReady)
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    const [ready, outcomes, livedMs] = stdout.trim().split('\n')
    expect(ready).toBe('ready pipeline')
    expect(Number(livedMs)).toBeLessThan(CLOSED_MS_MAX)
    return JSON.parse(outcomes!) as Record<string, number>
  }

  test('during calls; all calls settle, and the session is revoked', async () => {
    const outcomes = await closeDuringCalls((child) => child.stdin?.write('go'))
    expect((outcomes['done'] ?? 0) + (outcomes['closed'] ?? 0)).toBe(300)
    const client = connect({ endpoints: cluster.endpoints, pipeline: 'off' })
    await waitFor('no lease', async () => (await client.lease.list()).length === 0)
    client.close()
  }, 60_000)

  test('while its member is paused', async () => {
    const member = cluster.members[0]!
    const outcomes = await closeDuringCalls(async (child) => {
      await member.pause()
      child.stdin?.write('go')
    }).finally(() => member.signal('SIGCONT'))
    expect(outcomes).toEqual({ closed: 300 })
  }, 60_000)
})
