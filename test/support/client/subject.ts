/**
 * Runs the client's tests for one subject, such as watches, against every selected server.
 *
 * Each test file in this directory passes its tests to {@link subject}. A server is started once
 * per file; ours is used both with the pipeline and with unary calls. A test that kills a server or
 * fills its store has to restore it.
 */

import { afterAll, afterEach, beforeAll, beforeEach, describe, test } from '@jest/globals'
import type { Client, ConnectOptions } from '../../../client/index.js'
import { ProcessCluster, type ServerProgram } from '../processes/process-cluster.js'
import { describeWithTools } from '../skip.js'
import { connectPatiently } from './patient.js'
import { CURRENT_ETCD, type Difference, type ServerKind, selectServerKinds } from './server-kind.js'

/** How the servers of a subject are started. */
export interface SubjectOptions {
  /** The number of members. Default 1. */
  readonly size?: number
  /** Whether the tests also run on etcd 3.7. Default false. */
  readonly hasCurrentEtcd?: boolean
  /** Additional server flags, or a function that returns them for a member's endpoint. */
  readonly flags?: readonly string[] | ((endpoint: string, kind: ServerKind) => readonly string[])
}

/** Registers a test. */
export type Register = (name: string, run: () => Promise<void> | void, timeoutMs?: number) => void

/** The server that a test runs against. Only `kind` is available before `beforeAll` has run. */
export class ServerUnderTest {
  readonly kind: ServerKind
  /** The prefix of all keys of the current test. */
  keyPrefix = ''
  readonly #extraClients: Client[] = []
  #cluster: ProcessCluster | undefined
  #client: Client | undefined
  #testCount = 0
  #isPaused = false

  constructor(kind: ServerKind) {
    this.kind = kind
  }

  get cluster(): ProcessCluster {
    return this.#cluster!
  }

  get endpoints(): string[] {
    return this.cluster.endpoints
  }

  /** The client that the tests share. */
  get client(): Client {
    return this.#client!
  }

  /** Creates another client, which is closed after the test. */
  connect(options: Partial<ConnectOptions> = {}): Client {
    const one = connectPatiently({ endpoints: this.endpoints, ...this.kind.options, ...options })
    this.#extraClients.push(one)
    return one
  }

  /**
   * Pauses members: connections stay open, but no request gets a response. They are resumed after
   * the test.
   */
  async pause(members = this.cluster.members): Promise<void> {
    this.#isPaused = true
    await Promise.all(members.map((member) => member.pause()))
  }

  /** Ends a {@link pause} early. */
  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    for (const member of this.cluster.members) member.signal('SIGCONT')
  }

  /**
   * Registers tests that need a feature which some servers will never have. They are listed as
   * differences there.
   */
  testWithDifference(difference: Difference): Register {
    if (!this.kind.differences.includes(difference)) return test
    return (name) => test.todo(`differs, no ${difference}: ${name}`)
  }

  /** @internal */
  begin(cluster: ProcessCluster): void {
    this.#cluster = cluster
    this.#client = connectPatiently({ endpoints: cluster.endpoints, ...this.kind.options })
  }

  /** @internal */
  beginTest(): void {
    this.keyPrefix = `${this.kind.name}/${++this.#testCount}/`
  }

  /** @internal */
  async endTest(): Promise<void> {
    if (this.#isPaused) {
      this.resume()
      await this.cluster.leader()
    }
    for (const one of this.#extraClients.splice(0)) one.close()
  }

  /** @internal */
  end(): void {
    this.#client?.close()
  }
}

/** Defines a subject: registers its tests for each selected server. */
export function subject(
  name: string,
  define: (server: ServerUnderTest) => void,
  options: SubjectOptions = {},
): void {
  describe(name, () => {
    const running = new Map<ServerProgram, Promise<ProcessCluster>>()
    const clusterOf = (kind: ServerKind, program: ServerProgram) => {
      const { flags: more = [] } = options
      const flags = (endpoint: string) => [
        ...kind.flags,
        ...(typeof more === 'function' ? more(endpoint, kind) : more),
      ]
      const cluster =
        running.get(program) ?? ProcessCluster.start(options.size ?? 1, { flags, server: program })
      running.set(program, cluster)
      return cluster
    }
    afterAll(async () => {
      const clusters = await Promise.allSettled(running.values())
      for (const started of clusters) if (started.status === 'fulfilled') await started.value.stop()
    })

    const kinds = selectServerKinds()
    if (options.hasCurrentEtcd && kinds.some((kind) => kind.name === 'etcd'))
      kinds.push(CURRENT_ETCD)
    for (const kind of kinds) {
      const { program, title = kind.name } = kind
      describeWithTools({ [title]: program }, `on ${title}`, () => {
        const server = new ServerUnderTest(kind)
        beforeAll(async () => server.begin(await clusterOf(kind, program!)))
        beforeEach(() => server.beginTest())
        afterEach(() => server.endTest())
        afterAll(() => server.end())
        define(server)
      })
    }
  })
}
