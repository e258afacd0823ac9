/** Members shut down in time, whatever their clients do. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, jest, test } from '@jest/globals'
import { findFreePorts, isPortFree } from '../../server/host/network/free-port.js'
import { encodeRequestHeaders, FrameType, frame, PREFACE } from '../support/bytes/http2-bytes.js'
import { cleanups } from '../support/cleanups.js'
import { findConsecutivePorts } from '../support/processes/consecutive-ports.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { COMMAND, ProcessCluster, waitFor } from '../support/processes/process-cluster.js'

jest.setTimeout(60_000)

const WATCH = Buffer.concat([
  PREFACE,
  frame(FrameType.SETTINGS, 0, 0, Buffer.alloc(0)),
  frame(FrameType.HEADERS, 4, 1, encodeRequestHeaders('h:1', '/etcdserverpb.Watch/Watch')),
])

/** A client with an open watch that never closes its connection. */
async function stubbornClient(endpoint: string): Promise<Socket> {
  const port = Number(new URL(endpoint).port)
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
  cleanups.push(() => socket.destroy())
  socket.on('error', () => {})
  socket.write(WATCH)
  await once(socket, 'data')
  return socket
}

describe('a member', () => {
  test('exits after SIGTERM even if clients neither read nor close their connections', async () => {
    const cluster = await ProcessCluster.start(1)
    cleanups.push(() => cluster.stop())
    const reads = await stubbornClient(cluster.endpoints[0]!)
    const paused = await stubbornClient(cluster.endpoints[0]!)
    reads.resume()
    paused.pause()
    expect(await cluster.members[0]!.end('SIGTERM')).toBe(0)
  })

  test('exits at once after a second, different signal', async () => {
    const cluster = await ProcessCluster.start(1)
    cleanups.push(() => cluster.stop())
    const [member] = cluster.members
    const socket = await stubbornClient(cluster.endpoints[0]!)
    member!.signal('SIGINT')
    // The server sends GOAWAY when it starts to shut down.
    await once(socket, 'data')
    expect(await member!.end('SIGTERM')).toBe(1)
  })

  test('shuts down gracefully after SIGHUP', async () => {
    const program = { program: 'env', first: ['-u', '_', process.execPath, COMMAND, 'server'] }
    const cluster = await ProcessCluster.start(1, { server: program })
    cleanups.push(() => cluster.stop())
    const [member] = cluster.members
    member!.signal('SIGHUP')
    await waitFor('the member to stop', () => member!.exitCode !== undefined)
    expect(member!.exitCode).toBe(0)
  })

  test('ignores SIGHUP if it was started with nohup', async () => {
    const nohup = ['-c', 'nohup "$0" "$@"', process.execPath, COMMAND, 'server']
    const program = { program: 'bash', first: nohup }
    const cluster = await ProcessCluster.start(1, { server: program })
    cleanups.push(() => cluster.stop())
    const [member] = cluster.members
    member!.signal('SIGHUP')
    // If it had not ignored SIGHUP, this second signal would make it exit with code 1.
    expect(await member!.end('SIGTERM')).toBe(0)
  })
})

describe('conclave up', () => {
  async function up(): Promise<{ child: ChildProcess; directory: string; ports: number[] }> {
    const directory = await mkdtemp(join(tmpdir(), 'conclave-up-'))
    // A member closes its ports before it writes its last files.
    cleanups.push(() => rm(directory, { recursive: true, force: true, maxRetries: 10 }))
    const port = await findConsecutivePorts(2)
    const args = ['up', '--size=1', `--port=${port}`, `--data-dir=${directory}`]
    const child = spawn(process.execPath, [COMMAND, ...args], {
      stdio: ['ignore', 'pipe', 'inherit'],
      // `_` names the command that the shell started. If that is nohup, the program ignores SIGHUP.
      env: { ...process.env, _: '' },
    })
    endWithParent(child)
    cleanups.push(() => child.kill('SIGKILL'))
    const [line] = await once(child.stdout!, 'data')
    expect(String(line)).toContain('ready')
    return { child, directory, ports: [port, port + 1] }
  }

  async function released(ports: readonly number[]): Promise<void> {
    await waitFor('the ports of the member', async () => {
      const free = await Promise.all(ports.map(isPortFree))
      return free.every(Boolean)
    })
  }

  test.each(['SIGTERM', 'SIGHUP'] as const)('stops its members on %s', async (signal) => {
    const { child, ports } = await up()
    child.kill(signal)
    const [code] = await once(child, 'exit')
    expect(code).toBe(0)
    await released(ports)
  })

  test('rejects data from a cluster with a different size or different ports', async () => {
    const { child, directory, ports } = await up()
    child.kill('SIGTERM')
    await once(child, 'exit')
    const [port] = await findFreePorts(1)
    for (const flags of [['--size=3', `--port=${ports[0]}`], ['--size=1', `--port=${port}`], []]) {
      const args = [COMMAND, 'up', `--data-dir=${directory}`, ...flags]
      const { status, stderr } = spawnSync(process.execPath, args, {
        encoding: 'utf8',
        timeout: 30_000,
      })
      expect(stderr).toContain(`was started with --size 1 --port ${ports[0]}. Use these flags`)
      expect(status).toBe(1)
    }
    expect(await readdir(directory)).toEqual(['infra1'])
  })

  test('leaves no member running when it is killed', async () => {
    const { child, ports } = await up()
    child.kill('SIGKILL')
    await released(ports)
  })
})
