/** The in-process network of a test cluster, whose links can be cut. */

import { failedStream } from '../client/host/calls/failed-stream.js'
import type { ServiceTable } from '../client/host/calls/service.js'
import type { Clock } from '../client/host/clock.js'
import type { Channel, Transport } from '../client/host/transport.js'
import { RpcError, Status } from '../client/wire/status.js'
import type { Listener } from '../server/host/network/listener.js'
import { InProcessNetwork, normalizeAddress } from '../server/host/network/network-inprocess.js'
import {
  deferCallsWhilePaused,
  deferResultWhilePaused,
  deferStreamWhilePaused,
} from './held-calls.js'
import type { ProcessScheduler } from './member-clock.js'

/** An open call or stream. */
interface Connection {
  readonly from: string
  readonly to: string
  readonly abort: () => void
}

const createLinkCutError = (): RpcError => new RpcError(Status.UNAVAILABLE, 'the link is cut', true)
const createConnectionBrokenError = (): RpcError =>
  new RpcError(Status.UNAVAILABLE, 'the connection broke')

/** Scheduler of a process that is never paused. */
const ALWAYS_RUNNING: ProcessScheduler = { isPaused: false, run: (work) => work() }

/**
 * Connects processes by name.
 *
 * Cutting a link affects one direction: calls and streams that `from` opens to `to`. Open ones fail
 * with UNAVAILABLE and an unknown outcome, new ones with UNAVAILABLE and `neverSent`. Members send
 * Raft messages on streams that they open themselves, so these also stop in one direction only.
 */
export class MemberNetwork {
  readonly #network: InProcessNetwork
  /** Unreachable processes, by caller. */
  readonly #cutLinks = new Map<string, Set<string>>()
  readonly #connections = new Set<Connection>()
  /** Name of the last process that has listened on each address. */
  readonly #listenerNames = new Map<string, string>()

  constructor(clock: Clock) {
    this.#network = new InProcessNetwork(clock)
  }

  /**
   * Creates the transport and listener for the process `name`.
   *
   * @param scheduler delays calls and responses while the process is paused.
   */
  createView(name: string, scheduler: ProcessScheduler = ALWAYS_RUNNING): Transport & Listener {
    return {
      listen: async (options, services) => {
        this.#listenerNames.set(normalizeAddress(options.url), name)
        const defer = (table: ServiceTable) => deferCallsWhilePaused(table, scheduler)
        const deferred = services instanceof Promise ? services.then(defer) : defer(services)
        return this.#network.listen(options, deferred)
      },
      connect: (address) => this.#createChannel(name, address, scheduler),
      refusesConnections: async (address) =>
        !this.isCut(name, this.#getListenerName(address)) &&
        this.#network.refusesConnections(address),
    }
  }

  /** Cuts the link from one process to another. Open calls and streams fail. */
  cut(from: string, to: string): void {
    this.#cutLinks.getOrInsert(from, new Set()).add(to)
    this.#abortConnections((connection) => connection.from === from && connection.to === to)
  }

  /** Whether the link from one process to another is cut. */
  isCut(from: string, to: string): boolean {
    return this.#cutLinks.get(from)?.has(to) ?? false
  }

  /** Cuts the links between a process and others in both directions. */
  isolate(name: string, others: readonly string[]): void {
    for (const other of others) {
      this.cut(name, other)
      this.cut(other, name)
    }
  }

  /** Fails all open calls and streams of a process, in both directions. */
  breakConnections(name: string): void {
    this.#abortConnections(({ from, to }) => from === name || to === name)
  }

  /** Restores all links. */
  heal(): void {
    this.#cutLinks.clear()
  }

  #getListenerName(address: string): string {
    return this.#listenerNames.get(normalizeAddress(address)) ?? address
  }

  #abortConnections(filter: (connection: Connection) => boolean): void {
    for (const connection of [...this.#connections]) if (filter(connection)) connection.abort()
  }

  #createChannel(from: string, address: string, scheduler: ProcessScheduler): Channel {
    const inner = this.#network.connect(address)
    const getTarget = () => this.#getListenerName(address)
    const open = (abort: () => void): (() => void) => {
      const connection = { from, to: getTarget(), abort }
      this.#connections.add(connection)
      return () => this.#connections.delete(connection)
    }
    return {
      call: (method, request, options = {}) => {
        if (this.isCut(from, getTarget())) return Promise.reject(createLinkCutError())
        const controller = new AbortController()
        const remove = open(() => controller.abort())
        const cutSignal = controller.signal
        const signal =
          options.signal === undefined ? cutSignal : AbortSignal.any([options.signal, cutSignal])
        const result = inner.call(method, request, { ...options, signal }).then(
          (response) => {
            remove()
            return response
          },
          (error) => {
            remove()
            throw cutSignal.aborted ? createConnectionBrokenError() : error
          },
        )
        return deferResultWhilePaused(result, scheduler)
      },
      stream: (method, options) => {
        if (this.isCut(from, getTarget())) return failedStream(createLinkCutError())
        const stream = inner.stream(method, options)
        const remove = open(() => stream.fail(createConnectionBrokenError()))
        return deferStreamWhilePaused(stream, scheduler, remove)
      },
      close: () => inner.close(),
    }
  }
}
