/** Computes a queue's throughput from its workers' counts. The dashboard's page shares this file. */

/** The attempts that each worker had ended at one time, since it joined. */
export interface WorkerCounts {
  readonly atMs: number
  readonly workers: readonly {
    readonly id: string
    readonly acked: number
    readonly failed: number
  }[]
}

/** Returns the attempts per second between two times, without those of workers that have left. */
export function computeThroughput(before: WorkerCounts, after: WorkerCounts) {
  const earlier = new Map(before.workers.map((worker) => [worker.id, worker]))
  const spanMs = Math.max(1, after.atMs - before.atMs)
  const toRate = (kind: 'acked' | 'failed') => {
    let count = 0
    for (const worker of after.workers)
      count += Math.max(0, worker[kind] - (earlier.get(worker.id)?.[kind] ?? 0))
    return (count * 1_000) / spanMs
  }
  return { ackedPerSecond: toRate('acked'), failedPerSecond: toRate('failed'), spanMs }
}
