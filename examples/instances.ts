/** Runs one file as the main process of an example, and as the instances of its service. */

import type { ChildProcess } from 'node:child_process'
import { EventEmitter, on } from 'node:events'
import { fileURLToPath } from 'node:url'
import { withCluster } from './cluster.js'
import { startWorker, stopWorker } from './worker-process.js'

const TIMEOUT_MS = 60_000

/** The instances, as the main process sees them. */
export interface Instances<Report> {
  start(...names: string[]): void
  /** Returns the next report of any instance. Rejects when the example has run for 60 s. */
  next(): Promise<Report & { readonly name: string }>
  signal(name: string, signal: NodeJS.Signals): void
}

/** The two parts of an example. Both find the cluster in `CONCLAVE_ENDPOINTS`. */
export interface Example<Report> {
  /** Runs in each instance. `report` sends a message to the main process. */
  instance(name: string, report: (report: Report) => Promise<unknown>): Promise<void> | void
  /** Runs in the main process. The instances get SIGTERM when it has ended. */
  main(instances: Instances<Report>): Promise<void>
}

/** Runs the part of `example` that belongs to this process. `url` is the example's file. */
export async function runExample<Report>(url: string, example: Example<Report>): Promise<void> {
  const name = process.env['EXAMPLE_INSTANCE']
  if (name !== undefined)
    return example.instance(
      name,
      (report) => new Promise((sent) => process.send?.({ ...report, name }, sent)),
    )
  await withCluster(async (endpoints) => {
    process.env['CONCLAVE_ENDPOINTS'] = endpoints.join(',')
    const children = new Map<string, ChildProcess>()
    const events = new EventEmitter()
    const reports = on(events, 'report', { signal: AbortSignal.timeout(TIMEOUT_MS) })
    const start = (name: string) => {
      const env = { ...process.env, EXAMPLE_INSTANCE: name }
      const child = startWorker(fileURLToPath(url), [], { env })
      child.on('message', (report) => events.emit('report', report))
      children.set(name, child)
    }
    try {
      await example.main({
        start: (...names) => names.forEach(start),
        next: async () => (await reports.next()).value![0],
        signal: (name, signal) => children.get(name)!.kill(signal),
      })
    } finally {
      await reports.return?.()
      for (const child of children.values()) child.kill('SIGTERM')
      await Promise.all([...children.values()].map(stopWorker))
    }
  })
}
