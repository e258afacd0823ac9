/**
 * A closed loop: a fixed number of callers, each of which starts its next operation when the
 * previous one has finished.
 */

/** Totals of one measurement, which may consist of several slices. */
export class Tally {
  /** One entry per operation. */
  readonly latenciesMs: number[] = []
  failures = 0
  firstFailure: string | undefined
  seconds = 0

  /** Adds a completed operation. */
  record(latencyMs: number): void {
    this.latenciesMs.push(latencyMs)
  }

  /** Adds a failure. */
  fail(error: unknown): void {
    this.failures++
    this.firstFailure ??= error instanceof Error ? error.message : String(error)
  }

  /** Returns a quantile of the latencies, such as 0.99; NaN if there are no operations. */
  quantileMs(quantile: number): number {
    this.latenciesMs.sort((a, b) => a - b)
    return this.latenciesMs[Math.floor((this.latenciesMs.length - 1) * quantile)] ?? Number.NaN
  }
}

/** The operations of the callers. */
export interface Workload {
  readonly callers: number
  /** Runs one turn of a caller, which records its operations. */
  turn(caller: number, tally: Tally): Promise<void>
}

/** Creates a workload in which each turn is one operation. */
export function createTimedWorkload(
  callers: number,
  call: (caller: number) => Promise<unknown>,
): Workload {
  return {
    callers,
    async turn(caller, tally) {
      const startedMs = performance.now()
      await call(caller)
      tally.record(performance.now() - startedMs)
    },
  }
}

/** Runs all callers for `seconds`. Resolves when the last turn has finished. */
export async function closedLoop(workload: Workload, seconds: number, tally: Tally): Promise<void> {
  const beginMs = performance.now()
  const endMs = beginMs + seconds * 1000
  const loop = async (caller: number) => {
    while (performance.now() < endMs) {
      try {
        await workload.turn(caller, tally)
      } catch (error) {
        tally.fail(error)
        // A call may fail without any I/O. Yield, so that the other callers can run.
        await new Promise((resolve) => setImmediate(resolve))
      }
    }
  }
  await Promise.all(Array.from({ length: workload.callers }, (_, caller) => loop(caller)))
  tally.seconds += (performance.now() - beginMs) / 1000
}
