/** Opens the ports of a member: for peers, for clients, and for HTTP only. */

import type { ServiceTable } from '../../client/host/service.js'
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
import type { HttpHandlers } from './http-handler.js'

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

  /** Binds all ports. Connections are closed immediately until {@link serve} is called. */
  async listen(tls: MemberTls): Promise<void> {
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
      tls: tls.peers,
      http: (request, response) => this.#http!.peer(request, response),
    })
    const options = {
      requestBytesMax: maxRequestBytes + REQUEST_OVERHEAD_BYTES,
      filesKept: FILE_DESCRIPTORS_KEPT_FROM_CLIENTS,
      tls: tls.clients,
      limits: this.#config,
    }
    const http: HttpHandler = (request, response) => this.#http!.client(request, response)
    await this.#listenOn(this.clients, listenClientUrls, this.#clientServices, {
      ...options,
      http: listenClientHttpUrls.length === 0 ? http : undefined,
    })
    const noServices = this.#clientServices.then(() => [])
    await this.#listenOn(this.clientHttp, listenClientHttpUrls, noServices, { ...options, http })
    await this.#listenOn(this.metrics, listenMetricsUrls, noServices, {
      ...options,
      http: (request, response) => this.#http!.metrics(request, response),
    })
  }

  /** All listeners except those for peers. */
  get clientSide(): readonly ListeningServer[] {
    return [...this.clients, ...this.clientHttp, ...this.metrics]
  }

  serve(peerServices: ServiceTable, clientServices: ServiceTable, http: HttpHandlers): void {
    this.#http = http
    this.#resolvePeerServices(peerServices)
    this.#resolveClientServices(clientServices)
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
