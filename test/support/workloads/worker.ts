/**
 * A client process that runs workloads: its client, request timeout, unique names, and recorder.
 *
 * A workload is a series of short steps, each of which ends with the response to its request. Work
 * that takes longer is passed to {@link Worker.trackUntilStop}, such as holding a lock, or to
 * {@link Worker.trackUntilClose}, such as a watch, so that the run waits until it is done.
 */

import type { Client } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import type { Answer, Operation } from '../../checkers/operation.js'
import type { PerformOptions, RecordedClient, Recorder } from '../../checkers/recorder.js'
import type { Call } from '../model/call.js'
import type { SeededRandom } from '../random.js'
import type { DisposableClient } from './disposable-client.js'
import type { KnownState } from './known-state.js'
import type { Material } from './material.js'
import type { WorkSettings } from './work-settings.js'

/** A kind of work that a process does in small steps. */
export interface Workload {
  /** Executes one step. Never rejects for errors that the cluster or network can cause. */
  step(): Promise<void>
}

/** An entry in the table of workloads. */
export interface WorkloadRow {
  /** Default weight, which a plan can override. */
  readonly usualWeight: number
  /** @param random random source for this workload. */
  make(worker: Worker, random: SeededRandom): Workload
}

/** Dependencies of a {@link Worker}. */
export interface WorkerOptions {
  readonly process: string
  readonly client: Client
  readonly plan: WorkSettings
  /** Timeout for a request in milliseconds. */
  readonly timeoutMs: number
  readonly recorder: Recorder
  readonly material: Material
  readonly known: KnownState
  /** Aborted when the workloads must release locks and leases and stop writing. */
  readonly stopping: AbortSignal
  /** Aborted when watches must end. */
  readonly closing: AbortSignal
  /** Adds a line to the event log. */
  readonly log: (event: string) => void
  /**
   * Creates a client that uses the pipeline, in a separate process. The number must be unique
   * within this process.
   */
  readonly createDisposableClient: (number: number) => DisposableClient
  /** Marks the calls of a process as pipelined, even though it has no client of its own. */
  readonly markPipelined: (process: string) => void
}

/** A process that runs workloads. */
export class Worker implements RecordedClient {
  readonly process: string
  readonly client: Client
  readonly plan: WorkSettings
  readonly timeoutMs: number
  readonly recorder: Recorder
  readonly material: Material
  readonly known: KnownState
  readonly stopping: AbortSignal
  readonly closing: AbortSignal
  readonly log: (event: string) => void
  readonly markPipelined: (process: string) => void
  readonly #createDisposableClient: (number: number) => DisposableClient
  readonly #untilStop = new Set<Promise<void>>()
  readonly #untilClose = new Set<Promise<void>>()
  #values = 0

  constructor(options: WorkerOptions) {
    this.process = options.process
    this.client = options.client
    this.plan = options.plan
    this.timeoutMs = options.timeoutMs
    this.recorder = options.recorder
    this.material = options.material
    this.known = options.known
    this.stopping = options.stopping
    this.closing = options.closing
    this.log = options.log
    this.#createDisposableClient = options.createDisposableClient
    this.markPipelined = options.markPipelined
  }

  /** Returns a name that is unique in the run: `<process>#<n>`. */
  createUniqueName(): string {
    return `${this.process}#${++this.#values}`
  }

  /** Returns a unique value, padded to the length that the plan sets. */
  createUniqueValue(): string {
    return this.createUniqueName().padEnd(this.plan.valueBytes, '.')
  }

  /** Executes a recorded operation and shares its result with all clients. */
  async perform(
    call: Call,
    more: { readonly streamed?: boolean } = {},
  ): Promise<Operation & { readonly answer: Answer }> {
    return this.performAs(this, call, more)
  }

  /** Same as {@link perform}, but with another client. The call is made synchronously. */
  async performAs(
    caller: RecordedClient,
    call: Call,
    more: PerformOptions = {},
  ): Promise<Operation & { readonly answer: Answer }> {
    const options = { timeoutMs: this.timeoutMs, ...more }
    const operation = await this.recorder.perform(caller, call, options)
    this.known.recordOperation(operation)
    return operation
  }

  /** Creates another client. It is closed with the workloads, unless it has already ended. */
  createDisposableClient(number: number): DisposableClient {
    const disposable = this.#createDisposableClient(number)
    const close = () => disposable.close()
    if (this.closing.aborted) close()
    else this.closing.addEventListener('abort', close, { once: true })
    this.trackUntilClose(
      disposable.ended.then(() => this.closing.removeEventListener('abort', close)),
    )
    return disposable
  }

  /** Returns a signal that is aborted after `ms` on the process's clock. */
  createTimeoutSignal(ms: number): AbortSignal {
    const controller = new AbortController()
    this.client.clock.after(ms, () => controller.abort())
    return controller.signal
  }

  /**
   * Resolves after `ms` on the process's clock, or when the signal is aborted. Default: `stopping`.
   */
  sleep(ms: number, signal: AbortSignal = this.stopping): Promise<void> {
    return sleep(this.client.clock, ms, signal)
  }

  /** Tracks work that continues after its step, and ends soon after `stopping` is aborted. */
  trackUntilStop(work: Promise<void>): void {
    this.#track(this.#untilStop, work)
  }

  /** Tracks work that continues until `closing` is aborted. */
  trackUntilClose(work: Promise<void>): void {
    this.#track(this.#untilClose, work)
  }

  /** Resolves when all work passed to {@link trackUntilStop} has ended. */
  async settled(): Promise<void> {
    while (this.#untilStop.size > 0) await Promise.all(this.#untilStop)
  }

  /** Resolves when all tracked work has ended. */
  async allSettled(): Promise<void> {
    while (this.#untilStop.size + this.#untilClose.size > 0)
      await Promise.all([...this.#untilStop, ...this.#untilClose])
  }

  /** Tracks work. An unexpected error is a bug in the workload or the client, and fails the run. */
  #track(group: Set<Promise<void>>, work: Promise<void>): void {
    const held = work
      .catch((error: unknown) => {
        const message = error instanceof Error ? (error.stack ?? error.message) : String(error)
        this.material.violations.push({ rule: 'unexpected', message })
      })
      .finally(() => group.delete(held))
    group.add(held)
  }
}

/** Returns the options for a call that waits for other processes, with the same time limit. */
export function toWaitLimit<T extends { readonly timeoutMs?: number | undefined }>({
  timeoutMs,
  ...rest
}: T) {
  return { ...rest, waitMs: timeoutMs }
}
