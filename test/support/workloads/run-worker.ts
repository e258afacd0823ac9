/** Runs the workloads of one process: random steps at random times. */

import type { SeededRandom } from '../random.js'
import { WORKLOAD_NAMES, WORKLOADS, type WorkloadName } from './table.js'
import type { WorkPlan } from './work-plan.js'
import type { Worker, Workload } from './worker.js'

/** Maximum pause between two steps, as a multiple of the mean. */
const GAP_MEANS_MAX = 8

/**
 * Runs steps until `worker.stopping` is aborted. Resolves when all work except watches has ended.
 *
 * @param steps counts the started steps.
 */
export async function runWorker(
  worker: Worker,
  weights: WorkPlan['weights'],
  simulation: { fork(name: string): SeededRandom },
  steps: Record<WorkloadName, number>,
): Promise<void> {
  const { plan, process, recorder, stopping } = worker
  const random = simulation.fork(`work/${process}`)
  const workloads = makeWorkloads(worker, weights, simulation)
  const gapMsMean = (1_000 * plan.clients) / plan.stepsPerSecond
  let underWay = 0
  while (!stopping.aborted) {
    const gaps = Math.min(GAP_MEANS_MAX, -Math.log(1 - random.next()))
    await worker.sleep(gaps * gapMsMean)
    if (stopping.aborted || recorder.operations.length >= plan.operationsMax) break
    const name = random.weighted(weights)
    if (underWay >= plan.stepsUnderWayMax) continue
    underWay++
    steps[name]++
    const over = () => {
      underWay--
    }
    worker.trackUntilStop(workloads.get(name)!.step().finally(over))
  }
  await worker.settled()
}

function makeWorkloads(
  worker: Worker,
  weights: WorkPlan['weights'],
  simulation: { fork(name: string): SeededRandom },
): Map<WorkloadName, Workload> {
  return new Map(
    WORKLOAD_NAMES.filter((name) => weights[name] > 0).map((name) => [
      name,
      WORKLOADS[name].make(worker, simulation.fork(`work/${worker.process}/${name}`)),
    ]),
  )
}
