/** A simulated process that uses clients, with its own clock, random source and links. */

import type { Credentials } from '../../client/connection/tokens.js'
import type { Transport } from '../../client/host/transport.js'
import { type Client, type ConnectOptions, connect } from '../../client/index.js'
import { SimulatedThreads } from '../support/clock/simulated-threads.js'
import type { SeededRandom } from '../support/random.js'
import type { ProcessEnvironment } from './process-environment.js'
import { createProcessLog } from './process-log.js'
import { SimClock } from './sim-clock.js'

interface ClientEnvironment extends ProcessEnvironment {
  readonly options: { readonly credentials?: Credentials | undefined }
  readonly machines: readonly { readonly clientUrl: string }[]
  reportCrash(error: unknown): void
}

/** A client process. Its timers and responses wait while it is paused. */
export class ClientProcess {
  readonly name: string
  readonly clock: SimClock
  readonly random: SeededRandom
  /** The transport to the machines, for calls without a client. */
  readonly transport: Transport
  /** Pauses in true time. The last one may still be in progress. */
  readonly #pauses: { readonly fromMs: number; toMs: number }[] = []
  readonly #simulation: ClientEnvironment
  readonly #threadClock: SimClock
  readonly #threads: SimulatedThreads

  constructor(simulation: ClientEnvironment, name: string) {
    this.name = name
    this.#simulation = simulation
    this.random = simulation.fork(`process ${name}`)
    const createClock = (label: string) =>
      new SimClock({
        trueClock: simulation.clock,
        random: simulation.fork(`process ${name} ${label}`),
        onCrash: (error) => simulation.reportCrash(error),
      })
    this.clock = createClock('clock')
    this.#threadClock = createClock('thread clock')
    const threadTransport = simulation.network.attach(name, this.#threadClock)
    this.#threads = new SimulatedThreads(this.clock, this.#threadClock, threadTransport)
    const { loop, openRenewer } = this.#threads
    this.clock.loop = loop
    this.transport = { ...simulation.network.attach(name, this.clock), openRenewer }
  }

  /** Connects a client to these endpoints. Default: all current machines. */
  connect(
    endpoints: readonly string[] = this.#simulation.machines.map(({ clientUrl }) => clientUrl),
    options: Partial<ConnectOptions> = {},
  ): Client {
    const { credentials } = this.#simulation.options
    return connect({
      // Operators and tests send unary requests. Workloads enable the pipeline explicitly.
      pipeline: 'off',
      ...(credentials && { auth: credentials }),
      ...options,
      endpoints,
      transport: this.transport,
      clock: this.clock,
      random: this.random,
      log: createProcessLog(this.#simulation.log, this.name, this.clock),
    })
  }

  /**
   * Resolves after `ms` on this process's clock. Never resolves if the process is killed first.
   */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.after(ms, resolve))
  }

  /** Whether the event loop does not run, because of a pause or a block. */
  get isPaused(): boolean {
    return this.clock.isPaused
  }

  get isBlocked(): boolean {
    return this.#threads.isBlocked
  }

  /** Pauses the process, like SIGSTOP. */
  pause(): void {
    this.#change('paused', { isPaused: true })
  }

  resume(): void {
    this.#change('resumed', { isPaused: false })
  }

  /** Blocks the event loop: like a pause, but the renewal thread goes on. */
  block(): void {
    this.#change('blocked', { isBlocked: true })
  }

  unblock(): void {
    this.#change('unblocked', { isBlocked: false })
  }

  /** Whether the process was paused or blocked at a given true time. */
  wasPausedAt(ms: number): boolean {
    return this.#pauses.some(({ fromMs, toMs }) => fromMs <= ms && ms <= toMs)
  }

  /** Kills the process: its connections are reset, and its promises never settle. */
  kill(): void {
    if (this.clock.hasEnded) return
    this.#simulation.log.add(this.name, 'killed')
    for (const clock of [this.clock, this.#threadClock]) {
      clock.end()
      this.#simulation.network.disconnect(clock)
    }
  }

  #change(event: string, change: Parameters<SimulatedThreads['set']>[0]): void {
    this.#simulation.log.add(this.name, event)
    this.#threads.set(change)
    const nowMs = this.#simulation.clock.now()
    const last = this.#pauses.at(-1)
    if (last !== undefined) last.toMs = Math.min(last.toMs, nowMs)
    if (this.isPaused) this.#pauses.push({ fromMs: nowMs, toMs: Number.POSITIVE_INFINITY })
  }
}
