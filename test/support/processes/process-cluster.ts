/**
 * Clusters of server processes on loopback, for tests, benchmarks and examples. They run our server
 * or etcd. Members can be killed, paused, restarted and added.
 *
 * Our members run the compiled command, `dist/server/cli/main.js`, whose path is relative to the
 * current directory.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { TlsOptions } from '../../../client/host/transport.js'
import { GrpcTransport } from '../../../client/host/transport-grpc.js'
import type { StatusResponse } from '../../../client/wire/generated/rpc.js'
import { Maintenance } from '../../../client/wire/methods.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { endWithParent } from './end-with-parent.js'
import { getChildEnvironment } from './environment.js'
import { pauseProcess } from './pause-process.js'

/** The compiled command. */
export const COMMAND = resolve('dist/server/cli/main.js')

const POLL_INTERVAL_MS = 50
const WAIT_TIMEOUT_MS = 60_000
/** Bytes of stderr that are kept for each process. */
const STDERR_LENGTH_MAX = 20_000

/** A program that runs a member and understands etcd's flags. */
export interface ServerProgram {
  readonly program: string
  /** Arguments in front of the flags. */
  readonly first: readonly string[]
}

/** Our server, as compiled in `dist`. */
export const OUR_COMMAND: ServerProgram = { program: process.execPath, first: [COMMAND, 'server'] }

/** An etcd binary as a server program. */
export function etcdServer(program: string): ServerProgram {
  return { program, first: ['--logger=zap'] }
}

/** A running cluster, whether in this process or in others. */
export interface RunningCluster {
  readonly endpoints: string[]
  stop(): Promise<void>
}

/** Where a member listens, where it stores its data, and how it is started. */
export interface MemberOptions {
  readonly name: string
  /** URL at which clients reach the member. */
  readonly endpoint: string
  /** Advertised peer URL. */
  readonly peerUrl: string
  readonly dataDir: string
  readonly args: readonly string[]
  /** Default: {@link OUR_COMMAND}. */
  readonly server?: ServerProgram | undefined
  /** TLS options for connections to the client URL. */
  readonly tls?: TlsOptions | undefined
}

/** Options for {@link ProcessMember.start}. */
export interface StartOptions {
  readonly server?: ServerProgram
  readonly flags?: readonly string[]
}

/** A member and its current process. The object stays the same across restarts. */
export class ProcessMember {
  readonly name: string
  readonly endpoint: string
  readonly peerUrl: string
  readonly dataDir: string
  readonly #args: readonly string[]
  readonly #server: ServerProgram
  readonly #tls: TlsOptions | undefined
  #child: ChildProcess | undefined
  #stderr = ''
  #exitCode: number | null | undefined
  #exitSignal: NodeJS.Signals | null = null
  #startError: Error | undefined

  constructor(options: MemberOptions) {
    this.name = options.name
    this.endpoint = options.endpoint
    this.peerUrl = options.peerUrl
    this.dataDir = options.dataDir
    this.#args = options.args
    this.#server = options.server ?? OUR_COMMAND
    this.#tls = options.tls
  }

  get isUp(): boolean {
    return this.#child !== undefined
  }

  /** The last 20 kB that the current or last process wrote to stderr. */
  get stderr(): string {
    return this.#stderr
  }

  /**
   * Waits until {@link stderr} contains the text or matches the pattern. A line that the process
   * wrote first can arrive after its response or its exit, because these take other channels.
   */
  async waitForLog(expected: string | RegExp): Promise<void> {
    const isLogged = () =>
      typeof expected === 'string' ? this.#stderr.includes(expected) : expected.test(this.#stderr)
    await waitFor(`${expected} in the log of ${this.name}`, isLogged).catch((error: Error) => {
      throw new Error(`${error.message}, which has: ${this.#stderr}`)
    })
  }

  /** Starts the process. `server` and the additional `flags` apply to this start only. */
  start({ server = this.#server, flags = [] }: StartOptions = {}): void {
    if (this.#child !== undefined) throw new Error(`Member ${this.name} is already running`)
    const { program, first } = server
    if (first.includes(COMMAND) && !existsSync(COMMAND))
      throw new Error(`${COMMAND} does not exist: run npm run build first`)
    const child = spawn(program, [...first, ...this.#args, ...flags], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: getChildEnvironment(),
    })
    endWithParent(child)
    this.#child = child
    this.#stderr = ''
    this.#exitCode = undefined
    this.#startError = undefined
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-STDERR_LENGTH_MAX)
    })
    child.once('error', (error) => {
      if (child.pid !== undefined) return
      this.#child = undefined
      this.#startError = error
    })
    child.once('exit', (code, signal) => {
      if (this.#child !== child) return
      this.#child = undefined
      this.#exitCode = code
      this.#exitSignal = signal
    })
  }

  /** Exit code of the last process, null after a signal; undefined while one runs. */
  get exitCode(): number | null | undefined {
    return this.#exitCode
  }

  /** Process id, while the member runs. */
  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** Sends a signal to the process. */
  signal(signal: Exclude<NodeJS.Signals, 'SIGSTOP'>): void {
    this.#child?.kill(signal)
  }

  /** Pauses the process, if one runs, and waits until it has stopped. SIGCONT resumes it. */
  async pause(): Promise<void> {
    if (this.pid !== undefined) await pauseProcess(this.pid)
  }

  /**
   * Sends a signal that ends the process, and waits until it has exited.
   *
   * @returns the exit code; null if the signal killed the process, or if none was running.
   */
  async end(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<number | null> {
    const child = this.#child
    if (child === undefined) return null
    const ended = new Promise<number | null>((done) => child.once('exit', (code) => done(code)))
    child.kill(signal)
    return ended
  }

  /** @throws if the process has exited or was not started; `cause` is the error from `spawn`. */
  assertUp(): void {
    if (!this.isUp) throw new Error(this.describeExit(), { cause: this.#startError })
  }

  /** Says how the last process ended, and what it wrote to stderr. */
  describeExit(): string {
    const status = this.#exitSignal ?? `code ${this.#exitCode}`
    return `Member ${this.name} exited: ${this.#startError?.message ?? `${this.#stderr} (${status})`}`
  }

  /** The member's status; undefined if it does not respond. */
  async status(timeoutMs = 1000): Promise<StatusResponse | undefined> {
    const channel = this.#connect()
    try {
      return await channel.call(Maintenance.status, {}, { timeoutMs })
    } catch {
      return undefined
    } finally {
      channel.close()
    }
  }

  /** The member's id. @throws if it does not respond. */
  async id(): Promise<bigint> {
    const status = await this.status(WAIT_TIMEOUT_MS)
    if (status?.header === undefined) throw new Error(`Member ${this.name} does not respond`)
    return status.header.memberId
  }

  /** Hash of the whole store. @throws if the member does not respond. */
  async hashKv(): Promise<number> {
    const channel = this.#connect()
    try {
      return (await channel.call(Maintenance.hashKV, {}, { timeoutMs: WAIT_TIMEOUT_MS })).hash
    } finally {
      channel.close()
    }
  }

  #connect() {
    return new GrpcTransport().connect(this.endpoint, this.#tls && { tls: this.#tls })
  }
}

/** Maps the URL that a member listens on to the one that it advertises, such as a proxy's. */
export interface AddressMapping {
  client(name: string, url: string): Promise<string>
  peer(name: string, url: string): Promise<string>
  /** Called with the members before they are started. */
  onMembersCreated?(members: readonly ProcessMember[]): void
}

const DIRECT_ADDRESSES: AddressMapping = {
  client: async (_name, url) => url,
  peer: async (_name, url) => url,
}

/** Options for {@link ProcessCluster.start}. */
export interface ProcessClusterOptions {
  /** Flags for every member; a function gets the client URL of each. */
  readonly flags?: readonly string[] | ((endpoint: string) => readonly string[])
  /** Default: {@link OUR_COMMAND}. */
  readonly server?: ServerProgram
  /** Default: members advertise the URLs that they listen on. */
  readonly addresses?: AddressMapping
  /** TLS options for connections to the members. Their certificates must be named in `flags`. */
  readonly tls?: TlsOptions
  /** Whether peer URLs use https. `flags` must name certificates or have `--peer-auto-tls`. */
  readonly peerTls?: boolean
  /** Names of the members. Default: m1, m2, … */
  readonly names?: readonly string[]
}

interface MemberAddresses {
  readonly name: string
  readonly client: string
  readonly peer: string
  readonly advertisedClient: string
  readonly advertisedPeer: string
}

/** A cluster of member processes, with its data in a temporary directory. */
export class ProcessCluster implements RunningCluster {
  readonly #members: ProcessMember[] = []
  readonly #directory: string
  readonly #options: ProcessClusterOptions

  /** Starts `size` members and waits until all agree on a leader. */
  static async start(size: number, options: ProcessClusterOptions = {}): Promise<ProcessCluster> {
    const directory = await mkdtemp(join(tmpdir(), 'conclave-'))
    const cluster = new ProcessCluster(directory, options)
    try {
      const addresses = await cluster.#allocateAddresses(size)
      const initialCluster = addresses
        .map(({ name, advertisedPeer }) => `${name}=${advertisedPeer}`)
        .join(',')
      for (const one of addresses) cluster.#createMember(one, initialCluster, 'new')
      options.addresses?.onMembersCreated?.(cluster.members)
      for (const member of cluster.members) member.start()
      await cluster.leader(true)
    } catch (error) {
      await cluster.stop()
      throw error
    }
    return cluster
  }

  private constructor(directory: string, options: ProcessClusterOptions) {
    this.#directory = directory
    this.#options = options
  }

  /** All members, including those that are not running. */
  get members(): readonly ProcessMember[] {
    return this.#members
  }

  /** Members whose process is running. */
  get up(): ProcessMember[] {
    return this.#members.filter((member) => member.isUp)
  }

  /** Client URLs of all members. */
  get endpoints(): string[] {
    return this.#members.map((member) => member.endpoint)
  }

  /** Creates a member that can join. It is not started, and has not been added to the cluster. */
  async prepareMember(): Promise<ProcessMember> {
    const [addresses] = await this.#allocateAddresses(1)
    const { name, advertisedPeer } = addresses!
    const known = this.up.map((member) => `${member.name}=${member.peerUrl}`)
    const initialCluster = [...known, `${name}=${advertisedPeer}`].join(',')
    return this.#createMember(addresses!, initialCluster, 'existing')
  }

  /**
   * Waits until all running members agree on a leader, and returns it.
   *
   * @param isEndFatal fail at once if a member exits in the meantime.
   */
  async leader(isEndFatal = false): Promise<ProcessMember> {
    let found: ProcessMember | undefined
    let ended: ProcessMember | undefined
    try {
      await waitFor('a leader', async () => {
        if (isEndFatal) ended = this.#members.find((member) => !member.isUp)
        found = await findAgreedLeader(this.up)
        return found !== undefined || ended !== undefined
      })
    } catch (error) {
      throw new Error(`${(error as Error).message}: ${await describeMembers(this.members)}`)
    }
    ended?.assertUp()
    return found!
  }

  /**
   * Kills all members at once, as a power cut would, and restarts them with their data.
   *
   * @param hasUsers whether authentication is enabled. The cluster then does not tell this method
   *   its leader, so it returns at once.
   */
  async restart(hasUsers = false): Promise<void> {
    await Promise.all(this.members.map((member) => member.end('SIGKILL')))
    for (const member of this.members) member.start()
    if (!hasUsers) await this.leader()
  }

  /** Ends all processes and removes the data. */
  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => member.end('SIGKILL')))
    await rm(this.#directory, { recursive: true, force: true })
  }

  async #allocateAddresses(count: number): Promise<MemberAddresses[]> {
    const { addresses: mapping = DIRECT_ADDRESSES, names = [], tls, peerTls } = this.#options
    const ports = await findFreePorts(2 * count)
    return Promise.all(
      Array.from({ length: count }, async (_, i) => {
        const number = this.#members.length + i
        const name = names[number] ?? `m${number + 1}`
        const client = `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${ports[i]}`
        const peer = `${peerTls ? 'https' : 'http'}://127.0.0.1:${ports[count + i]}`
        const advertisedClient = await mapping.client(name, client)
        return {
          ...{ name, client, peer, advertisedClient },
          advertisedPeer: await mapping.peer(name, peer),
        }
      }),
    )
  }

  #createMember(
    { name, client, peer, advertisedClient, advertisedPeer }: MemberAddresses,
    initialCluster: string,
    state: 'new' | 'existing',
  ): ProcessMember {
    const { flags = [], server, tls } = this.#options
    const dataDir = join(this.#directory, name)
    const args = [
      `--name=${name}`,
      `--data-dir=${dataDir}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${advertisedClient}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${advertisedPeer}`,
      `--initial-cluster=${initialCluster}`,
      `--initial-cluster-state=${state}`,
      '--log-level=warn',
      ...(typeof flags === 'function' ? flags(client) : flags),
    ]
    const addresses = { endpoint: client, peerUrl: advertisedPeer }
    const member = new ProcessMember({ name, ...addresses, dataDir, args, server, tls })
    this.#members.push(member)
    return member
  }
}

/** Returns the leader, if all these members respond and agree on it. */
export async function findAgreedLeader(
  members: readonly ProcessMember[],
): Promise<ProcessMember | undefined> {
  // Each request opens a connection, and callers poll while the members need the processor.
  const first = await members[0]?.status()
  if (!first?.leader) return undefined
  const answers = [first, ...(await Promise.all(members.slice(1).map((member) => member.status())))]
  const leaders = new Set(answers.map((answer) => answer?.leader ?? 0n))
  const at = answers.findIndex((answer) => answer?.header?.memberId === answer?.leader)
  return leaders.size === 1 && !leaders.has(0n) ? members[at] : undefined
}

/** Describes which leader each member follows, for the error message after a timeout. */
async function describeMembers(members: readonly ProcessMember[]): Promise<string> {
  const descriptions = members.map(async (member) => {
    if (!member.isUp) return member.describeExit()
    const { leader, raftTerm, header } = (await member.status()) ?? {}
    if (header === undefined) return `${member.name} does not respond; ${member.stderr.slice(-500)}`
    return `${member.name} is ${header.memberId} and follows ${leader} in term ${raftTerm}`
  })
  return (await Promise.all(descriptions)).join('; ')
}

/** Polls until the condition holds. @throws if it does not within `timeoutMs`, 60 s by default. */
export async function waitFor(
  description: string,
  condition: () => boolean | Promise<boolean>,
  timeoutMs = WAIT_TIMEOUT_MS,
): Promise<void> {
  const untilMs = performance.now() + timeoutMs
  while (!(await condition())) {
    if (performance.now() > untilMs)
      throw new Error(`Timed out after ${timeoutMs} ms waiting for ${description}`)
    await new Promise((done) => setTimeout(done, POLL_INTERVAL_MS))
  }
}
