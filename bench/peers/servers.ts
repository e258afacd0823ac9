/** Starts Redis and PostgreSQL on loopback, each with a temporary directory. */

import { execFileSync, type SpawnOptions, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { UsageError } from '../../test/support/command-line.js'
import { endWithParent } from '../../test/support/processes/end-with-parent.js'
import { waitFor } from '../../test/support/processes/process-cluster.js'
import { findPostgres, findTool } from '../../test/support/tools/find-tool.js'

/** PostgreSQL refuses to run as root. */
const UNPRIVILEGED_USER = { uid: 65534, gid: 65534 }

/** A running server. `host` and `port` are the connection options of ioredis and pg. */
export interface PeerServer {
  readonly host: string
  readonly port: number
  /** Ends the process and removes its directory. */
  stop(): Promise<void>
}

/** A server whose process can end, and start again with its data. */
export interface RestartableServer extends PeerServer {
  readonly pid: number | undefined
  end(): Promise<void>
  start(): Promise<void>
}

/**
 * Starts Redis. It syncs every write, so that it loses nothing that it has acknowledged.
 *
 * @throws UsageError if it is not installed.
 */
export async function startRedis(): Promise<RestartableServer> {
  const program = findTool('redis-server', 'REDIS_BIN')
  if (program === undefined)
    throw new UsageError('redis-server is not on the PATH: install Redis, or set REDIS_BIN')
  assertRunnable(program, 'REDIS_BIN')
  const flags = ['--save', '', '--appendonly', 'yes', '--appendfsync', 'always']
  return start(program, createDirectory(), {
    args: (host, port) => ['--bind', host, '--port', port, ...flags],
    readyText: 'Ready to accept connections',
    stopSignal: 'SIGKILL',
  })
}

/**
 * Starts PostgreSQL, with the user `postgres` and no password.
 *
 * @throws UsageError if it is not installed.
 */
export async function startPostgres(): Promise<PeerServer> {
  const program = findPostgres()
  if (program === undefined)
    throw new UsageError('postgres is not on the PATH: install PostgreSQL, or set POSTGRES_BIN')
  assertRunnable(program, 'POSTGRES_BIN')
  const directory = createDirectory()
  const user = process.getuid?.() === 0 ? UNPRIVILEGED_USER : {}
  if (user === UNPRIVILEGED_USER) chmodSync(directory, 0o777)
  const initdb = join(dirname(realpathSync(program)), 'initdb')
  execFileSync(initdb, ['-D', 'data', '-U', 'postgres', '-A', 'trust', '-N'], {
    cwd: directory,
    ...user,
  })
  return start(program, directory, {
    args: (host, port) => ['-D', 'data', '-h', host, '-p', port, '-k', '', '-N', '200'],
    readyText: 'ready to accept connections',
    // The other processes of PostgreSQL would outlive SIGKILL.
    stopSignal: 'SIGQUIT',
    user,
  })
}

function assertRunnable(program: string, variable: string): void {
  const { error } = spawnSync(program, ['--version'])
  if (error !== undefined)
    throw new UsageError(
      `Could not run ${program} (${error.message}): set ${variable} to the program's path`,
    )
}

function createDirectory(): string {
  return mkdtempSync(join(tmpdir(), 'conclave-peer-'))
}

interface StartOptions {
  args(host: string, port: string): string[]
  /** What the program prints when it accepts connections. */
  readonly readyText: string
  readonly stopSignal: NodeJS.Signals
  readonly user?: Pick<SpawnOptions, 'uid' | 'gid'>
}

async function start(
  program: string,
  cwd: string,
  options: StartOptions,
): Promise<RestartableServer> {
  const host = '127.0.0.1'
  const port = (await findFreePorts(1))[0]!
  const launch = () => startProcess(program, options.args(host, String(port)), cwd, options)
  let running = await launch()
  return {
    host,
    port,
    get pid() {
      return running.pid
    },
    end: () => running.end(),
    async start() {
      running = await launch()
    },
    async stop() {
      await running.end()
      rmSync(cwd, { recursive: true, force: true })
    },
  }
}

async function startProcess(program: string, args: string[], cwd: string, options: StartOptions) {
  const env = { ...process.env, LC_ALL: 'C' }
  const child = spawn(program, args, { cwd, env, ...options.user })
  endWithParent(child)
  await once(child, 'spawn')
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      output += text
    })
  await waitFor(`${program} to start`, () => {
    if (child.exitCode !== null) throw new Error(`${program} exited: ${output}`)
    return output.includes(options.readyText)
  })
  return {
    pid: child.pid,
    async end() {
      child.kill(options.stopSignal)
      await closed
    },
  }
}
