/** A simulated process that uses clients, with its own clock, random source and links. */

import type { Credentials } from '../../../client/connection/tokens.js'
import type { Transport } from '../../../client/host/transport.js'
import { type Client, type ConnectOptions, connect } from '../../../client/index.js'
import type { SeededRandom } from '../random.js'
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

  constructor(simulation: ClientEnvironment, name: string) {
    this.name = name
    this.#simulation = simulation
    this.random = simulation.fork(`process ${name}`)
    this.clock = new SimClock({
      trueClock: simulation.clock,
      random: simulation.fork(`process ${name} clock`),
      onCrash: (error) => simulation.reportCrash(error),
    })
    this.transport = simulation.network.attach(name, this.clock)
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

  get isPaused(): boolean {
    return this.clock.isPaused
  }

  /** Pauses the process, like SIGSTOP. */
  pause(): void {
    this.#simulation.log.add(this.name, 'paused')
    this.clock.pause()
    this.#pauses.push({ fromMs: this.#simulation.clock.now(), toMs: Number.POSITIVE_INFINITY })
  }

  resume(): void {
    this.#simulation.log.add(this.name, 'resumed')
    this.clock.resume()
    const last = this.#pauses.at(-1)
    if (last !== undefined) last.toMs = Math.min(last.toMs, this.#simulation.clock.now())
  }

  /** Whether the process was paused at a given true time. */
  wasPausedAt(ms: number): boolean {
    return this.#pauses.some(({ fromMs, toMs }) => fromMs <= ms && ms <= toMs)
  }

  /** Kills the process: its connections are reset, and its promises never settle. */
  kill(): void {
    if (this.clock.hasEnded) return
    this.#simulation.log.add(this.name, 'killed')
    this.clock.end()
    this.#simulation.network.disconnect(this.clock)
  }
}
