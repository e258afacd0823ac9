/**
 * Assembles a member and its listeners, for servers, test clusters and the simulation.
 *
 *     lock the data directory -> bind all ports -> open or create the data -> serve peers
 *     -> replay the log -> serve clients
 *
 * If a port is already in use, the start fails before any data is written.
 */

import type { ServiceTable } from '../../client/host/calls/service.js'
import { holdConnection } from '../api/held-calls.js'
import { createClientServices } from '../api/services.js'
import { BackupSchedule } from '../backup/backup-schedule.js'
import { createPeerService } from '../cluster/peer-service.js'
import type { MemberConfig } from '../config/config.js'
import {
  FILE_DESCRIPTORS_KEPT_FROM_CLIENTS,
  FILE_DESCRIPTORS_KEPT_FROM_PEERS,
  PEER_MESSAGE_BYTES_MAX,
  REQUEST_OVERHEAD_BYTES,
} from '../config/limits.js'
import { isTlsUrl, withoutTls } from '../config/urls.js'
import type { Host } from '../host/host.js'
import type { HttpHandler } from '../host/network/http.js'
import type { ListeningServer, ListenOptions } from '../host/network/listener.js'
import type { MemberTls } from '../host/tls/member-tls.js'
import { Member, type MemberHooks } from '../member/member.js'
import { collectBackupMetrics } from './backup-metrics.js'
import { createHttpHandlers, type HttpHandlers } from './http-handler.js'

/** Options for {@link assembleMember}. */
export interface AssemblyOptions extends Omit<MemberHooks, 'onDirectoryLocked'> {
  /** Runs once the data directory is locked. Default: no TLS. */
  readonly loadTls?: () => Promise<MemberTls>
  /** Runs once the ports are bound. If it rejects, the start fails without writing any data. */
  readonly onListening?: () => Promise<void>
  /** Closes the listeners at once, even during the start, as the end of a process does. */
  readonly signal?: AbortSignal
}

/** A member that serves its ports; those for clients once {@link Member.recovered} resolves. */
export interface AssembledMember {
  readonly member: Member
  readonly listeners: MemberListeners
  /** The routes for clients. */
  readonly services: ServiceTable
}

/** Opens a member and serves its ports. If this fails, the ports are released. */
export async function assembleMember(
  host: Host,
  config: MemberConfig,
  { loadTls, onListening, signal, ...hooks }: AssemblyOptions = {},
): Promise<AssembledMember> {
  const listeners = new MemberListeners(host, config)
  signal?.addEventListener('abort', () => void listeners.close())
  const onDirectoryLocked = async (): Promise<void> => {
    await listeners.listen(await loadTls?.())
    signal?.throwIfAborted()
    await onListening?.()
  }
  try {
    const member = await Member.open(host, config, { ...hooks, onDirectoryLocked })
    const services = createClientServices(member, host)
    const backups = config.backupDir === '' ? undefined : new BackupSchedule(member, host)
    const http = createHttpHandlers(member, host, services, () =>
      collectBackupMetrics(backups?.state, config.backupIntervalMs),
    )
    listeners.servePeers(createPeerService(member.peerTarget), http)
    void member.recovered.then(() => member.isRunning && listeners.serveClients(member, services))
    return { member, listeners, services }
  } catch (error) {
    await listeners.close()
    throw error
  }
}

/** The listeners of one member. They bind their ports first, and serve once the member is open. */
export class MemberListeners {
  readonly peers: ListeningServer[] = []
  readonly clients: ListeningServer[] = []
  readonly clientHttp: ListeningServer[] = []
  readonly metrics: ListeningServer[] = []
  readonly #host: Host
  readonly #config: MemberConfig
  readonly #peerServices: Promise<ServiceTable>
  readonly #clientServices: Promise<ServiceTable>
  #resolvePeerServices: (table: ServiceTable) => void = () => {}
  #resolveClientServices: (table: ServiceTable) => void = () => {}
  /** Set before the first connection is served. */
  #http: HttpHandlers | undefined
  #member: Member | undefined

  constructor(host: Host, config: MemberConfig) {
    this.#host = host
    this.#config = config
    this.#peerServices = new Promise((resolve) => {
      this.#resolvePeerServices = resolve
    })
    this.#clientServices = new Promise((resolve) => {
      this.#resolveClientServices = resolve
    })
  }

  /** Binds all ports. Connections are closed immediately until their port is served. */
  async listen(tls: MemberTls | undefined): Promise<void> {
    const {
      listenPeerUrls,
      listenClientUrls,
      listenClientHttpUrls,
      listenMetricsUrls,
      maxRequestBytes,
    } = this.#config
    await this.#listenOn(this.peers, listenPeerUrls, this.#peerServices, {
      requestBytesMax: PEER_MESSAGE_BYTES_MAX,
      filesKept: FILE_DESCRIPTORS_KEPT_FROM_PEERS,
      tls: tls?.peers,
      http: (request, response) => this.#http!.peer(request, response),
    })
    const options = {
      requestBytesMax: maxRequestBytes + REQUEST_OVERHEAD_BYTES,
      filesKept: FILE_DESCRIPTORS_KEPT_FROM_CLIENTS,
      tls: tls?.clients,
      limits: this.#config,
    }
    const http: HttpHandler = (request, response) => this.#http!.client(request, response)
    const clientOptions = {
      ...options,
      holdConnection: (peer: string, close: () => void) =>
        holdConnection(this.#member!, peer, close),
    }
    await this.#listenOn(this.clients, listenClientUrls, this.#clientServices, {
      ...clientOptions,
      http: listenClientHttpUrls.length === 0 ? http : undefined,
    })
    const noServices = this.#clientServices.then(() => [])
    await this.#listenOn(this.clientHttp, listenClientHttpUrls, noServices, {
      ...clientOptions,
      http,
    })
    // A liveness probe must not fail while the member replays its log.
    const noPeerServices = this.#peerServices.then(() => [])
    await this.#listenOn(this.metrics, listenMetricsUrls, noPeerServices, {
      ...options,
      http: (request, response) => this.#http!.metrics(request, response),
    })
  }

  /** All listeners except those for peers. */
  get clientSide(): readonly ListeningServer[] {
    return [...this.clients, ...this.clientHttp, ...this.metrics]
  }

  /** Serves the ports for peers and for metrics. */
  servePeers(services: ServiceTable, http: HttpHandlers): void {
    this.#http = http
    this.#resolvePeerServices(services)
  }

  serveClients(member: Member, services: ServiceTable): void {
    this.#member = member
    this.#resolveClientServices(services)
  }

  async close(): Promise<void> {
    await Promise.all([...this.peers, ...this.clientSide].map((listening) => listening.close(0)))
  }

  async #listenOn(
    opened: ListeningServer[],
    urls: readonly string[],
    services: Promise<ServiceTable>,
    options: Omit<ListenOptions, 'url'>,
  ): Promise<void> {
    const reusePort = this.#config.socketReusePort
    // As in etcd, an address that is listed with and without TLS serves both.
    const shared = urls
      .filter(isTlsUrl)
      .map(withoutTls)
      .filter((url) => urls.includes(url) && !/:0\/?$/.test(url))
    for (const url of urls.filter((each) => !shared.includes(each))) {
      const allowsPlainText = shared.includes(withoutTls(url))
      opened.push(
        await this.#host.listener.listen({ url, reusePort, allowsPlainText, ...options }, services),
      )
      if (allowsPlainText) opened.push({ url: withoutTls(url), close: async () => {} })
    }
  }
}
