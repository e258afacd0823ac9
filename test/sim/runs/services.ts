/** The long-lived processes of a `--workload`, which have faults of their own. */

import type { Violation } from '../../checkers/operation.js'
import type { ClientProcess, Simulation } from '../../simulator/simulation.js'
import type { Material } from '../../support/workloads/material.js'
import type { WorkPlan } from '../../support/workloads/work-plan.js'
import type { Episodes } from '../faults/episodes.js'

/** What all services of a run share. */
export interface ServiceEnvironment<ServicePlan> {
  readonly simulation: Simulation
  readonly plan: ServicePlan
  readonly work: WorkPlan
  readonly material: Material
  readonly endpoints: readonly string[]
  /** Creates a process with the latencies and clocks of the plan. */
  createProcess(name: string): ClientProcess
  /** Aborts at the end of the faults. Consumers go on. */
  readonly signal: AbortSignal
}

/** The services of a run. */
export interface Services {
  /** Number of faults by kind, such as `killDispatcher`. */
  readonly counts: Readonly<Record<string, number>>
  beginFaults(episodes: Episodes): void
  /** Waits until the services have recovered from the faults. */
  checkProgress(): Promise<Violation | undefined>
  /** Kills all services. */
  stop(): void
}
