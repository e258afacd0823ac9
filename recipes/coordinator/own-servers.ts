/** Shuts down the servers of this process when its coordinator closes. */

import type { Keyspace } from '../../client/index.js'
import { runCallbackInCleanContext } from '../../client/internal.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import { ServerConnections } from './host/server-connections.js'
import type { ClosableServer, RegisterOptions } from './own-registration.js'

/** Interval at which connections that have become idle are closed, in milliseconds. */
const IDLE_CHECK_MS = 50

/** The servers of one coordinator. */
export class OwnServers {
  readonly #scope: CoordinatorScope
  readonly #client: Keyspace
  readonly #connections = new Map<unknown, ServerConnections | undefined>()
  /** A server can be registered under several names. */
  readonly #registered = new Set<ClosableServer>()
  /** How many of the options `idle` have not settled. Undefined without that option. */
  #busyCount: number | undefined

  constructor(scope: CoordinatorScope) {
    this.#scope = scope
    this.#client = scope.client
    scope.add({ leave: () => this.#startClosing(), end: () => this.#end() })
  }

  /** Whether a request may be running. A server that is not one of Node's does not show that. */
  get isBusy(): boolean {
    return this.#busyCount! > 0 || this.#connections.values().some((one) => one?.isBusy ?? true)
  }

  /** Takes care of a server's connections. Its framework makes it stop listening. */
  track(server: unknown): void {
    if (!this.#connections.has(server))
      this.#connections.set(server, ServerConnections.track(server, this.#client.clock))
  }

  /** Takes care of a registered server. */
  add({ server, idle }: RegisterOptions): void {
    if (server !== undefined && !this.#registered.has(server)) {
      this.#registered.add(server)
      this.track(server)
      this.#scope.add({ drain: (drainMs) => this.#drain(server, drainMs) })
    }
    if (idle === undefined) return
    this.#busyCount = (this.#busyCount ?? 0) + 1
    const drain = async () => {
      try {
        await runCallbackInCleanContext(idle)
      } finally {
        this.#busyCount!--
      }
    }
    this.#scope.add({ drain })
  }

  /** Stops a server whose registration has come after the start of closing. */
  refuse({ server }: RegisterOptions): void {
    if (server !== undefined && !this.#registered.has(server)) server.close(() => {})
  }

  /** Asks clients to leave. The servers still take requests. */
  #startClosing(): void {
    const isIdle = () => (this.#busyCount === undefined ? undefined : this.#busyCount === 0)
    for (const one of this.#connections.values()) void one?.close(isIdle)
  }

  /** Destroys the connections that stopped servers still have. */
  #end(): void {
    for (const one of this.#connections.values()) one?.end()
  }

  /** Closes a server. After `drainMs`, it also closes the connections that are still in use. */
  async #drain(server: ClosableServer, drainMs: number): Promise<void> {
    const client = this.#client
    const endMs = client.clock.now() + drainMs
    const closed = new Promise<void>((resolve) => server.close(() => resolve()))
    while (!(await waitAtMost(client, closed, IDLE_CHECK_MS))) {
      // Has an effect only on an object that wraps one of Node's servers.
      server.closeIdleConnections?.()
      if (client.clock.now() < endMs) continue
      client.log?.warn(
        `The server's connections were still in use after ${Math.round(drainMs)} ms, and have been closed. End long requests in the option idle, or raise closeTimeoutMs.`,
      )
      break
    }
    this.#connections.get(server)?.end()
    server.closeAllConnections?.()
  }
}
