/**
 * A worker process that runs one seed at a time.
 *
 * It is started on demand and replaced after a failure. If the process exits, runs out of memory or
 * is ended by its watchdog, its seed violates the rule `died`, `memory` or `hung`.
 */

import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { Job, JobOutcome, WorkerResponse } from './job.js'
import { createFailedResult } from './job.js'
import { WATCHDOG_MESSAGE } from './watchdog.js'

/** Options for worker processes. */
export interface SeedProcessOptions {
  /** URL of the compiled program. Default: the simulation. */
  readonly program?: URL
  /** Options for Node. */
  readonly execArgv?: readonly string[]
  /** Additional environment variables. */
  readonly env?: Readonly<Record<string, string>>
  /** A process that uses more memory is replaced after its run. Default 1.5 GiB. */
  readonly memoryBytesMax?: number
  /** Whether to print the standard output of the process. */
  readonly printsTrace?: boolean
}

const MEMORY_BYTES_MAX = 1.5 * 2 ** 30
/** Maximum length of the stderr output that is kept. */
const STDERR_CHARS_MAX = 2_000
const WORKER = new URL('./worker.js', import.meta.url)

/** Thrown if the worker program fails to start. The message contains its output. */
export class StartError extends Error {}

/** Runs seeds in a child process. */
export class SeedProcess {
  readonly #options: SeedProcessOptions
  #child: ChildProcess | undefined
  /** The last output on stderr, for error messages. */
  #stderr = ''
  #isKilled = false

  constructor(options: SeedProcessOptions = {}) {
    this.#options = options
  }

  /**
   * Runs one seed.
   *
   * @returns undefined if {@link kill} was called first.
   * @throws StartError if the process cannot be started.
   */
  async run(job: Job): Promise<JobOutcome | undefined> {
    if (this.#isKilled) return undefined
    if (this.#child === undefined) await this.#start()
    if (this.#isKilled) return undefined
    const response = await this.#request(job)
    if (this.#isKilled) return undefined
    if (typeof response === 'string') return this.#createFailedOutcome(job)
    if (!('result' in response)) throw new Error('Unexpected response from the worker process')
    if (response.cost.memoryBytes > (this.#options.memoryBytesMax ?? MEMORY_BYTES_MAX)) {
      this.#child?.kill('SIGKILL')
      this.#child = undefined
    }
    return response
  }

  /** Kills the process. Pending runs resolve with undefined. */
  kill(): void {
    this.#isKilled = true
    this.#child?.kill('SIGKILL')
  }

  /** Starts a process and waits until it is ready. Its watchdog limits the start, in CPU time. */
  async #start(): Promise<void> {
    this.#child = this.#fork()
    const response = await this.#waitForResponse(this.#child)
    if (typeof response === 'string' && !this.#isKilled)
      throw new StartError(`The worker process failed to start: ${this.#getErrorOutput()}`)
  }

  /** Sends a job. @returns the response, or `died` if the process exited. */
  #request(job: Job): Promise<WorkerResponse | 'died'> {
    const child = this.#child
    if (child === undefined) throw new Error('The worker process is not running')
    child.send(job, (error) => {
      // The channel is closed: the exit handler reports the reason.
      if (error !== null) child.kill('SIGKILL')
    })
    return this.#waitForResponse(child)
  }

  #waitForResponse(child: ChildProcess): Promise<WorkerResponse | 'died'> {
    return new Promise((resolve) => {
      const settle = (response: WorkerResponse | 'died') => {
        child.off('message', settle).off('close', died)
        if (typeof response === 'string') this.#child = undefined
        resolve(response)
      }
      const died = () => settle('died')
      child.on('message', settle).on('close', died)
    })
  }

  #fork(): ChildProcess {
    const { program = WORKER, execArgv, env, printsTrace } = this.#options
    const child = fork(fileURLToPath(program), {
      execArgv: [...(execArgv ?? [])],
      env: { ...process.env, ...env },
      serialization: 'advanced',
      stdio: ['ignore', printsTrace === true ? 'inherit' : 'ignore', 'pipe', 'ipc'],
    })
    this.#stderr = ''
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-STDERR_CHARS_MAX)
    })
    // A process that cannot be created is handled like one that has exited.
    child.on('error', (error) => {
      this.#stderr += error.message
    })
    return child
  }

  #getErrorOutput(): string {
    return this.#stderr.trim() || 'no output'
  }

  #createFailedOutcome(job: Job): JobOutcome {
    const seed = 'plan' in job.subject ? job.subject.plan.seed : job.subject.seed
    const hung = this.#stderr.split('\n').find((line) => line.startsWith(WATCHDOG_MESSAGE))
    const isMemory = /heap out of memory|Allocation failed/.test(this.#stderr)
    const exitRule = isMemory ? 'memory' : 'died'
    const rule = hung === undefined ? exitRule : 'hung'
    const message = hung ?? `The process exited: ${this.#getErrorOutput()}`
    return { result: createFailedResult(seed, rule, message), cost: { cpuMs: 0, memoryBytes: 0 } }
  }
}
