/** Starts one member on the real host, for `conclave server` and for programs that embed it. */

import { ConclaveError } from '../client/errors.js'
import { type Clock, sleep } from '../client/host/clock.js'
import { type Logger, toLog } from '../client/host/log.js'
import type { Transport } from '../client/host/transport.js'
import { InProcessTransport } from '../client/host/transport-inprocess.js'
import { etcdErrors } from '../client/wire/etcd-errors.js'
import { ConfigError, type MemberOptions, resolveConfig } from './config/config.js'
import { STOP_GRACE_MS } from './config/limits.js'
import { checkOptionTypes, MEMBER_OPTION_TYPES, type OptionTypes } from './config/option-types.js'
import type { Application } from './host/application.js'
import type { Host } from './host/host.js'
import { createNodeHost } from './host/host-node.js'
import { describeStart } from './host/log/start-log.js'
import type { InProcessNetwork } from './host/network/network-inprocess.js'
import { throwServerError, toServerError } from './host/server-error.js'
import { resolveTlsConfig } from './host/tls/config.js'
import { warnAboutExposure } from './host/tls/exposure.js'
import { loadMemberTls, type MemberTls } from './host/tls/member-tls.js'
import {
  type AssembledMember,
  assembleMember,
  type MemberListeners,
} from './http/assemble-member.js'
import type { Member } from './member/member.js'
import { MemberRemoved } from './member/membership/removals.js'

/** Interval between attempts to lock a data directory that is in use. */
const LOCK_RETRY_MS = 200
/** Interval between warnings about a data directory that is in use. */
const LOCK_WARNING_INTERVAL_MS = 60_000

/** Options for {@link startServer}: the member's options, and how it runs in this process. */
export interface ServerOptions extends MemberOptions {
  /** `disk` (default) keeps the data in `dataDir`; `memory` loses it when the process ends. */
  readonly storage?: 'disk' | 'memory' | undefined
  /** Logger: a pino logger, `console`, or any `Log`. Default: no logging. */
  readonly log?: Logger | undefined
  /** Connects members in this process without sockets. */
  readonly network?: InProcessNetwork | undefined
  /**
   * Maximum time in milliseconds to wait for a data directory that another server is using. A
   * warning in the log names the other process. Default 0: fail immediately. `Infinity` waits until
   * the directory is free, as `conclave server` does.
   */
  readonly lockWaitMs?: number | undefined
}

/** The type of each option. */
export const OPTION_TYPES: OptionTypes<ServerOptions> = {
  ...MEMBER_OPTION_TYPES,
  storage: 'string',
  log: 'logger',
  network: 'network',
  lockWaitMs: 'number',
}

/** A running member of a cluster. */
export interface Server extends AsyncDisposable {
  readonly name: string
  readonly memberId: bigint
  readonly clusterId: bigint
  /** URLs on which the server accepts clients; empty without client listeners. */
  readonly clientUrls: readonly string[]
  /** URLs of `listenClientHttpUrls`, with the actual ports. */
  readonly clientHttpUrls: readonly string[]
  /** URLs of `listenMetricsUrls`, with the actual ports. */
  readonly metricsUrls: readonly string[]
  readonly peerUrls: readonly string[]
  /** Connects to this member from within the process, without a socket. Ignores the address. */
  readonly transport: Transport
  /** Whether this member is the leader. */
  readonly isLeader: boolean
  /**
   * Resolves when a leader is known, so that the member can serve reads and writes.
   *
   * @throws {ConclaveError} the error that made the member shut down, or `closed`.
   */
  ready(): Promise<void>
  /**
   * Resolves with the reason when the member shuts down by itself: after a fatal error such as a
   * failed disk, or after its removal from the cluster (`MEMBER_REMOVED`). {@link stop} resolves
   * once its ports and data directory have been released.
   */
  readonly failed: Promise<Error>
  /** Tells clients to send no more calls, and waits up to 2 s for those in progress. Idempotent. */
  drain(): Promise<void>
  /** Drains clients, transfers leadership and closes the data. Idempotent. */
  stop(): Promise<void>
}

/**
 * Starts a member. Resolves when it accepts connections. To wait for a leader, use
 * {@link Server.ready}.
 *
 * @example
 * const server = await startServer({ name: 'a', dataDir: 'data/a' })
 * await server.ready()
 *
 * @throws {ConfigError} `CONFIG_INVALID`: an option has an invalid value, or names an invalid file.
 * @throws {BootError} `BOOT_REFUSED`: the data directory is damaged or belongs to another member.
 * @throws {ConclaveError} `ELOCKED` (another server uses the data directory, see
 *   {@link ServerOptions.lockWaitMs}), `EADDRINUSE` (a port is in use), `WAL_DAMAGED`.
 */
export function startServer(options: ServerOptions = {}): Promise<Server> {
  return startServerAfter(options, async () => {})
}

/**
 * Starts a member like {@link startServer}, with an additional step between binding its ports and
 * writing its data.
 *
 * @param beforeOpen if it rejects, the start fails without writing any data.
 */
export async function startServerAfter(
  options: ServerOptions,
  beforeOpen: () => Promise<void>,
): Promise<Server> {
  const { server, member } = await startMember(options, { beforeOpen })
  await member.recovered
  return server
}

/**
 * Starts a server like {@link startServerAfter}, and also returns its member, which may still be
 * replaying its log. With `application`, the member is a replica of that state machine.
 */
export async function startMember(
  options: ServerOptions,
  { beforeOpen, application }: { beforeOpen?: () => Promise<void>; application?: Application },
): Promise<{ server: Server; member: Member }> {
  checkOptionTypes(options, OPTION_TYPES)
  const config = resolveConfig(options)
  const tlsConfig = resolveTlsConfig(options, config)
  const { storage = 'disk', lockWaitMs = 0 } = options
  if (storage !== 'disk' && storage !== 'memory')
    throw new ConfigError(`\`storage\` must be 'disk' or 'memory', not '${storage}'`)
  if (storage === 'memory' && config.backupDir !== '')
    throw new ConfigError('`backupDir` needs `storage` disk: a member in memory writes no files')
  if (!(lockWaitMs >= 0))
    throw new ConfigError(`\`lockWaitMs\` must be 0 or more milliseconds, not ${lockWaitMs}`)
  const fatalErrorHandler = new FatalErrorHandler()
  // Loaded once the data directory is locked, before the member connects to any peer.
  let tls: MemberTls
  const host = await createNodeHost({
    storage,
    network: options.network,
    tlsConnector: (name) => tls.peerConnector(name),
    log: options.log && toLog(options.log),
    exit: (reason) => {
      if (!(reason instanceof MemberRemoved))
        host.log.error('fatal error, shutting down', { reason: reason.message })
      fatalErrorHandler.handle(toServerError(reason))
    },
  }).catch(throwServerError)
  const assembled = await retryWhileLocked(host, lockWaitMs, () =>
    assembleMember({ ...host, application }, config, {
      async loadTls() {
        tls = await loadMemberTls(host, config, tlsConfig)
        return tls
      },
      async onListening() {
        host.log.info('starting an etcd server', describeStart(config, tlsConfig, storage))
        await beforeOpen?.()
      },
    }).catch(throwServerError),
  )
  const { member, listeners } = assembled
  fatalErrorHandler.member = member
  if (fatalErrorHandler.reason !== undefined) {
    member.abandon()
    await Promise.allSettled([listeners.close(), member.stop()])
    throw fatalErrorHandler.reason
  }
  // Until it is ready, the member may not know that the cluster has users.
  if (options.network === undefined)
    member
      .ready()
      .then(() => warnAboutExposure(host.log, config, tlsConfig, member.authentication.isEnabled))
      .catch(() => {})
  return { server: new RunningServer(host, assembled, fatalErrorHandler), member }
}

/** Retries `open` while another server is using the data directory, for at most `waitMs`. */
async function retryWhileLocked(
  { clock, log }: Host,
  waitMs: number,
  open: () => Promise<AssembledMember>,
): Promise<AssembledMember> {
  const untilMs = clock.now() + waitMs
  let nextWarningMs = clock.now()
  for (;;) {
    try {
      return await open()
    } catch (error) {
      const { code, message } = error as { code?: unknown; message: string }
      if (code !== 'ELOCKED' || clock.now() >= untilMs) throw error
      if (clock.now() >= nextWarningMs) {
        log.warn('waiting for the data directory, which another server is using', {
          reason: message,
        })
        nextWarningMs += LOCK_WARNING_INTERVAL_MS
      }
    }
    await sleep(clock, LOCK_RETRY_MS)
  }
}

/** Stops the member after a fatal error, even one that occurs while the member is being opened. */
class FatalErrorHandler {
  readonly failed: Promise<Error>
  reason: Error | undefined
  member: Member | undefined
  #resolveFailed: (reason: Error) => void = () => {}

  constructor() {
    this.failed = new Promise((resolve) => {
      this.#resolveFailed = resolve
    })
  }

  handle(reason: Error): void {
    this.reason ??= reason
    // The state of a removed member is intact, so `stop` may still write it.
    if (!(reason instanceof MemberRemoved)) this.member?.abandon()
    this.#resolveFailed(reason)
  }
}

class RunningServer implements Server {
  readonly transport: Transport
  readonly #clock: Clock
  readonly #member: Member
  readonly #fatalErrorHandler: FatalErrorHandler
  readonly #listeners: MemberListeners
  #draining: Promise<void> | undefined
  #clientListenersClosed: Promise<unknown> = Promise.resolve()
  #peerListenersClosed: Promise<unknown> = Promise.resolve()
  #stopping: Promise<void> | undefined

  constructor(
    host: Host,
    { member, listeners, services }: AssembledMember,
    fatalErrorHandler: FatalErrorHandler,
  ) {
    this.#clock = host.clock
    this.#member = member
    this.#fatalErrorHandler = fatalErrorHandler
    this.#listeners = listeners
    this.transport = new InProcessTransport({
      clock: host.clock,
      services: () => (this.#draining === undefined ? services : undefined),
    })
    // Close the peer listeners before the data directory is released: a server that waits for the
    // directory binds the same ports next.
    member.onStop(() => {
      this.#peerListenersClosed = Promise.all(
        listeners.peers.map((listening) => listening.close(0)),
      )
    })
    void fatalErrorHandler.failed.then(() => this.stop()).catch(() => {})
    void Promise.all([member.ready(), member.recovered, member.published]).then(() => {
      if (this.#draining === undefined)
        member.log.info('ready to serve client requests', { urls: this.clientUrls })
    })
  }

  get failed(): Promise<Error> {
    return this.#fatalErrorHandler.failed
  }

  get name(): string {
    return this.#member.config.name
  }

  get memberId(): bigint {
    return this.#member.id
  }

  get clusterId(): bigint {
    return this.#member.clusterId
  }

  get clientUrls(): readonly string[] {
    return this.#listeners.clients.map((listening) => listening.url)
  }

  get clientHttpUrls(): readonly string[] {
    return this.#listeners.clientHttp.map((listening) => listening.url)
  }

  get metricsUrls(): readonly string[] {
    return this.#listeners.metrics.map((listening) => listening.url)
  }

  get peerUrls(): readonly string[] {
    return this.#listeners.peers.map((listening) => listening.url)
  }

  get isLeader(): boolean {
    return this.#member.isLeader
  }

  async ready(): Promise<void> {
    await this.#member.ready()
    if (this.#fatalErrorHandler.reason !== undefined) throw this.#fatalErrorHandler.reason
    if (!this.#member.isRunning) throw new ConclaveError('closed', etcdErrors.stopped.text)
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop().catch(throwServerError)
    return this.#stopping
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  drain(): Promise<void> {
    this.#draining ??= this.#drain()
    return this.#draining
  }

  /** Waits for unary calls to finish. Streams stay open until the member stops. */
  async #drain(): Promise<void> {
    const graceMs = this.#fatalErrorHandler.reason === undefined ? STOP_GRACE_MS : 0
    const untilMs = this.#clock.now() + graceMs
    const { clientSide } = this.#listeners
    this.#member.log.info('closing etcd server')
    this.#clientListenersClosed = Promise.all(
      clientSide.map((listening) => listening.close(graceMs)),
    )
    // A client keeps sending requests until it has learned that the listener is closing.
    if (graceMs > 0) await Promise.all(clientSide.map((each) => each.waitForLastRequests?.()))
    await this.#member.drain(untilMs - this.#clock.now())
  }

  async #stop(): Promise<void> {
    await this.drain()
    try {
      await this.#member.stop()
    } finally {
      await Promise.all([this.#clientListenersClosed, this.#peerListenersClosed])
    }
    this.#member.log.info('closed etcd server')
  }
}
