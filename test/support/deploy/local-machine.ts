/** Runs the commands of deployment files with their URLs on loopback and their paths in a directory. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '../../../client/index.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { ProcessMember, waitFor } from '../processes/process-cluster.js'

/** Environment variables. */
export type Variables = Record<string, string>

const PORTS = [2379, 2380, 2381]
const OWN_HOSTS = ['0.0.0.0', '127.0.0.1', 'localhost']

/** Parses words of the form `NAME=value`. */
export function parseVariables(words: readonly string[]): Variables {
  return Object.fromEntries(words.map((word) => word.split(/=(.*)/, 2)))
}

/** Stands for one machine, container or pod, which runs one member. */
export class LocalMachine {
  /** The directory that stands for `/`. */
  readonly root = mkdtempSync(join(tmpdir(), 'conclave-deploy-'))
  /** For a member that requires client certificates: a folder that `conclave init` has written. */
  clusterFolder: string | undefined
  readonly #ports: readonly number[]
  readonly #hosts: ReadonlyMap<string, LocalMachine>
  #member: ProcessMember | undefined

  /** Creates machines that know each other by these host names. */
  static async create(...hostNames: string[]): Promise<LocalMachine[]> {
    const ports = await findFreePorts(PORTS.length * hostNames.length)
    const hosts = new Map<string, LocalMachine>()
    for (const name of hostNames)
      hosts.set(name, new LocalMachine(ports.splice(0, PORTS.length), hosts))
    return [...hosts.values()]
  }

  private constructor(ports: readonly number[], hosts: ReadonlyMap<string, LocalMachine>) {
    this.#ports = ports
    this.#hosts = hosts
  }

  /** The member that was started last. */
  get member(): ProcessMember {
    return this.#member!
  }

  /** Returns the loopback URL that stands for a port. @throws for an unknown port. */
  url(port: number): string {
    if (!PORTS.includes(port)) throw new Error(`Port ${port} is not one of ${PORTS}`)
    return `http://127.0.0.1:${this.#ports[PORTS.indexOf(port)]}`
  }

  /** Replaces the URLs and the paths of conclave in a text. @throws for an unknown host. */
  map(text: string): string {
    return text
      .replace(
        /(?<=^|=)\/(etc|opt|var\/lib|var\/backups|usr\/local\/bin)\/conclave\b/gm,
        `${this.root}$&`,
      )
      .replace(/(https?):\/\/([^,\s]+):(\d+)/g, (_, scheme: string, host: string, port: string) => {
        const machine = OWN_HOSTS.includes(host) ? this : this.#hosts.get(host)
        if (machine === undefined) throw new Error(`No machine has the host name ${host}`)
        return machine.url(Number(port)).replace('http', scheme)
      })
  }

  /** Returns a program that runs the mapped command with only these variables and `PATH`. */
  command(words: readonly string[], variables: Variables) {
    const settings = Object.entries(variables).map(([name, value]) => `${name}=${value}`)
    const mapped = [...settings, ...words].map((word) => this.map(word))
    return { program: 'env', first: ['-i', `PATH=${process.env['PATH']}`, ...mapped] }
  }

  /** Writes files to a mapped directory. */
  writeFiles(directory: string, files: Readonly<Record<string, string | Buffer>>): void {
    mkdirSync(this.map(directory), { recursive: true })
    for (const [name, data] of Object.entries(files))
      writeFileSync(join(this.map(directory), name), data)
  }

  /** Starts the member. */
  start(words: readonly string[], variables: Variables): void {
    this.#member = new ProcessMember({
      name: variables['ETCD_NAME'] ?? 'default',
      endpoint: this.url(2379),
      peerUrl: this.url(2380),
      dataDir: this.map(variables['ETCD_DATA_DIR']!),
      args: [],
      server: this.command(words, variables),
    })
    this.#member.start()
  }

  /** Whether a GET request succeeds in time. @throws if the member has exited. */
  async probe(port: number, path: string, timeoutMs = 10_000): Promise<boolean> {
    this.member.assertUp()
    return fetch(this.url(port) + path, { signal: AbortSignal.timeout(timeoutMs) }).then(
      (response) => response.ok,
      () => false,
    )
  }

  /** Waits until the member is ready. */
  waitUntilReady(): Promise<void> {
    return waitFor('/readyz', () => this.probe(2381, '/readyz'))
  }

  /** Calls a function with a client of the member. */
  async withClient<T>(use: (client: ReturnType<typeof connect>) => Promise<T>): Promise<T> {
    const toPath = (name: string) => join(this.clusterFolder!, 'admin', name)
    const client = connect(
      this.clusterFolder === undefined
        ? { endpoints: [this.url(2379)] }
        : {
            endpoints: [this.map('https://localhost:2379')],
            tls: {
              caFile: toPath('ca.pem'),
              certFile: toPath('cert.pem'),
              keyFile: toPath('key.pem'),
            },
          },
    )
    try {
      return await use(client)
    } finally {
      client.close()
    }
  }

  /** Kills the member and deletes the files. */
  async remove(): Promise<void> {
    await this.#member?.end()
    rmSync(this.root, { recursive: true, force: true })
  }
}
