/**
 * Runs workloads in several client processes, with the settings in a plan, and records the
 * responses.
 *
 * Workloads end in two stages. After `stop()`, no new steps start, locks and leases are released,
 * and `settled` resolves when all calls have settled. Watches continue until `close()`, so that
 * they can catch up first.
 */

import { setMaxListeners } from 'node:events'
import type { Client, ConnectOptions } from '../../../client/index.js'
import type { Operation, Violation } from '../../checkers/operation.js'
import { Recorder } from '../../checkers/recorder.js'
import { put } from '../model/requests.js'
import type { SeededRandom } from '../random.js'
import { DisposableClient } from './disposable-client.js'
import { formatOperation } from './format-operation.js'
import { KnownState } from './known-state.js'
import { Material } from './material.js'
import { runWorker } from './run-worker.js'
import { WORKLOAD_NAMES, type WorkloadName } from './table.js'
import type { WorkPlan } from './work-plan.js'
import { Worker } from './worker.js'

/** What workloads need from a simulation or a real cluster. */
export interface WorkloadEnvironment {
  /** Clock of the simulation or of the machine, the same for all processes. */
  readonly clock: { now(): number }
  readonly log: { add(subject: string, event: string): void }
  /** Creates the random source for a name. */
  fork(name: string): SeededRandom
  /** Creates a client process. */
  process(name: string): WorkloadProcess
}

/** A process that runs a client. */
export interface WorkloadProcess {
  connect(options: Pick<ConnectOptions, 'pipeline' | 'sessionTtlSeconds' | 'auth'>): Client
  /** Kills the process; absent if that is not possible. */
  readonly kill?: () => void
}

/** Key that is written so that watchers get an event. */
const MARKER = 'x/marker'
/** Minimum interval between two progress requests for a watcher, in milliseconds. */
const PROGRESS_INTERVAL_MS = 500

/** Starts the workloads of all clients. */
export function startWorkloads(simulation: WorkloadEnvironment, plan: WorkPlan): Workloads {
  return new Workloads(simulation, plan)
}

/** The workloads of all clients. */
export class Workloads {
  readonly material = new Material()
  /** Resolves after `stop()`, when everything except the watches has ended. Never rejects. */
  readonly settled: Promise<void>
  /** Number of started steps by workload. */
  readonly steps: Readonly<Record<WorkloadName, number>>
  /**
   * Records all operations. Calls on the same keys that are made outside of the workloads must be
   * recorded here as well.
   */
  readonly recorder: Recorder
  readonly #known = new KnownState()
  /** Time of the last progress requests. */
  #progressRequestedMs = Number.NEGATIVE_INFINITY
  readonly #stopping = new AbortController()
  readonly #closing = new AbortController()
  readonly #workers: readonly Worker[]
  /** Processes whose calls use the pipeline. */
  readonly pipelined = new Set<string>()

  constructor(simulation: WorkloadEnvironment, plan: WorkPlan) {
    this.recorder = new Recorder(
      () => simulation.clock.now(),
      (operation) => simulation.log.add(operation.process, formatOperation(operation)),
    )
    setMaxListeners(0, this.#stopping.signal, this.#closing.signal)
    this.#workers = Array.from({ length: plan.clients }, (_, i) =>
      this.#worker(simulation, plan, `c${i + 1}`),
    )
    const steps = {} as Record<WorkloadName, number>
    for (const name of WORKLOAD_NAMES) steps[name] = 0
    this.steps = steps
    const working = this.#workers.map((worker) =>
      runWorker(worker, plan.weights, simulation, steps),
    )
    this.settled = Promise.all(working).then(() => {})
  }

  /** All operations so far. */
  get operations(): readonly Operation[] {
    return this.recorder.operations
  }

  /** Highest revision in any response so far. */
  get revision(): number {
    return this.#known.revision
  }

  /** Violations that the workloads themselves have found. */
  get violations(): readonly Violation[] {
    return this.material.violations
  }

  /**
   * Returns the watchers that have not received all events up to this revision. Call it repeatedly
   * after `settled`: it cancels watchers that start later, and requests progress for the others.
   *
   * A stream gets no progress notifications while one of its watchers starts after the current
   * revision, as resumed watchers do. Therefore a marker is written as well.
   */
  findLaggingWatchers(revision: number): string[] {
    for (const watcher of this.material.watchers) watcher.cancelFuture(revision)
    const behind = [...this.material.watchers].filter((one) => !one.hasReached(revision))
    const { nowMs } = this.recorder
    if (behind.length > 0 && nowMs >= this.#progressRequestedMs + PROGRESS_INTERVAL_MS) {
      this.#progressRequestedMs = nowMs
      for (const watcher of behind) watcher.requestProgress()
      this.#workers[0]!.trackUntilClose(this.#writeMarker())
    }
    return behind.map(({ name }) => name)
  }

  /** Stops starting new steps. Idempotent. */
  stop(): void {
    this.#stopping.abort()
  }

  /** Ends the watches and closes the clients. */
  async close(): Promise<void> {
    this.stop()
    this.#closing.abort()
    for (const { client } of this.#workers) client.close()
    await Promise.all(this.#workers.map((worker) => worker.allSettled()))
  }

  async #writeMarker(): Promise<void> {
    const [worker] = this.#workers
    const request = put(MARKER, worker!.createUniqueName())
    await worker!.perform({ kind: 'put', request })
  }

  #worker(simulation: WorkloadEnvironment, plan: WorkPlan, process: string): Worker {
    const random = simulation.fork(`work/${process}/limits`)
    const timeoutMs = random.between(plan.timeoutMsMin, plan.timeoutMsMax)
    const pipeline = random.chance(plan.pipelineShare) ? 'auto' : 'off'
    const { sessionTtlSeconds } = plan
    if (pipeline === 'auto') this.pipelined.add(process)
    return new Worker({
      process,
      client: simulation.process(process).connect({ pipeline, sessionTtlSeconds }),
      plan,
      timeoutMs,
      recorder: this.recorder,
      material: this.material,
      known: this.#known,
      stopping: this.#stopping.signal,
      closing: this.#closing.signal,
      log: (event) => simulation.log.add(process, event),
      markPipelined: (name) => this.pipelined.add(name),
      createDisposableClient: (number) =>
        this.#createDisposableClient(simulation, plan, `${process}.${number}`),
    })
  }

  #createDisposableClient(
    simulation: WorkloadEnvironment,
    { sessionTtlSeconds }: WorkPlan,
    name: string,
  ): DisposableClient {
    const process = simulation.process(name)
    const client = process.connect({ pipeline: 'auto', sessionTtlSeconds })
    this.pipelined.add(name)
    return new DisposableClient(name, client, () =>
      process.kill ? process.kill() : client.close(),
    )
  }
}
