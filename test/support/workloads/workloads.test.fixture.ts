/** Fixture: workloads on a simulated cluster of three machines, with all checkers. */

import { checkApplications } from '../../checkers/application-rules.js'
import { checkDoubleBarriers } from '../../checkers/check-double-barriers.js'
import { checkRevisions } from '../../checkers/check-revisions.js'
import { checkClientWatch, toWatchTrace } from '../../checkers/client-watch.js'
import { checkGroups } from '../../checkers/group-rules.js'
import { checkLeases } from '../../checkers/lease-rules.js'
import { checkLocks } from '../../checkers/lock-rules.js'
import { type LogReplay, replayLog } from '../../checkers/log-replay.js'
import type { Violation } from '../../checkers/operation.js'
import { checkPipeline, type PipelineResult } from '../../checkers/pipeline-rules.js'
import { RaftChecker } from '../../checkers/raft-rules.js'
import type { StoreHistory } from '../../checkers/store-history.js'
import { checkWatch, watchRules } from '../../checkers/watch-rules.js'
import { Simulation } from '../../simulator/simulation.js'
import type { WorkPlan } from './work-plan.js'
import { startWorkloads, type Workloads } from './workloads.js'

/** A simulation with running workloads, which records the replicated log. */
export class WorkBed {
  readonly simulation: Simulation
  readonly workloads: Workloads
  readonly #raft = new RaftChecker(() => this.simulation.clock.now())

  private constructor(seed: number, plan: WorkPlan) {
    this.simulation = new Simulation({
      seed,
      members: 3,
      memberOptions: {},
      tuning: {},
      observer: ({ name }) => this.#raft.createObserver(name),
    })
    const { clock, log } = this.simulation
    this.workloads = startWorkloads(
      {
        clock,
        log,
        fork: (name) => this.simulation.fork(name),
        process: (name) => {
          const process = this.simulation.process(name)
          return {
            connect: (options) => process.connect(undefined, options),
            kill: () => process.kill(),
          }
        },
      },
      plan,
    )
  }

  /** Starts the machines and the workloads. */
  static async start(seed: number, plan: WorkPlan): Promise<WorkBed> {
    const bed = new WorkBed(seed, plan)
    await bed.simulation.runUntilSettled(
      Promise.all(bed.simulation.machines.map((machine) => machine.boot())),
    )
    return bed
  }

  /** Ends the workloads after all watchers have caught up. */
  async end(): Promise<void> {
    const { simulation, workloads } = this
    workloads.stop()
    await simulation.runUntilSettled(workloads.settled, 60_000)
    const { revision } = workloads
    const hasReached = () => workloads.findLaggingWatchers(revision).length === 0
    await simulation.until('watchers to catch up', hasReached, 30_000)
    await simulation.runUntilSettled(workloads.close())
  }

  /** The history of the store according to the replicated log. */
  get storeHistory(): StoreHistory {
    return this.#replayed().storeHistory
  }

  /** Result of the pipeline checker. */
  get pipeline(): PipelineResult {
    const { operations, pipelined } = this.workloads
    return checkPipeline({ operations, log: this.storeHistory.log!, pipelined })
  }

  /** Runs all checkers and returns the violations. */
  findViolations(): Violation[] {
    const { operations, material, revision } = this.workloads
    const { storeHistory, violations } = this.#replayed()
    const committed = storeHistory.log!
    const { watchTraces, clientWatches, leases, locks } = material
    return [
      ...(this.#raft.violation ? [this.#raft.violation] : []),
      ...material.violations,
      ...violations,
      ...checkRevisions(operations, storeHistory),
      ...this.pipeline.violations,
      ...watchTraces.flatMap((trace) => checkWatch(trace, storeHistory)),
      ...clientWatches.flatMap((record) => checkClientWatch(record, storeHistory)),
      ...clientWatches
        .filter(
          ({ error, isStoppedEarly, createdRevision }) =>
            !error && !isStoppedEarly && createdRevision !== undefined,
        )
        .flatMap(
          (record) => watchRules.level(toWatchTrace(record), { ...storeHistory, revision }) ?? [],
        )
        .map((message) => ({ rule: 'level', message })),
      ...checkLeases({
        records: leases,
        committed,
        events: storeHistory.events,
        rateMax: 1.05,
        rateMin: 0.95,
      }),
      ...checkLocks(locks, operations, { events: storeHistory.events, log: committed }),
      ...checkDoubleBarriers(material.visits, { events: storeHistory.events, log: committed }),
      ...checkApplications(material.applications, storeHistory.events),
      ...checkGroups(material.groups, storeHistory),
    ]
  }

  #replayed(): LogReplay {
    return replayLog(this.#raft.committed)
  }
}
