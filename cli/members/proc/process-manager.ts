/** Runs a set of processes, for `conclave proc start` and `conclave up`. */

import { createShutdownSignal, waitForAnyAbort } from '../../core/interruption.js'
import {
  ManagedProcess,
  type ProcessLog,
  type ProcessSpec,
  type ProcessStatus,
} from './managed-process.js'
import { procError } from './proc-error.js'
import type { ProcessExit } from './process-group.js'

/** Reactions to a process that ends by itself: keep the others, stop them, or restart it. */
export const EXIT_POLICIES = ['keep', 'stop', 'restart'] as const
/** Requests that a running manager accepts. */
export const ACTIONS = ['start', 'stop', 'restart', 'status'] as const
/** One of {@link ACTIONS}. */
export type Action = (typeof ACTIONS)[number]
/** Default time from the signal to stop until SIGKILL. */
export const STOP_TIMEOUT_MS = 10_000

/** Options for {@link ProcessManager}. */
export interface ManagerOptions {
  readonly log: ProcessLog
  readonly stopTimeoutMs: number
  /** Signal that stops a process. Default: the signal that the manager has received, or SIGINT. */
  readonly stopSignal?: NodeJS.Signals
  /** Chooses the reaction to a process that has ended by itself. */
  readonly choosePolicy: (exit: ProcessExit) => (typeof EXIT_POLICIES)[number]
  /** Whether the manager ends, now that no process runs. */
  readonly endsWhenIdle: (exits: readonly ProcessExit[]) => boolean
}

/** The result of {@link ProcessManager.run}. */
export interface ManagerResult {
  readonly wasSignalled: boolean
  /** The last exit of each process that was started. */
  readonly exits: readonly ProcessExit[]
}

/** Starts and stops processes. Handles the signals of this process while it runs. */
export class ProcessManager {
  readonly #processes: readonly ManagedProcess[]
  readonly #options: ManagerOptions
  readonly #stopping = new AbortController()
  #lastRequest: Promise<unknown> = Promise.resolve()
  #pendingRequests = 0

  constructor(specs: readonly ProcessSpec[], options: ManagerOptions) {
    const deps = { ...options, onExit: (exited: ManagedProcess) => this.#onExit(exited) }
    this.#options = options
    this.#processes = specs.map((spec) => new ManagedProcess(spec, deps))
  }

  /** Aborts when the manager starts to shut down. */
  get stopping(): AbortSignal {
    return this.#stopping.signal
  }

  /**
   * Runs until a signal arrives or the options end the manager, then stops all processes in
   * parallel. A second signal kills them and exits with code 1.
   *
   * @param names the processes to start; all if empty.
   * @param until takes the place of the signals, for a caller that handles them itself.
   * @throws {CliError} if a name is unknown.
   */
  async run(names: readonly string[] = [], until?: AbortSignal): Promise<ManagerResult> {
    const selected = this.#select(names)
    const shutdown = until ?? createShutdownSignal()
    let received: NodeJS.Signals = 'SIGINT'
    for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
      process.on(name, () => {
        if (shutdown.aborted) received = name
      })
    // After any other early exit, the watchdogs stop the processes gracefully.
    process.once('exit', (code) => {
      if (shutdown.aborted && code !== 0) for (const each of this.#processes) each.kill()
    })
    for (const each of selected) each.start()
    await waitForAnyAbort(shutdown, this.stopping)
    this.#stopping.abort()
    await this.#stop(this.#processes, received)
    return { wasSignalled: shutdown.aborted, exits: this.#exits }
  }

  /**
   * Applies an action and returns the new states. Changes run one at a time, in order.
   *
   * @param names all processes if empty.
   * @throws {CliError} if a name is unknown, or a process would start during the shutdown.
   */
  async request(action: Action, names: readonly string[]): Promise<ProcessStatus[]> {
    const selected = this.#select(names)
    if (action !== 'status') {
      this.#pendingRequests++
      const change = this.#lastRequest.then(() => this.#change(action, selected))
      this.#lastRequest = change.catch(() => {})
      await change.finally(() => this.#pendingRequests--)
      this.#endIfIdle()
    }
    return selected.map(({ status }) => status)
  }

  async #change(action: Action, selected: readonly ManagedProcess[]): Promise<void> {
    if (action !== 'start') await this.#stop(selected, 'SIGINT')
    if (action === 'stop') return
    if (this.stopping.aborted) throw procError(`cannot ${action}: the manager is shutting down`)
    for (const each of selected) each.start()
  }

  async #stop(selected: readonly ManagedProcess[], signal: NodeJS.Signals): Promise<void> {
    await Promise.all(selected.map((each) => each.stop(this.#options.stopSignal ?? signal)))
  }

  #select(names: readonly string[]): readonly ManagedProcess[] {
    const known = this.#processes.map(({ spec }) => spec.name)
    const unknown = names.find((name) => !known.includes(name))
    if (unknown !== undefined)
      throw procError(`unknown proc: ${unknown} (choose from ${known.join(', ')})`)
    return this.#processes.filter(({ spec }) => names.length === 0 || names.includes(spec.name))
  }

  get #exits(): ProcessExit[] {
    return this.#processes.flatMap(({ exit }) => exit ?? [])
  }

  #onExit(exited: ManagedProcess): void {
    if (this.stopping.aborted || exited.exit!.wasRequested) return
    const policy = this.#options.choosePolicy(exited.exit!)
    if (policy === 'stop') this.#stopping.abort()
    if (policy === 'restart') exited.scheduleRestart()
    this.#endIfIdle()
  }

  #endIfIdle(): void {
    if (this.#pendingRequests > 0 || this.#processes.some(({ isActive }) => isActive)) return
    if (this.#options.endsWhenIdle(this.#exits)) this.#stopping.abort()
  }
}
