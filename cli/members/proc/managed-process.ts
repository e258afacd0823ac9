/** A named process that can be started and stopped any number of times. */

import type { Writable } from 'node:stream'
import { describeExit, type ProcessExit, ProcessGroup, type Program } from './process-group.js'

/** A process for the manager to run. */
export interface ProcessSpec extends Program {
  readonly name: string
  /** The port that `run status` reports. */
  readonly port: number | undefined
  /** An `http:` URL that responds with 200, or a `tcp:` URL that connects, once it is ready. */
  readonly readyUrl: string | undefined
}

/** The state of a process, as `run status` reports it. */
export interface ProcessStatus extends Pick<ProcessSpec, 'name' | 'port' | 'readyUrl'> {
  /** `stopped`: on request, or never started. `exited`: by itself with code 0. */
  readonly state: 'running' | 'stopped' | 'exited' | 'failed'
  readonly pid: number | undefined
  readonly uptimeSeconds: number | undefined
  /** Such as `exit code 3`. */
  readonly lastExit: string | undefined
}

/** Prints the output and the state changes of processes. */
export interface ProcessLog {
  /** The stream that the log writes to. */
  readonly output: Writable
  onStart(spec: ProcessSpec): void
  onLine(name: string, line: string): void
  onExit(name: string, exit: ProcessExit): void
}

const RESTART_DELAY_MS = 1000

/** The runs of one {@link ProcessSpec}. At most one runs at a time. */
export class ManagedProcess {
  /** Undefined while the process runs, and before its first start. */
  exit: ProcessExit | undefined
  #group: ProcessGroup | undefined
  #restartTimer: NodeJS.Timeout | undefined

  constructor(
    readonly spec: ProcessSpec,
    private readonly deps: {
      readonly log: ProcessLog
      readonly stopTimeoutMs: number
      readonly onExit: (exited: ManagedProcess) => void
    },
  ) {}

  /** Whether the process runs, or is about to be restarted. */
  get isActive(): boolean {
    return this.#group !== undefined || this.#restartTimer !== undefined
  }

  /** The current state. */
  get status(): ProcessStatus {
    const { name, port, readyUrl } = this.spec
    let state: ProcessStatus['state'] = this.#group ? 'running' : 'stopped'
    if (this.exit?.wasRequested === false) state = this.exit.status === 0 ? 'exited' : 'failed'
    const uptimeSeconds = this.#group && Math.floor(this.#group.uptimeMs / 1000)
    const lastExit = this.exit && describeExit(this.exit)
    return { name, state, pid: this.#group?.id, port, uptimeSeconds, lastExit, readyUrl }
  }

  /** Starts the process, unless it runs. */
  start(): void {
    if (this.#group !== undefined) return
    this.#cancelRestart()
    const { log, stopTimeoutMs, onExit } = this.deps
    const onLine = (line: string) => log.onLine(this.spec.name, line)
    log.onStart(this.spec)
    this.exit = undefined
    this.#group = new ProcessGroup(this.spec, { stopTimeoutMs, output: log.output, onLine })
    void this.#group.ended.then((exit) => {
      this.#group = undefined
      this.exit = exit
      log.onExit(this.spec.name, exit)
      onExit(this)
    })
  }

  /** Starts the process after one second, unless it is stopped before. */
  scheduleRestart(): void {
    this.#restartTimer = setTimeout(() => this.start(), RESTART_DELAY_MS)
  }

  /** Stops the process and waits for its end. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    this.#group?.stop(signal)
    await this.#group?.ended
    this.#cancelRestart()
  }

  /** Kills the process. */
  kill(): void {
    this.#group?.kill()
  }

  #cancelRestart(): void {
    clearTimeout(this.#restartTimer)
    this.#restartTimer = undefined
  }
}
