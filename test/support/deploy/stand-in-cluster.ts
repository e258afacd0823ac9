/**
 * Runs `conclave deploy` and the real scripts of a folder against three hosts, each with its own
 * directory and a real member in this process. Other programs, such as `ssh` and `systemctl`, are
 * stand-ins: they send their arguments here, and run the shell text that comes back.
 */

import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { toCommandLine } from '../../../cli/cluster/deploy/shell.js'
import { parseServerCommand } from '../../../cli/members/server/server-options.js'
import { type Server, startServer } from '../../../server/start-server.js'
import { cleanups } from '../cleanups.js'
import type { Tools } from '../skip.js'
import { findTool } from '../tools/find-tool.js'
import { runInProcess } from '../tools/own-command.js'
import { LocalMachine, type Variables } from './local-machine.js'

/** What the scripts and the stand-ins need. */
export const STAND_IN_TOOLS: Tools = {
  'Linux, and a group with the id of the user':
    process.platform === 'linux' && process.getuid!() === process.getgid!(),
  bash: findTool('bash', 'BASH_BIN'),
  curl: findTool('curl', 'CURL_BIN'),
}

/** Returns the shell text that stands for a program. Throwing makes it fail. */
export type StandIn = (args: string[], host: StandInHost) => Promise<string> | string

/** A machine or a pod. */
export class StandInHost {
  server: Server | undefined
  /** The variables of the last start. */
  variables: Variables = {}
  starts = 0
  /** Whether the service manager reports a running member, although there is none that works. */
  isStuck = false

  constructor(
    readonly id: string,
    readonly machine: LocalMachine,
  ) {}

  /** Moves the paths in a script to this host's directory. */
  mapPaths(script: string): string {
    return script.replace(
      /\/(etc|var\/lib|var\/backups)\/(conclave|systemd)/g,
      `${this.machine.root}$&`,
    )
  }

  /** Starts the member, unless it runs. */
  async start(variables: Variables): Promise<void> {
    if (this.server) return
    const mapped = Object.entries(variables).map(([name, value]) => [name, this.machine.map(value)])
    const { options } = parseServerCommand([], Object.fromEntries(mapped))
    this.server = await startServer({ ...options, heartbeatIntervalMs: 50, electionTimeoutMs: 500 })
    this.variables = variables
    this.starts++
  }

  async stop(): Promise<void> {
    await this.server?.stop()
    this.server = undefined
    this.isStuck = false
  }
}

/** The hosts of one folder, until the test ends. */
export class StandInCluster {
  /** Chooses the commands on hosts that fail: instead of their work, or after it. */
  fault: (host: StandInHost, command: string) => 'before' | 'after' | undefined = () => undefined
  readonly #programs = new Map<string, StandIn>()
  readonly #bin: string
  readonly #listener = createServer((socket) => {
    let text = ''
    socket.setEncoding('utf8').on('data', async (part) => {
      text += part
      const [count, program, id, ...args] = text.split('\0').slice(0, -1)
      if (id === undefined || args.length < Number(count)) return
      try {
        socket.end(await this.#programs.get(program!)!(args, this.find(id)))
      } catch (error) {
        socket.end(`${toCommandLine('echo', String(error))} >&2; exit 1`)
      }
    })
  })

  static async create(folder: string): Promise<StandInCluster> {
    const { endpoints } = JSON.parse(readFileSync(join(folder, 'cluster.json'), 'utf8'))
    const names = (endpoints as string[]).map((url) => new URL(url).hostname)
    const hosts = (await LocalMachine.create(...names)).map((machine, i) => {
      machine.clusterFolder = folder
      return new StandInHost(names[i]!.split('.')[0]!, machine)
    })
    const cluster = new StandInCluster(folder, hosts)
    await once(cluster.#listener.listen(0, '127.0.0.1'), 'listening')
    cleanups.push(async () => {
      cluster.#listener.close()
      await Promise.all(hosts.map((host) => host.stop().then(() => host.machine.remove())))
    })
    cluster.addProgram('conclave', async (args, { machine }) => {
      const { code, stderr } = await runInProcess(args.map((word) => machine.map(word)))
      if (code !== 0) throw new Error(stderr)
      return ''
    })
    cluster.addProgram('node', (args, { machine }) =>
      toCommandLine(process.execPath, ...args.map((word) => machine.map(word))),
    )
    // The real one would also wait for the files of other tests.
    cluster.addScript('sync', '')
    return cluster
  }

  private constructor(
    readonly folder: string,
    readonly hosts: readonly StandInHost[],
  ) {
    this.#bin = join(folder, '..', 'bin')
    mkdirSync(this.#bin)
  }

  /** The variables with which a script finds the stand-ins. */
  get env(): Variables {
    return { PATH: `${this.#bin}:/usr/bin:/bin` }
  }

  find(id: string): StandInHost {
    return this.hosts.find((host) => host.id === id)!
  }

  addScript(name: string, script: string, shell = '/bin/sh'): void {
    writeFileSync(join(this.#bin, name), `#!${shell}\n${script}\n`, { mode: 0o755 })
  }

  addProgram(name: string, standIn: StandIn): void {
    const { port } = this.#listener.address() as AddressInfo
    this.#programs.set(name, standIn)
    const script = `exec 3<>/dev/tcp/127.0.0.1/${port} || exit 1
      printf '%s\\0' $# ${name} "$ON_HOST" "$@" >&3
      read -r -d '' reply <&3; exec 3<&-; eval "$reply"`
    this.addScript(name, script, STAND_IN_TOOLS['bash'] as string)
  }

  /** Returns the shell text that runs a command line on a host, or fails as {@link fault} says. */
  runOn(host: StandInHost, line: string, description = line): string {
    const fault = this.fault(host, description)
    if (fault === 'before') return 'exit 255'
    return `export ON_HOST=${host.id}; ${host.mapPaths(line)}${fault ? '; exit 255' : ''}`
  }

  /** Waits for a member. @throws if it cannot become ready. */
  async waitUntilReady({ server, id }: StandInHost): Promise<void> {
    if (!server || this.hosts.filter((host) => host.server).length < 2)
      throw new Error(`${id} is not ready`)
    await server.ready()
  }

  /** Runs `conclave deploy`, and answers its question with yes. */
  async deploy(...args: string[]): Promise<{ isOk: boolean; output: string }> {
    const options = { env: this.env, stdin: 'y\n' }
    const result = await runInProcess(['deploy', '--dir', this.folder, ...args], options)
    return { isOk: result.code === 0, output: result.stdout + result.stderr }
  }

  /** Like {@link deploy}, but returns the output. @throws if it fails. */
  async mustDeploy(...args: string[]): Promise<string> {
    const { isOk, output } = await this.deploy(...args)
    if (isOk) return output
    throw new Error(output)
  }

  /** Changes a file of the folder. */
  edit(path: string, change: (text: string) => string): void {
    writeFileSync(join(this.folder, path), change(readFileSync(join(this.folder, path), 'utf8')))
  }

  async write(value: string): Promise<void> {
    await this.hosts[0]!.machine.withClient(({ kv }) => kv.put('key', value))
  }

  /** Returns the value that each running member serves. */
  read(hosts = this.hosts): Promise<(string | undefined)[]> {
    const running = hosts.filter(({ server }) => server)
    return Promise.all(
      running.map(({ machine }) =>
        machine.withClient(async ({ kv }) => (await kv.get('key'))?.text()),
      ),
    )
  }

  /** Writes a value, saves a backup with it, and returns the path. */
  async save(value: string): Promise<string> {
    await this.write(value)
    const path = join(this.folder, '..', `${value}.db`)
    await this.hosts[0]!.machine.withClient(({ maintenance }) => maintenance.saveSnapshot(path))
    return path
  }
}
